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

func TestTheOtherProtocolFollowsAFixedPort(t *testing.T) {
	const fixed, udp = "nodePorts: [{port: 53, nodePort: 30053}", `"nodePort":30053,"port":53,"protocol":"UDP"`
	for parameters, want := range map[string]string{
		"service: {" + fixed + "]}":                                             `"name":"udp-53-30053",` + udp,
		"service: {" + fixed + "], perProtocol: true}":                          "!" + udp,
		"service: {" + fixed + "], perProtocol: true, type: NodePort}":          udp,
		"service: {" + fixed + ", {port: 53, protocol: UDP, nodePort: 30054}]}": "!" + udp,
		"service: {" + fixed + ", {port: 54, protocol: UDP, nodePort: 30053}]}": "!" + udp,

		"pod: {" + onHosts + "}, http3: {}":               `"hostPort":80,"protocol":"UDP"`,
		"pod: {" + onHosts + "}, http3: {disabled: true}": `!"hostPort":80,"protocol":"UDP"`,
		"pod: {" + onHosts + "}":                          `!"hostPort":80,"protocol":"UDP"`,
	} {
		m, p := fleetWith(t, "{ports: [{number: 53, protocol: TCP}, {number: 53, protocol: UDP}], parameters: {"+
			parameters+"}}")
		holds(t, m.objects, want)
		m.decision["n/g"] = Restrict
		m.round(p)
		holds(t, m.objects, want)
	}
}

func TestHostPortsThatLeadToNoListenerAreReported(t *testing.T) {
	for port, reported := range map[string]bool{"80": false, "8080": true} {
		m, _ := fleetWith(t, "parameters: {service: {type: ClusterIP}, pod: {hostPorts: [{port: "+port+
			", hostPort: 80}, {port: 443, hostPort: 443}]}}")
		if got := m.states["n/g"].Problem; (got != "") != reported {
			t.Errorf("port %s: %q", port, got)
		}
	}
}

func TestTheHealthPortIsNoHostPort(t *testing.T) {
	s := v1alpha1.EnvoyFleetSpec{Pod: &v1alpha1.Pod{HostPorts: []v1alpha1.HostPort{{Port: HealthPort, HostPort: 80}}}}
	if s.Validate() == nil {
		t.Error("it is valid")
	}
}

func TestConflictedPortsLeaveTheService(t *testing.T) {
	const service, port81 = "Service/g-envoy", `"port":81`
	m, p := newMemory()
	round := func(conflicted ...Port) []string {
		g := m.gateways["n/g"]
		g.Ports, g.Closed, g.Conflicted = []Port{{80, "TCP"}, {81, "TCP"}}, conflicted, conflicted
		m.set(g)
		return m.round(p)
	}
	round(Port{80, "TCP"}, Port{81, "TCP"})
	if m.objects[service] != nil {
		t.Errorf("a Gateway whose listeners all conflict gets %v", m.objects[service])
	}
	round(Port{81, "TCP"})
	holds(t, m.objects[service], `"port":80`, "!"+port81)
	round(Port{80, "TCP"}, Port{81, "TCP"})
	holds(t, m.objects[service], `"port":80`) // The Service keeps its address.

	round()
	holds(t, m.objects[service], port81)
	if got := round(Port{81, "TCP"}); !slices.Equal(got, []string{"apply " + service}) {
		t.Errorf("a conflict causes %q", got)
	}
	holds(t, m.objects[service], "!"+port81)

	round()
	items(at(m.objects[service], "spec")["ports"])[1]["nodePort"] = 30081.0
	if got := round(Port{81, "TCP"}); len(got) > 0 {
		t.Errorf("a conflict on a port with a node port causes %q", got)
	}
}
