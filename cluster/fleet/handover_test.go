// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// takenName is a cluster in which the name "taken" belongs to somebody else.
type takenName struct{ *memory }

func (c takenName) Apply(ctx context.Context, o Object, create bool) error {
	if o.Name() == "taken" {
		return errors.New("it already exists")
	}
	return c.memory.Apply(ctx, o, create)
}

func TestAServiceThatCannotBeRenamedStaysInUse(t *testing.T) {
	m, p := newMemory()
	p.Cluster = takenName{m}
	g := m.gateways["n/g"]
	g.Parameters.Service = &v1alpha1.Service{NodePorts: []v1alpha1.NodePort{{Port: 80, NodePort: 30080}}}
	m.set(g)
	m.round(p)
	m.assignAddress("g-envoy", "192.0.2.1")
	g.Parameters.Service = &v1alpha1.Service{Name: new("taken"), LoadBalancerSourceRanges: []string{"10.0.0.0/8"},
		NodePorts: g.Parameters.Service.NodePorts}
	m.set(g)
	m.round(p)
	holds(t, m.objects["Service/g-envoy"], "10.0.0.0/8", `"nodePort":30080`)
	if s := m.states["n/g"]; !slices.Equal(s.Addresses, []string{"192.0.2.1"}) || !strings.Contains(s.Problem, "taken") {
		t.Errorf("%+v", s)
	}
	p.Cluster = m
	m.round(p)
	m.assignAddress("taken", "192.0.2.2")
	for range 2 {
		m.round(p)
	}
	holds(t, m.objects["Service/taken"], "10.0.0.0/8", `"nodePort":30080`)
	if m.objects["Service/g-envoy"] != nil {
		t.Error("the old Service outlasts its replacement")
	}
}

func TestANamedServiceSelectsTheOldClassUntilTheNewOneServes(t *testing.T) {
	m, p := newMemory()
	g := m.gateways["n/g"]
	g.Parameters.Service = &v1alpha1.Service{Name: new("ingress")}
	m.set(g)
	m.round(p)
	g.Class = "other"
	m.set(g)
	for range 2 {
		m.round(p)
		holds(t, m.objects["Service/ingress"], `"selector":{"fleetgate.io/fleet":"g-envoy"}`)
	}
	m.status("Deployment/g-other", map[string]any{"availableReplicas": float64(1)})
	m.round(p)
	holds(t, m.objects["Service/ingress"], `"selector":{"fleetgate.io/fleet":"g-other"}`)
}

// uniqueNodePorts is a cluster in which the first ports of two Services cannot have the same node port.
type uniqueNodePorts struct{ *memory }

func (c uniqueNodePorts) Apply(ctx context.Context, o Object, create bool) error {
	nodePort := func(o Object) any { return append(items(at(o, "spec")["ports"]), nil)[0]["nodePort"] }
	for id, other := range c.objects {
		if id != o.id() && nodePort(o) != nil && nodePort(o) == nodePort(other) {
			return errors.New("the port is already allocated")
		}
	}
	return c.memory.Apply(ctx, o, create)
}

func (m *memory) assignAddress(service, ip string) {
	m.status("Service/"+service,
		map[string]any{"loadBalancer": map[string]any{"ingress": []any{map[string]any{"ip": ip}}}})
}

func TestALoadBalancerStaysUntilItsReplacementHasAnAddress(t *testing.T) {
	const fixed = "nodePorts: [{port: 80, nodePort: 30080}]"
	for name, c := range map[string]struct {
		gateway, service string
		stays            bool
	}{
		"plain":                           {"{}", "", true},
		"node ports that move afterwards": {"parameters: {service: {" + fixed + "}}", fixed, true},
		"new node ports":                  {"{}", fixed, true},
		"a static address":                {"addresses: [{type: IPAddress, value: 192.0.2.1}]", "", false},
		"no new load balancer":            {"{}", "type: NodePort", false},
	} {
		m, p := fleetWith(t, c.gateway)
		p.Cluster = uniqueNodePorts{m}
		m.assignAddress("g-envoy", "192.0.2.1")
		for _, service := range []string{"mistyped", "new"} {
			m.setParameters(t, "service: {name: "+service+", "+c.service+"}")
			m.round(p)
			m.round(p)
		}
		if s := m.states["n/g"]; slices.Contains(s.Addresses, "192.0.2.1") != c.stays ||
			(m.objects["Service/g-envoy"] != nil) != c.stays || m.objects["Service/mistyped"] != nil {
			t.Errorf("%s: %+v with %v", name, s, m.Of("n", "g"))
		}
		m.assignAddress("new", "192.0.2.2")
		m.round(p)
		if m.objects["Service/g-envoy"] != nil {
			t.Errorf("%s: the old Service outlasts its replacement", name)
		}
	}
}
