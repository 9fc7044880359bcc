// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

func TestHostPorts(t *testing.T) {
	m, p := newMemory()
	g := m.gateways["n/g"]
	g.Parameters.Service = &v1alpha1.Service{Type: new(corev1.ServiceTypeClusterIP)}
	g.Parameters.Pod = &v1alpha1.Pod{HostPorts: []v1alpha1.HostPort{{Port: 80, HostPort: 80}}}
	m.set(g)
	m.round(p)
	m.pod("a", "False", nil)
	m.status("Pod/a", map[string]any{"conditions": []any{map[string]any{"type": "PodScheduled", "status": "False",
		"reason": "Unschedulable", "message": "1 node(s) didn't have free ports for the requested pod ports"}}})
	m.round(p)
	if !strings.Contains(m.states["n/g"].Problem, "free ports") {
		t.Errorf("the state does not say that the ports are taken: %+v", m.states["n/g"])
	}
	m.pod("a", "True", nil)
	m.round(p)
	if !slices.Equal(m.states["n/g"].Addresses, []string{"192.0.2.7"}) {
		t.Errorf("the address is not the node's: %+v", m.states["n/g"])
	}
	g.Parameters.Kind = new(v1alpha1.KindDaemonSet)
	m.set(g)
	if got := m.round(p); !slices.Contains(got, "delete Deployment/g-envoy") {
		t.Errorf("the old pods keep the ports from the new ones: %q", got)
	}
	g.Addresses = []Address{{Type: "IPAddress", Routability: "Cluster"}}
	m.set(g)
	m.round(p)
	if len(hostPortsOf(m.Of("n", "g")...)) > 0 {
		t.Error("a Gateway for the cluster alone has host ports")
	}
}

// TestAWithdrawnNodePortRenamesBothProtocols: the API server keeps the node port of a name.
func TestAWithdrawnNodePortRenamesBothProtocols(t *testing.T) {
	ports := servicePorts(Gateway{Ports: []Port{{53, "TCP"}, {53, "UDP"}, {80, "TCP"}}})
	fixNodePorts(ports, []v1alpha1.NodePort{{Port: 53, NodePort: 30053}})
	if ports[0].Name != "tcp-53-30053" || ports[0].NodePort != 30053 || ports[1].Name != "udp-53-30053" ||
		ports[1].NodePort != 0 || ports[2].Name != "tcp-80" {
		t.Errorf("%+v", ports)
	}
}
