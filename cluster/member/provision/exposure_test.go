// SPDX-License-Identifier: Apache-2.0

package provision

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// namesAndNodePorts lets two Gateways and a user compete for the names and node ports of Services.
func namesAndNodePorts(t *testing.T, s *apiserver.Server, i *Client) {
	const services = "/api/v1/namespaces/exposed/services"
	s.Apply("/api/v1/namespaces/exposed", `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"exposed"}}`)
	s.Apply(services+"/theirs", `{"apiVersion":"v1","kind":"Service","metadata":{"name":"theirs"},`+
		`"spec":{"ports":[{"port":80}]}}`)
	var gateways, problems, invalid sync.Map
	p := fleet.NewProvisioner(fleet.Config{Cluster: i, Install: fleet.Install{Image: "fleetgate"},
		Log: slog.New(slog.DiscardHandler), All: func() [][2]string { return nil },
		Decide: func(namespace, name string) (fleet.Gateway, fleet.Decision) {
			if g, ok := gateways.Load(name); ok && namespace == "exposed" {
				if _, restricted := invalid.Load(name); restricted {
					return g.(fleet.Gateway), fleet.Restrict
				}
				return g.(fleet.Gateway), fleet.Run
			}
			return fleet.Gateway{}, fleet.Keep
		},
		PublishedState: func(_, _ string) *fleet.State { return nil },
		PublishState: func(_ context.Context, _, name string, r *fleet.State) error {
			problems.Store(name, r.Problem)
			return nil
		},
	})
	ended := make(chan error)
	go func() { ended <- p.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })

	// Kubernetes assigns node ports below 30086 only on request.
	class, ports := "envoy", []fleet.Port{{Number: 80, Protocol: "TCP"}}
	var ranges []string
	wants := func(gateway, service string, nodePorts ...v1alpha1.NodePort) {
		g := gatewayWithPorts(gateway)
		g.Namespace, g.Class, g.Ports = "exposed", class, ports
		g.Parameters.Service = &v1alpha1.Service{Name: &service, NodePorts: nodePorts, LoadBalancerSourceRanges: ranges}
		gateways.Store(gateway, g)
		p.Add("exposed", gateway)
	}
	gets := func(service, text string, times int) {
		t.Helper()
		s.WaitFor(service+" to get "+text,
			func() bool { return strings.Count(s.Read(services+"/"+service), text) == times })
	}
	fixed := v1alpha1.NodePort{Port: 80, NodePort: 30008}
	become := func(want ...string) {
		t.Helper()
		s.WaitFor(fmt.Sprint("the Services ", want), func() bool {
			var list corev1.ServiceList
			var got []string
			err := json.Unmarshal([]byte(s.Read(services)), &list)
			for _, one := range list.Items {
				got = append(got, fmt.Sprint(one.Name, " of ", one.Annotations[fleet.AnnotationGateway],
					map[bool]string{true: ", fixed"}[one.Spec.Ports[0].NodePort == fixed.NodePort]))
			}
			return err == nil && slices.Equal(got, append(want, "theirs of "))
		})
	}
	reports := func(gateway, text string) {
		t.Helper()
		s.WaitFor(gateway+" to report "+text, func() bool {
			problem, _ := problems.Load(gateway)
			return strings.Contains(fmt.Sprint(problem), text)
		})
	}

	wants("first", "a", fixed)
	become("a of first, fixed")
	wants("second", "a")
	reports("second", errNameTaken.Error())
	wants("second", "b", fixed)
	reports("second", "already allocated")
	wants("first", "theirs", fixed)
	reports("first", errNotByUs.Error())
	become("a of first, fixed")
	wants("second", "b")
	wants("first", "c", fixed)
	become("b of second", "c of first, fixed")
	wants("first", "c")
	become("b of second", "c of first")
	wants("second", "b", fixed)
	become("b of second, fixed", "c of first")

	// Neither a name that is taken nor invalid parameters let a Gateway keep a node port.
	wants("second", "theirs")
	become("b of second", "c of first")
	wants("first", "c", fixed)
	become("b of second", "c of first, fixed")
	invalid.Store("first", true)
	wants("first", "c")
	become("b of second", "c of first")
	invalid.Delete("first")
	wants("first", "c", fixed)
	become("b of second", "c of first, fixed")

	// A UDP listener that is added later shares the node port.
	ports = append(ports, fleet.Port{Number: 80, Protocol: "UDP"})
	wants("first", "c", fixed)
	gets("c", `"nodePort":30008`, 2)

	// A node port that is taken holds up neither source ranges nor the release of the earlier node port.
	wants("second", "b", v1alpha1.NodePort{Port: 80, NodePort: 30009})
	gets("b", `"nodePort":30009`, 2)
	ranges = []string{"192.0.2.0/24"}
	wants("second", "b", fixed)
	gets("b", ranges[0], 1)
	gets("b", `"nodePort":30009`, 0)
	reports("second", "already allocated")

	// The Service of an earlier class stays, because no new pod starts, but it releases its node port.
	class = "other"
	wants("first", "d")
	become("b of second, fixed", "c of first", "d of first")
}
