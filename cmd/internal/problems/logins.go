package problems

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// HostAccessPolicies returns the AccessPolicies that check every request for a binding's port and hostname before the
// request reaches a route. It returns the policies in the order in which Envoy runs them.
func HostAccessPolicies(state *assemble.State, at assemble.Binding) (out []record.Attached) {
	for _, a := range state.HostPolicies(at.Gateway, at.Port, at.UDP, at.Hostname).Applied {
		if a.Guard != nil && a.ReplacedBy == nil {
			out = append(out, a.Attached)
		}
	}
	return out
}

// RemovedPasswordFinding returns a finding if one of a request's AccessPolicies requires a basic auth password that an
// earlier policy has removed from the request. Otherwise it returns nil.
func RemovedPasswordFinding(state *assemble.State, cluster string, policies []record.Attached) *api.Finding {
	basicAuth := slices.DeleteFunc(slices.Clone(policies), func(a record.Attached) bool {
		return !SetsField(a, "authentication.basic")
	})
	for i := 1; i < len(basicAuth); i++ {
		first, p := basicAuth[i-1].Policy, basicAuth[i].Policy
		if removesPassword(state, basicAuth[i-1].Key(cluster)) && !SetsField(basicAuth[i], "satisfy") {
			return errorFinding(api.Ref{Cluster: cluster, Kind: p.Kind, Namespace: p.Namespace, Name: p.Name},
				"CredentialsRemoved", fmt.Sprintf("it asks for a password that AccessPolicy %s/%s has checked and "+
					"removed, so it denies all requests: set forwardCredentials there, or keep only one of the two",
					first.Namespace, first.Name))
		}
	}
	return nil
}

// removesPassword reports whether a policy checks a basic auth password and does not forward it.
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
