// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

func TestOnlyTheDefaultSpreadingIgnoresOldPods(t *testing.T) {
	const keys = `"matchLabelKeys":["pod-template-hash"],`
	const zones, nodes = keys + `"maxSkew":1,"topologyKey":"topology.kubernetes.io/zone"`,
		keys + `"topologyKey":"kubernetes.io/hostname"`
	for parameters, want := range map[string][]string{
		`{}`: {zones, nodes},
		`{placement: {affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution:
			[{weight: 1, podAffinityTerm: {topologyKey: rack}}]}}}}`: {zones, nodes, `{"topologyKey":"rack"}`},
		`{placement: {topologySpreadConstraints: [{maxSkew: 2}]}}`: {"!matchLabelKeys"},
		`{kind: DaemonSet}`: {"!matchLabelKeys"},
	} {
		m, _ := fleetWith(t, "parameters: "+strings.ReplaceAll(parameters, "\t", " "))
		staged{memory: m, t: t}.has(want...)
	}
}

func TestRunningEnvoysGetTheSpreadingOnlyInTheirTurn(t *testing.T) {
	s := newStaged(t)
	at(s.objects[deploymentID], "metadata", "annotations")[annotationRollout] = `{"image":"v1","revision":3}`
	s.step("v1", true)
	s.has("podAntiAffinity", "!matchLabelKeys")
	s.step("v1", false)
	s.has("matchLabelKeys")
}

// TestAnAffinityOfKubernetes130IsNotAppliedAgain: that version drops matchLabelKeys from an affinity.
func TestAnAffinityOfKubernetes130IsNotAppliedAgain(t *testing.T) {
	m, p := fleetWith(t, "{}")
	live := m.objects[deploymentID]
	anti := at(live, "spec", "template", "spec", "affinity", "podAntiAffinity")
	term := at(items(anti["preferredDuringSchedulingIgnoredDuringExecution"])[0], "podAffinityTerm")
	if term["matchLabelKeys"] == nil {
		t.Fatalf("the term is %v", term)
	}
	delete(term, "matchLabelKeys")
	live.metadata()["resourceVersion"] = "2"
	if writes := m.round(p); len(writes) > 0 {
		t.Errorf("without the field: %q", writes)
	}
	term["matchLabelKeys"], live.metadata()["resourceVersion"] = []any{"other"}, "3"
	if writes := m.round(p); len(writes) != 1 {
		t.Errorf("with another value: %q, want one write", writes)
	}
}

func TestPodsFitTheirNeighbours(t *testing.T) {
	const (
		name     = `"app.kubernetes.io/name":`
		volumes  = `"cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes":`
		inbound  = `"traffic.sidecar.istio.io/includeInboundPorts":`
		plain    = `"security.istio.io/tlsMode":"disabled"`
		balancer = `annotations: {metallb.io/address-pool: a, networking.gke.io/interfaces: b}`
	)
	for failure, c := range map[string]struct {
		gateway string
		want    []string
	}{
		"a default is missing": {`{}`,
			[]string{name + `"fleetgate-proxy"`, volumes + `"state,`, inbound + `""`, plain}},
		"backends lose mutual TLS": {`{}`, []string{"!sidecar.istio.io/inject", "!dataplane-mode"}},
		"a Gateway's values lose": {
			`{labels: {` + name + ` a}, annotations: {` + volumes + ` "", ` + inbound + ` "*"}}`,
			[]string{name + `"a"`, volumes + `""`, inbound + `"*"`, "!" + plain}},
		"a class's values lose": {`parameters: {pod: {labels: {` + name + ` a}, annotations: {` + inbound + ` "80"}}}`,
			[]string{name + `"a"`, inbound + `"80"`, "!" + plain}},
		"a transparent sidecar is bypassed": {`annotations: {sidecar.istio.io/interceptionMode: TPROXY}`,
			[]string{"!" + inbound, "!" + plain}},
		"a sidecar loses the ports that are not excluded": {
			`parameters: {pod: {annotations: {traffic.sidecar.istio.io/excludeInboundPorts: "80"}}}`,
			[]string{"!" + inbound, "!" + plain}},
		"another pool replaces the pods": {balancer, []string{"!metallb.io", "networking.gke.io/interfaces"}},
		"external-dns does not see pods on host ports": {
			`{annotations: {external-dns.alpha.kubernetes.io/hostname: a}, parameters: {service: {type: ClusterIP}}}`,
			[]string{"external-dns.alpha.kubernetes.io/hostname"}},
	} {
		t.Run(failure, func(t *testing.T) {
			m, _ := fleetWith(t, c.gateway)
			staged{memory: m, t: t}.has(c.want...)
		})
	}
}

func TestEveryLocalVolumeMayBeEvicted(t *testing.T) {
	m, _ := fleetWith(t, "{}")
	pod := Object(at(m.objects[deploymentID], "spec", "template"))
	listed := strings.Split(pod.annotation("cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"), ",")
	for _, v := range items(at(pod, "spec")["volumes"]) {
		if v["emptyDir"] != nil && !slices.Contains(listed, text(v["name"])) {
			t.Errorf("volume %s is not among %q", v["name"], listed)
		}
	}
}

func TestRunningEnvoysFitTheirNeighboursOnlyInTheirTurn(t *testing.T) {
	s := newStaged(t)
	at(s.objects[deploymentID], "metadata", "annotations")[annotationRollout] = `{"image":"v1","revision":4}`
	s.set(parse(t, `annotations: {metallb.io/address-pool: a}`, s.gateways["n/g"]))
	s.step("v2", true)
	s.has(`"v1"`, "metallb.io", "!fleetgate-proxy", "!istio", "!autoscaler")
	selector := at(s.objects[deploymentID], "spec", "selector")
	s.step("v2", false)
	s.has(`"v2"`, "!metallb.io", "fleetgate-proxy", "autoscaler")
	if now := at(s.objects[deploymentID], "spec", "selector"); !reflect.DeepEqual(now, selector) {
		t.Errorf("the selector, which is immutable, has changed from %v to %v", selector, now)
	}
}

// Istio's inbound policies apply only to connections that pass the sidecar, so no upgrade may open a way around it.
func TestAnUpgradeKeepsClientsInTheSidecar(t *testing.T) {
	for created, want := range map[int]string{0: "!", 4: "!", 5: ""} {
		s := newStaged(t)
		at(s.objects[deploymentID], "metadata", "annotations")[annotationRollout] =
			fmt.Sprintf(`{"image":"v1","revision":%d}`, created)
		for _, image := range []string{"v2", "v3", "v2", "v1", "v3"} {
			s.pods(2, 2, 2)
			s.step(image, false)
			s.has(`"`+image+`"`, "fleetgate-proxy", want+"includeInboundPorts", want+"tlsMode")
		}
		s.change(func(p *v1alpha1.EnvoyFleetSpec) { p.Kind = new(v1alpha1.KindDaemonSet) })
		s.step("v3", false)
		s.has("!pod-template-hash", want+"includeInboundPorts", want+"tlsMode")
	}
}

func TestLabelsOfAnEnvoyFleet(t *testing.T) {
	m, p := fleetWith(t, `{labels: {team: gateway, tier: gateway}, `+
		`addresses: [{value: 10.0.0.9, routability: Cluster}], `+
		`parameters: {pod: {labels: {team: pod, fleetgate.io/fleet: other}}, `+
		`service: {labels: {team: service, app.kubernetes.io/managed-by: other}}}}`)
	staged{memory: m, t: t}.has(`"team":"pod"`, `"tier":"gateway"`, "!other")
	holds(t, m.objects[deploymentID].metadata(), `"team":"gateway"`)
	services := []string{"Service/g-envoy", "Service/" + shortened("g-envoy", "g-envoy/10.0.0.9")}
	for _, id := range services {
		holds(t, m.objects[id], `"team":"service"`, `"tier":"gateway"`, "!other")
	}
	g := m.gateways["n/g"]
	g.Parameters.Service = nil
	m.set(g)
	if writes := m.round(p); slices.Contains(writes, "apply "+deploymentID) {
		t.Errorf("the labels of the Services replace the pods: %q", writes)
	}
	for _, id := range services {
		holds(t, m.objects[id], `"team":"gateway"`)
	}
}
