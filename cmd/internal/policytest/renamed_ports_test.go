// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

var renamingSeed = flag.Uint64("renaming.seed", 1, "the seed of TestRandomRenamingsOfPorts")

// renamedPort is a port of the Service app. The host pNUMBER.example leads to it, and its pod has the name pNUMBER.
type renamedPort struct {
	name, target string // target is its targetPort
	number       int
	pod          *testPod
}

func newRenamedPort(t *testing.T, name string, number int, namedTarget bool) renamedPort {
	p := renamedPort{name: name, number: number, pod: newPod(t, fmt.Sprint("p", number))}
	p.target = fmt.Sprint(p.pod.port)
	if namedTarget {
		p.target = p.pod.name
	}
	return p
}

func (p renamedPort) named(name string) renamedPort {
	p.name = name
	return p
}

func (p renamedPort) route() string {
	return strings.Replace(routeToService(p.pod.name, "app"), "port: 80}", fmt.Sprintf("port: %d}", p.number), 1)
}

func serviceWithPorts(ports []renamedPort, selector string) string {
	out := "---\napiVersion: v1\nkind: Service\nmetadata: {name: app}\nspec:\n  selector: {" + selector + "}\n  ports:\n"
	for _, p := range ports {
		out += fmt.Sprintf("  - {name: %q, port: %d, targetPort: %s}\n", p.name, p.number, p.target)
	}
	return out
}

func sliceWithPorts(name, manager, endpoint string, ports []renamedPort) string {
	out := fmt.Sprintf(`---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %s, labels: {kubernetes.io/service-name: app, endpointslice.kubernetes.io/managed-by: %s}}
addressType: IPv4
endpoints: [{%s}]
ports:
`, name, manager, endpoint)
	for _, p := range ports {
		out += fmt.Sprintf("- {name: %q, port: %d}\n", p.name, p.pod.port)
	}
	return out
}

// applyInCluster is like apply, for a compiler that reads Kubernetes. That compiler refuses loopback addresses, so the
// manifests have 192.0.2.1 in their place. As in the store, the endpoints of a route's backend are not deleted.
func (r *rig) applyInCluster(manifests string) {
	out := r.compiler.Apply(r.parse(manifests))
	for i, p := range out.Puts {
		out.Puts[i].Payload = bytes.ReplaceAll(p.Payload, []byte("192.0.2.1"), []byte("127.0.0.1"))
	}
	out.Deletes = slices.DeleteFunc(out.Deletes, func(k record.Key) bool { return k.Kind == record.KindEndpoints })
	r.commit(out)
	r.acknowledged()
}

// drawRenaming renames some ports, and may add or remove the spare one. The name of a port with a numeric targetPort
// may pass to any other port. The name of a port with a named targetPort is not reused, because no slice would show the
// change.
func drawRenaming(random *rand.Rand, round int, ports []renamedPort, spare renamedPort) []renamedPort {
	out := slices.Clone(ports)
	free := []string{fmt.Sprint("a", round), fmt.Sprint("b", round)}
	var renamed []int
	for i, p := range out {
		if random.IntN(3) > 0 {
			renamed, free = append(renamed, i), append(free, fmt.Sprint("n", round, "-", i))
			if p.target != p.pod.name {
				free = slices.Insert(free, 0, p.name)
			}
		}
	}
	hasSpare := out[len(out)-1].number == spare.number
	toggles := random.IntN(3) == 0
	if toggles && !hasSpare {
		out, renamed = append(out, spare), append(renamed, len(out))
	}
	for i, j := range random.Perm(len(renamed) + 1) {
		if i < len(renamed) {
			out[renamed[i]].name = free[j]
		}
	}
	if toggles && hasSpare {
		return out[:len(out)-1]
	}
	return out
}

// TestRandomRenamingsOfPorts applies a Service and the slices that Kubernetes writes for it one by one, in any order.
func TestRandomRenamingsOfPorts(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(*renamingSeed, 0))
	ports := []renamedPort{newRenamedPort(t, "web", 80, false), newRenamedPort(t, "admin", 81, false),
		newRenamedPort(t, "api", 82, true), newRenamedPort(t, "metrics", 83, true)}
	spare := newRenamedPort(t, "", 84, true)
	objects := func() []string {
		const kubernetes = "endpointslice-controller.k8s.io"
		return []string{serviceWithPorts(ports, "app: app"),
			sliceWithPorts("ready", kubernetes, "addresses: [192.0.2.1]", ports),
			sliceWithPorts("unready", kubernetes, "addresses: [192.0.2.1], conditions: {ready: false}", ports)}
	}
	r := start(t, "", options{compiler: func(c *translate.Config) { c.SlicesFollow = true }})
	r.applyInCluster(strings.Join(objects(), "") + spare.route())
	lasting := ports
	for _, p := range lasting {
		r.applyInCluster(p.route())
		r.reachesPods(p.pod.name, p.pod.name+".example/")
	}
	for round := range 30 {
		before := strings.Join(objects(), "")
		ports = drawRenaming(random, round, ports, spare)
		applied := ""
		for _, i := range random.Perm(3) {
			r.applyInCluster(objects()[i])
			applied += objects()[i]
			for _, p := range append(slices.Clone(lasting), spare) {
				for range 5 {
					got := send(r.request("GET "+p.pod.name+".example/", ""))
					if !matches(got, "200|pod="+p.pod.name) && (p != spare || strings.Contains(got, "pod=")) {
						t.Fatalf("port %d answers\n%s\nafter\n%s\nwas changed by\n%s", p.number, got, before, applied)
					}
				}
			}
		}
		if len(ports) > len(lasting) {
			r.reachesPods(spare.pod.name, spare.pod.name+".example/")
		}
	}
}

func TestRenamingAPortOfSlicesWrittenByHand(t *testing.T) {
	t.Parallel()
	web, admin := newRenamedPort(t, "web", 80, false), newRenamedPort(t, "admin", 81, false)
	byName := web
	byName.target = "http"
	r := start(t, web.route()+admin.route())
	slice := func(ports []renamedPort) string {
		return sliceWithPorts("app", "owner", "addresses: [127.0.0.1]", ports)
	}
	for _, c := range []struct{ before, after []renamedPort }{
		{[]renamedPort{web.named("")}, []renamedPort{web}},
		{[]renamedPort{web, admin}, []renamedPort{web.named("http-web"), admin.named("http-admin")}},
		{[]renamedPort{byName, admin}, []renamedPort{byName.named("http-web"), admin}},
	} {
		r.apply(serviceWithPorts(c.before, "") + slice(c.before))
		for _, p := range c.before {
			r.reachesPods(p.pod.name, p.pod.name+".example/")
		}
		for _, step := range []string{serviceWithPorts(c.after, ""), slice(c.after), slice(c.before),
			serviceWithPorts(c.before, "")} {
			r.apply(step)
			for _, p := range c.before {
				if got := podNames(r.podsAt(p.pod.name + ".example/")); got != p.pod.name {
					t.Errorf("port %d reaches %s after\n%s", p.number, got, step)
				}
			}
		}
	}

	r.apply(serviceWithPorts([]renamedPort{web}, "") + slice([]renamedPort{admin}))
	r.becomes("503", "GET "+web.pod.name+".example/") // The slice's only port is another server's.

	// A port that the slice lacks does not borrow another port, whether or not the Service has that other port.
	for _, inSlice := range [][]renamedPort{{web}, {web, web.named("other")}} {
		r.apply(serviceWithPorts([]renamedPort{web, admin}, "") + slice([]renamedPort{web, admin}))
		r.reachesPods("p81", "p81.example/")
		r.apply(slice(inSlice))
		r.becomes("503", "GET p81.example/")
	}
}
