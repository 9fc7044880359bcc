// SPDX-License-Identifier: Apache-2.0

// Package policies gathers all that is known about one policy, for `fleetgate policy show`.
package policies

import (
	"context"
	"encoding/json"
	"math"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/policyview"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ShowCall asks the leader for the details of a policy, because only the leader knows all proxies.
const ShowCall call.Call[api.Ref, policyview.Details] = "show-policy"

// Inspector answers ShowCall.
type Inspector struct {
	View    func(context.Context, api.Query) (api.View, error)
	Globals *globals.Controller
}

// Handle registers the handler of ShowCall.
func (i Inspector) Handle(m call.Mux) { ShowCall.Handle(m, i.show) }

func (i Inspector) show(ctx context.Context, q api.Ref) (policyview.Details, error) {
	v, err := i.View(ctx, api.Query{Only: api.Policies, Cluster: q.Cluster, Namespace: q.Namespace, Name: q.Name})
	at := slices.IndexFunc(v.Policies, func(p api.Policy) bool { return p.Kind == q.Kind })
	if err != nil || at < 0 {
		return policyview.Details{}, err
	}
	k := record.Attached{Policy: record.Object{Kind: q.Kind, Namespace: q.Namespace, Name: q.Name}}.Key(q.Cluster)
	out := policyview.Details{Found: true, Policy: v.Policies[at]}
	state := i.Globals.Pipeline.Assembled()
	served, _ := state.InEffect("", k)
	p, ok := served.Value.(*record.Policy)
	if !ok {
		return out, nil
	}
	_ = json.Unmarshal(p.Spec, &out.Spec) // Not every record has a spec.
	envoys := map[string]int{}
	switch {
	case out.Policy.Global:
		out.Global, envoys = i.Globals.Inspect(k, q.Name)
	case policyview.Reports(p):
		s, _ := state.PolicyStatus(k)
		for _, a := range s.Ancestors {
			fleet := record.FleetName(a.Gateway.Cluster, a.Gateway.Namespace, a.Gateway.Name)
			envoys[fleet] = i.Globals.Converged(fleet, math.MaxUint64, nil).Counted
		}
	default:
		return out, nil
	}
	out.Requests = i.countRequests(ctx, q, envoys)
	return out, nil
}

// countRequests asks Envoys for the counts of a policy. envoys holds the number of Envoys in each fleet to ask.
func (i Inspector) countRequests(ctx context.Context, q api.Ref, envoys map[string]int) *policyview.Requests {
	var out policyview.Requests
	var fleets []string
	for fleet, n := range envoys {
		fleets, out.Envoys.Total = append(fleets, fleet), out.Envoys.Total+n
	}
	var enforced, reported traffic.Passage
	for _, counts := range i.Globals.Count(ctx, q.Namespace+"/"+q.Name, fleets) {
		for _, c := range counts {
			out.Envoys.Good++
			enforced, reported = enforced.Plus(c.Enforced), reported.Plus(c.Reported)
		}
	}
	out.Envoys.Total = max(out.Envoys.Total, out.Envoys.Good)
	out.Enforced = policyview.Share{Requests: enforced.Reached, Refused: enforced.Refused()}
	out.Reported = policyview.Share{Requests: reported.Reached, Refused: reported.Refused()}
	return &out
}
