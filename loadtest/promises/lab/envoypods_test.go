// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// TestMeasureEnvoysThatReachNoReplica: their Gateway says what they must reach, until they do. The local Kubernetes
// enforces no NetworkPolicy, so the test empties the replicas' Service instead.
func TestMeasureEnvoysThatReachNoReplica(t *testing.T) {
	if !measuring {
		t.Skip("waits for a timeout of the replicas: make measure runs it")
	}
	b := start(t)
	installs(b)
	acceptsClass(b)
	keepsKeysOfLoadBalancers(b)
	selects := func(value string) {
		b.kubectl("-n", install.Namespace, "patch", "service/fleetgate-xds", "--type=merge", "-p",
			`{"spec": {"selector": {"cut": `+value+`}}}`)
	}
	selects(`"off"`)
	b.until("the Service has no endpoints", func() bool {
		return b.kubectl("-n", install.Namespace, "get", "endpointslices", "-l",
			"kubernetes.io/service-name=fleetgate-xds", "-o", "jsonpath={..addresses}") == ""
	})
	began := time.Now()
	b.kubectl("apply", "-f", examples+"gateway.yaml")
	b.programmedSays("default", "nginx-gateway", "False Pending", "connected to no replica", ":18000", ":18001")
	t.Logf("| a Gateway names the addresses that its pods cannot reach | after %.0f s |", time.Since(began).Seconds())
	selects("null")
	b.programmedSays("default", "nginx-gateway", "True Programmed")
}

// annotatedGateway has a name, and the labels and annotations of its spec.infrastructure.
const annotatedGateway = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: %s, labels: {lab: metal}}
spec:
  gatewayClassName: metal
  infrastructure: {labels: {%s}, annotations: {%s}}
  listeners: [{name: http, protocol: HTTP, port: 80}]
`

// keepsKeysOfLoadBalancers: with the example for bare metal, Gateways with the keys of Cilium, MetalLB and external-dns
// are accepted, and their Services get those keys. The fleets have no pods, which would only take time.
func keepsKeysOfLoadBalancers(b bench) {
	example, err := os.ReadFile(deploy + "examples/platforms/metal-fleet.yaml")
	if err != nil {
		b.Fatal(err)
	}
	b.appliesText(strings.NewReplacer("{name: fleetgate}", "{name: metal}",
		"\nspec:\n  service:\n", "\nspec:\n  replicas: 0\n  service:\n").Replace(string(example)))
	gateways := []struct{ name, label, annotation string }{
		{"cilium", "io.cilium/pool", "lbipam.cilium.io/ips"},
		{"metallb", "pool", "metallb.io/loadBalancerIPs"},
		{"old-metallb", "pool", "metallb.universe.tf/loadBalancerIPs"},
		{"dns", "team", "external-dns.alpha.kubernetes.io/target"},
	}
	for _, address := range []string{"192.0.2.7", "192.0.2.8"} {
		var manifests []string
		for _, g := range gateways {
			manifests = append(manifests, fmt.Sprintf(annotatedGateway, g.name, g.label+": public", g.annotation+": "+address))
		}
		b.appliesText(strings.Join(manifests, "---"))
		for _, g := range gateways {
			b.fleetShows("service", g.name, "{.metadata.annotations}{.metadata.labels}",
				fmt.Sprintf("%q:%q", g.annotation, address), fmt.Sprintf(`%q:"public"`, g.label))
		}
	}
	b.kubectl("wait", "gateways", "-l", "lab=metal", "--for=condition=Accepted", patience)
	for _, g := range gateways { // A change of such an annotation replaces no pod.
		b.fleetShows("deployment", g.name, "{.metadata.annotations}", `"192.0.2.8"`)
		b.fleetShows("deployment", g.name, "{.spec.template.metadata}", "!192.0.2.", "fleetgate-proxy",
			`"traffic.sidecar.istio.io/includeInboundPorts":""`)
	}
	for _, c := range []struct{ labels, want string }{{`{"tier": "edge"}`, `"tier":"edge"`}, {"null", "!tier"}} {
		b.kubectl("-n", install.Namespace, "patch", "envoyfleet/metal", "--type=merge", "-p",
			fmt.Sprintf(`{"spec": {"pod": {"labels": %s}, "service": {"labels": %[1]s}}}`, c.labels))
		b.fleetShows("service", "cilium", "{.metadata.labels}", c.want)
		b.fleetShows("deployment", "cilium", "{.spec.template.metadata.labels}", c.want)
	}
	b.kubectl("delete", "gateways", "-l", "lab=metal", patience)
	b.kubectl("-n", install.Namespace, "delete", "gatewayclass/metal", "envoyfleet/metal", patience)
	b.kubectl("delete", "deployments,services", "-l", "gateway.networking.k8s.io/gateway-class-name=metal",
		"--ignore-not-found")
}

// fleetShows waits until a field of one of a Gateway's objects contains the given texts, and lacks the texts that begin
// with "!". The Gateway has the class metal.
func (b bench) fleetShows(kind, gateway, path string, texts ...string) {
	b.Helper()
	b.until(fmt.Sprintf("%s of the %s of %s has %q", path, kind, gateway, texts), func() bool {
		got, err := b.try("get", kind, gateway+"-metal", "-o", "jsonpath="+path)
		for _, want := range texts {
			if text, lacks := strings.CutPrefix(want, "!"); strings.Contains(got, text) == lacks {
				return false
			}
		}
		return err == nil
	})
}
