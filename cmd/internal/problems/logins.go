package problems

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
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

// ofLogins returns the first finding of OfGuards among the rules of a route, or nil.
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
			if f := OfGuards(state, at.Gateway.Cluster, guards); f != nil {
				return f
			}
		}
	}
	return nil
}

// OfGuards returns the finding about a password that one of the policies of a request asks for after another has
// removed it, or nil.
func OfGuards(state *assemble.State, cluster string, guards []record.Attached) *api.Finding {
	logins := slices.DeleteFunc(slices.Clone(guards), func(a record.Attached) bool {
		return !has(a, "authentication.basic")
	})
	for i := 1; i < len(logins); i++ {
		first, p := logins[i-1].Policy, logins[i].Policy
		if removesPassword(state, logins[i-1].Key(cluster)) && !has(logins[i], "satisfy") {
			return failure(api.Ref{Cluster: cluster, Kind: p.Kind, Namespace: p.Namespace, Name: p.Name},
				"CredentialsRemoved", fmt.Sprintf("it asks for a password that AccessPolicy %s/%s has checked and "+
					"removed, so it denies all requests: set forwardCredentials there, or keep only one of the two",
					first.Namespace, first.Name))
		}
	}
	return nil
}

// removesPassword reports whether the record of a policy says that it does not pass on the password that it checks.
func removesPassword(state *assemble.State, policy record.Key) bool {
	served, _ := state.InEffect("", policy)
	p, ok := served.Value.(*record.Policy)
	var spec struct {
		Authentication struct {
			Basic *struct{ ForwardCredentials bool }
		}
	}
	return ok && json.Unmarshal(p.Spec, &spec) == nil && spec.Authentication.Basic != nil &&
		!spec.Authentication.Basic.ForwardCredentials
}
