package problems

import (
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// HostGuards returns the AccessPolicies that requests pass before they reach a route, in that order.
func HostGuards(state *assemble.State, at assemble.Binding) (out []record.Attached) {
	for _, a := range state.HostPolicies(at.Gateway, at.Port, at.UDP, at.Hostname).Applied {
		if a.Guard != nil && a.ReplacedBy == nil {
			out = append(out, a.Attached)
		}
	}
	return out
}

// ofLogins returns what OfGuards finds for the first rule of a route, or nil.
func ofLogins(state *assemble.State, route *record.Route, bindings []assemble.Binding) *api.Finding {
	for _, at := range bindings {
		host := HostGuards(state, at)
		if len(host)+len(route.Policies) < 2 {
			continue
		}
		for i := range route.Rules {
			guards := slices.Clip(host)
			for _, a := range route.Policies {
				if slices.Contains(a.Rules, i) {
					guards = append(guards, a)
				}
			}
			if f := OfGuards(at.Gateway.Cluster, guards); f != nil {
				return f
			}
		}
	}
	return nil
}

// OfGuards returns the finding about a password that one of the policies of a request asks for after another has
// removed it, or nil.
func OfGuards(cluster string, guards []record.Attached) *api.Finding {
	var removes *record.Object
	for _, a := range guards {
		switch p := a.Policy; {
		case !has(a, "authentication.basic"):
		case removes != nil:
			return failure(api.Ref{Cluster: cluster, Kind: p.Kind, Namespace: p.Namespace, Name: p.Name},
				"CredentialsRemoved", fmt.Sprintf("it asks for a password that AccessPolicy %s/%s has checked and "+
					"removed, so it admits nobody: set forwardCredentials there, or keep only one of the two",
					removes.Namespace, removes.Name))
		case !has(a, "authentication.basic.forwardCredentials"):
			removes = &p
		}
	}
	return nil
}

// ServerOf returns the authorization server of a policy, and false if it has none.
func ServerOf(a record.Attached) (record.Key, bool) {
	if a.Guard != nil {
		for _, k := range a.Guard.Refs {
			if k.Kind == record.KindBackend {
				return k, true
			}
		}
	}
	return record.Key{}, false
}

// OfEmptyServer returns the finding about the authorization server of a policy, which has no ready endpoint.
func OfEmptyServer(k record.Key, policy record.Object) *api.Finding {
	return failure(backendRef(k), "NoEndpoints", fmt.Sprintf(
		"%s has no ready endpoint; it is the authorization server of AccessPolicy %s/%s: %s",
		explain.BackendOf(k), policy.Namespace, policy.Name, checkPods))
}
