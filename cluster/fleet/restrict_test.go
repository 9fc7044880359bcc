// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// TestRestrictionsReachAFleetWithInvalidParameters: nothing else of the Gateway does.
func TestRestrictionsReachAFleetWithInvalidParameters(t *testing.T) {
	m, p := newMemory()
	g := m.gateways["n/g"]
	g.Parameters.Service = &v1alpha1.Service{NodePorts: []v1alpha1.NodePort{{Port: 80, NodePort: 30080}}}
	g.Parameters.Pod = &v1alpha1.Pod{ServiceAccountName: new("cloud"),
		HostPorts: []v1alpha1.HostPort{{Port: 80, HostPort: 80}}}
	m.set(g)
	m.round(p)
	g.Labels = map[string]string{"unchecked": "a"}
	m.gateways["n/g"], m.decision["n/g"] = g, Restrict
	if got := m.round(p); len(got) != 0 {
		t.Errorf("with the same restrictions: %q", got)
	}
	g.Parameters = v1alpha1.EnvoyFleetSpec{Service: &v1alpha1.Service{LoadBalancerSourceRanges: []string{"10.0.0.0/8"}}}
	m.gateways["n/g"] = g
	m.round(p)
	holds(t, m.objects["Service/g-envoy"], "10.0.0.0/8", `"tcp-80"`, "!nodePort", "!unchecked")
	holds(t, m.objects["Deployment/g-envoy"], `"serviceAccountName":"g-envoy"`, "!hostPort", "!unchecked")
	if got := m.round(p); len(got) != 0 {
		t.Errorf("once they are applied: %q", got)
	}
}

func TestSourceRangesReachAServiceWhoseNodePortIsTaken(t *testing.T) {
	m, p := fleetWith(t, "parameters: {service: {nodePorts: [{port: 80, nodePort: 30080}]}}")
	p.Cluster = uniqueNodePorts{m}
	m.objects["Service/theirs"] = parse(t, "spec: {ports: [{nodePort: 30081}]}", Object{})
	m.setParameters(t, "service: {nodePorts: [{port: 80, nodePort: 30081}], loadBalancerSourceRanges: [10.0.0.0/8]}")
	m.round(p)
	holds(t, m.objects["Service/g-envoy"], "10.0.0.0/8", "!nodePort")
	holds(t, m.states["n/g"], "already allocated")
}
