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
	m.status("Service/g-envoy",
		map[string]any{"loadBalancer": map[string]any{"ingress": []any{map[string]any{"ip": "192.0.2.1"}}}})
	g.Parameters.Service = &v1alpha1.Service{Name: new("taken"), LoadBalancerSourceRanges: []string{"10.0.0.0/8"},
		NodePorts: g.Parameters.Service.NodePorts}
	m.set(g)
	m.round(p)
	holds(t, m.objects["Service/g-envoy"], "10.0.0.0/8", `"nodePort":30080`)
	if s := m.states["n/g"]; !slices.Equal(s.Addresses, []string{"192.0.2.1"}) || !strings.Contains(s.Problem, "taken") {
		t.Errorf("%+v", s)
	}
	p.Cluster = m
	for range 3 {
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
