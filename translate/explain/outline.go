package explain

import (
	"net"
	"slices"
	"strconv"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The functions in this file describe a Gateway's backends and policies without tracing a request. Where they take the
// key of a Gateway, the zero key stands for any Gateway.

// Destination is a backend with its endpoints.
type Destination struct {
	Backend
	Addresses []string // host:port of each ready endpoint, sorted
	Problem   string   // why requests to the backend fail; empty if they do not
	Policies  []Policy // policies that target the backend
}

func newPartialTrace(state *assemble.State, gateway record.Key, cluster string) *trace {
	t := &trace{Tracer: NewTracer(state), gateway: record.Key{Cluster: cluster}}
	if gateway != (record.Key{}) {
		t.gateway, t.fleet = gateway, record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)
	}
	return t
}

// DestinationOf describes a backend as the proxies of a Gateway see it.
func DestinationOf(state *assemble.State, gateway, backend record.Key) Destination {
	t, out := newPartialTrace(state, gateway, backend.Cluster), Destination{Backend: *backendOf(backend)}
	groups, known := loadAssignmentOf(state, t.fleet, backend)
	if !known {
		groups, _, known = t.endpoints(record.ClusterName(backend))
	}
	for _, g := range groups {
		for i, e := range g.LbEndpoints {
			if countReady([]*endpointv3.LocalityLbEndpoints{{LbEndpoints: g.LbEndpoints[i : i+1]}}) > 0 {
				a := e.GetEndpoint().GetAddress().GetSocketAddress()
				port := strconv.Itoa(int(a.GetPortValue()))
				out.Addresses = append(out.Addresses, net.JoinHostPort(a.GetAddress(), port))
			}
		}
	}
	slices.Sort(out.Addresses)
	out.Endpoints = len(out.Addresses)
	if !known {
		out.Problem = t.whyBackendGetsNoTraffic(backend, "is not served")
	} else if out.Endpoints == 0 {
		out.Problem = t.whyBackendGetsNoTraffic(backend, "has no ready endpoint")
	}
	t.addBackendPolicies(backend)
	out.Policies = t.answer.Policies
	return out
}

// LacksEndpoints reports whether a backend is served, but has no ready endpoint.
func LacksEndpoints(state *assemble.State, backend record.Key) bool {
	groups, known := loadAssignmentOf(state, "", backend)
	return known && countReady(groups) == 0
}

// BackendOf returns the kind, namespace, name and port of the backend with the given record key. Endpoints is left at
// zero.
func BackendOf(backend record.Key) Backend { return *backendOf(backend) }

func loadAssignmentOf(state *assemble.State, fleet string,
	backend record.Key) ([]*endpointv3.LocalityLbEndpoints, bool) {
	var assignment endpointv3.ClusterLoadAssignment
	b := state.Assignment(fleet, backend)
	if len(b) == 0 || proto.Unmarshal(b, &assignment) != nil {
		return nil, false
	}
	return assignment.Endpoints, true
}

// PoliciesOf describes the policies that the record of an object lists.
func PoliciesOf(owner record.Object, policies []record.Attached) (out []Policy) {
	for _, a := range policies {
		out = append(out, policyOf(assemble.Applied{Attached: a, Owner: owner}))
	}
	return out
}

// RulePolicies returns the policies that apply to a rule of a route at a listener, in the order of Answer.Policies.
func RulePolicies(state *assemble.State, at assemble.Binding, route record.Key, rule int,
	backends []record.Key) []Policy {
	t := newPartialTrace(state, at.Gateway, route.Cluster)
	if kind, _ := recordname.Split(route.Name); kind == "HTTPRoute" || kind == "GRPCRoute" {
		t.addPolicies(state.GlobalPolicies(at.Gateway))
	} else {
		t.addPolicies(t.l4GlobalPolicies(at.UDP))
	}
	t.addPolicies(state.HostPolicies(at.Gateway, at.Port, at.UDP, at.Hostname).Applied)
	t.addPolicies(t.rulePolicies(route, rule))
	t.markOverriddenByRule(route, rule)
	for _, k := range backends {
		t.addBackendPolicies(k)
	}
	return t.answer.Policies
}
