package problems

import (
	"fmt"
	"path"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// OfRules returns the finding about the first rule of a route that serves no request although the route's conditions
// are fine, or nil.
func OfRules(state *assemble.State, k record.Key) *api.Finding {
	return OfRulesAt(state, k, state.Bindings(k))
}

// OfRulesAt is like OfRules, for the requests that come through some of the route's bindings.
func OfRulesAt(state *assemble.State, k record.Key, bindings []assemble.Binding) *api.Finding {
	served, _ := state.InEffect("", k)
	route, ok := served.Value.(*record.Route)
	if !ok || len(bindings) == 0 {
		return nil
	}
	f := ofLogins(state, route, bindings)
	for i := 0; f == nil && i < len(route.Rules); i++ {
		if lacksBackend(route, i) {
			kind, _, name := translate.ObjectOf(k)
			f = failure(api.Ref{Cluster: k.Cluster, Kind: kind, Namespace: k.Namespace, Name: name}, "NoBackend",
				fmt.Sprintf("rule %d has no backend with a weight above 0, so it serves no request: give it one, "+
					"or remove the rule", i))
		}
	}
	if f == nil || IsOverruled(state, k) {
		return nil
	}
	return f
}

// IsOverruled reports whether other routes take all requests of a route, so that none can fail because of it.
func IsOverruled(state *assemble.State, route record.Key) bool {
	s, _ := state.RouteStatus(route)
	return slices.ContainsFunc(s.Parents, func(p assemble.ParentStatus) bool { return p.Overruled != "" }) &&
		!slices.ContainsFunc(s.Parents, func(p assemble.ParentStatus) bool { return p.Attached })
}

// lacksBackend reports whether a rule fails for want of a backend, and not for a reason that a condition names.
func lacksBackend(route *record.Route, i int) bool {
	explains := func(p record.Problem) bool { return p.Rule == i || p.Rule < 0 || p.Reason == record.ReasonNotEnforced }
	if slices.ContainsFunc(record.WithoutNotices(route.Problems), explains) {
		return false
	}
	rule := route.Rules[i]
	if kind := route.Object.Kind; kind != "HTTPRoute" && kind != "GRPCRoute" {
		return len(rule.Stream) == 0
	}
	responds := func(a record.Attached) bool { return slices.Contains(a.Rules, i) && has(a, "directResponse") }
	if slices.ContainsFunc(route.Policies, responds) {
		return false
	}
	// Routes for the rule's filters come before its own, and the paths that a login answers itself come after them.
	for _, m := range slices.Backward(rule.Matches) {
		var r routev3.Route
		if proto.Unmarshal(m.Bytes, &r) == nil && !strings.HasPrefix(path.Base(r.Name), "policy-") {
			return r.GetDirectResponse().GetStatus() >= 500
		}
	}
	return false
}

func has(a record.Attached, field string) bool {
	return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field == field })
}

// OfRoutes returns what OfRules finds for some routes, each cause once.
func OfRoutes(state *assemble.State, routes []record.Key) (out []api.Finding) {
	for _, k := range routes {
		if f := OfRules(state, k); f != nil {
			out = append(out, *f)
		}
	}
	return distinct(out)
}
