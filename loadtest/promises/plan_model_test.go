package promises

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// This file has the manifests of TestPlanTellsTheFuture, and the random changes to them.

var (
	planTeams = []string{"red", "blue"}
	planHosts = []string{"a.example", "b.example"}
	planPaths = []string{"/", "/api", "/api/x", "/api/v1/x", "/7"}
)

// repository holds manifests by name.
type repository struct {
	random  *rand.Rand
	ports   [2]int // the second one comes and goes
	objects map[string]string
}

// newRepository starts two Services for each team, which answer with their names and the path. It returns their
// EndpointSlices too.
func newRepository(t *testing.T, random *rand.Rand) (r *repository, endpoints string) {
	r = &repository{random, [2]int{freeport.Take(t), freeport.Take(t)}, map[string]string{}}
	for _, team := range planTeams {
		for _, service := range []string{"one", "two"} {
			pod := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				_, _ = io.WriteString(w, team+"/"+service+" "+req.URL.Path)
			}))
			t.Cleanup(pod.Close)
			endpoints += fmt.Sprintf("---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\n"+
				"metadata: {name: %[1]s, namespace: %[2]s, labels: {kubernetes.io/service-name: %[1]s}}\n"+
				"addressType: IPv4\nports: [{port: %[3]d}]\nendpoints: [{addresses: [127.0.0.1]}]\n", service, team,
				pod.Listener.Addr().(*net.TCPAddr).Port)
			r.toggleService(team, service)
		}
	}
	r.togglePort()
	return r, endpoints
}

func (r *repository) text() string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(r.objects)) {
		out = append(out, r.objects[name])
	}
	return strings.Join(out, "---\n")
}

func (r *repository) pick(among ...string) string { return among[r.random.IntN(len(among))] }

func (r *repository) toggle(name, text string) {
	if r.objects[name] == "" {
		r.objects[name] = text
	} else {
		delete(r.objects, name)
	}
}

func (r *repository) toggleService(team, name string) {
	r.toggle("Service "+team+"/"+name, fmt.Sprintf(
		"apiVersion: v1\nkind: Service\nmetadata: {name: %s, namespace: %s}\nspec: {ports: [{port: 80}]}\n",
		name, team))
}

func (r *repository) togglePort() {
	text := strings.Replace(base, "PORT", fmt.Sprint(r.ports[0]), 1)
	if !strings.Contains(r.objects["Gateway"], "second") {
		text += fmt.Sprintf("  - {name: second, protocol: HTTP, port: %d, allowedRoutes: {namespaces: {from: All}}}\n",
			r.ports[1])
	}
	r.objects["Gateway"] = text
}

// hostsOfSecondPort returns those of planHosts that have a route at the second port.
func (r *repository) hostsOfSecondPort() (hosts []string) {
	if !strings.Contains(r.objects["Gateway"], "second") {
		return nil
	}
	for _, host := range planHosts {
		for _, covering := range []string{host, "'*.example'", ""} {
			if strings.Contains(r.text(), "hostnames: ["+covering+"]") {
				hosts = append(hosts, host)
				break
			}
		}
	}
	return hosts
}

func planRoute(team, name, hosts string, rules ...string) string {
	return fmt.Sprintf("apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\n"+
		"metadata: {name: %s, namespace: %s}\nspec:\n  parentRefs: [{name: gw, namespace: default}]\n"+
		"  hostnames: [%s]\n  rules: [%s]\n", name, team, hosts, strings.Join(rules, ", "))
}

func (r *repository) rule() string {
	match := r.pick("path: {value: /}", "path: {value: /api}", "path: {value: /api}", "path: {value: /api/v1}",
		"path: {type: Exact, value: /api}", "path: {value: /api}, method: POST",
		"path: {type: RegularExpression, value: '/[0-9]+'}", "path: {value: /}, headers: [{name: x-beta, value: a}]")
	backend := "backendRefs: [{name: " + r.pick("one", "two") + ", port: 80}]"
	return "{matches: [{" + match + "}], " + r.pick(backend, backend, backend,
		"filters: [{type: RequestRedirect, requestRedirect: {hostname: new.example, port: 81}}]",
		"filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /new}}}], "+
			backend) + "}"
}

// change creates, edits or deletes an object.
func (r *repository) change() {
	team, name := r.pick(planTeams...), r.pick("a", "b")
	route := "HTTPRoute " + team + "/" + name
	switch n := r.random.IntN(20); {
	case n < 9:
		hosts := r.pick("a.example", "a.example", "'*.example'", "")
		r.objects[route] = planRoute(team, name, hosts, r.rule(), r.rule())
	case n < 11:
		delete(r.objects, route)
	case n < 17: // the clients of the test are refused
		r.toggle("AccessPolicy "+team+"/"+name, fmt.Sprintf("apiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\n"+
			"metadata: {name: %[1]s, namespace: %[2]s}\nspec:\n  addresses: {allow: [10.0.0.0/8]}\n"+
			"  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}]\n", name, team))
	case n < 18:
		r.toggleService(team, "two")
	default:
		r.togglePort()
	}
}

// markers returns a route in each namespace that changes with each step, on a host that no request has. Once they are
// live, so is all that was saved with them.
func markers(step int) (text string) {
	for _, namespace := range append([]string{"default"}, planTeams...) {
		text += "---\n" + planRoute(namespace, "marker", namespace+".marker", fmt.Sprintf(
			"{matches: [{path: {type: Exact, value: /%d}}], filters: [{type: RequestRedirect, requestRedirect: {}}]}",
			step))
	}
	return text
}
