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

// RuleFinding returns a finding for the first rule of a route that serves no requests even though the route's
// conditions show no problem. It returns nil if there is no such rule.
func RuleFinding(state *assemble.State, k record.Key) *api.Finding {
	return RuleFindingAt(state, k, state.Bindings(k))
}

// RuleFindingAt is like RuleFinding, but considers only the requests that arrive through the given bindings.
func RuleFindingAt(state *assemble.State, k record.Key, bindings []assemble.Binding) *api.Finding {
	served, _ := state.InEffect("", k)
	route, ok := served.Value.(*record.Route)
	if !ok || len(bindings) == 0 {
		return nil
	}
	f := removedPasswordFindingForRoute(state, route, bindings)
	for i := 0; f == nil && i < len(route.Rules); i++ {
		if lacksBackend(route, i) {
			kind, _, name := translate.ObjectOf(k)
			f = errorFinding(api.Ref{Cluster: k.Cluster, Kind: kind, Namespace: k.Namespace, Name: name}, "NoBackend",
				fmt.Sprintf("rule %d has no backend with a weight above 0, so it serves no request: give it one, "+
					"or remove the rule", i))
		}
	}
	if f == nil || IsOverruled(state, k) {
		return nil
	}
	return f
}

// IsOverruled reports whether other routes take precedence for all requests that a route matches. Such a route receives
// no requests, so its problems cannot make any request fail.
func IsOverruled(state *assemble.State, route record.Key) bool {
	s, _ := state.RouteStatus(route)
	return slices.ContainsFunc(s.Parents, func(p assemble.ParentStatus) bool { return p.Overruled != "" }) &&
		!slices.ContainsFunc(s.Parents, func(p assemble.ParentStatus) bool { return p.Attached })
}

// lacksBackend reports whether the rule at index i fails its requests because it has no backend. It returns false if a
// problem in the route's conditions already explains the failure.
func lacksBackend(route *record.Route, i int) bool {
	explains := func(p record.Problem) bool { return p.Rule == i || p.Rule < 0 || p.Reason == record.ReasonNotEnforced }
	if slices.ContainsFunc(record.WithoutNotices(route.Problems), explains) {
		return false
	}
	rule := route.Rules[i]
	if kind := route.Object.Kind; kind != "HTTPRoute" && kind != "GRPCRoute" {
		return len(rule.Stream) == 0
	}
	responds := func(a record.Attached) bool {
		return slices.Contains(a.Rules, i) && policySetsField(a, "directResponse")
	}
	if slices.ContainsFunc(route.Policies, responds) {
		return false
	}
	// A rule compiles to several Envoy routes, in this order: those for its filters, the one that serves the rule, and
	// those for paths that an AccessPolicy answers itself, such as the OIDC callback. Search backwards for the one that
	// serves the rule.
	for _, m := range slices.Backward(rule.Matches) {
		var r routev3.Route
		if proto.Unmarshal(m.Bytes, &r) == nil && !strings.HasPrefix(path.Base(r.Name), "policy-") {
			return r.GetDirectResponse().GetStatus() >= 500
		}
	}
	return false
}

func policySetsField(a record.Attached, field string) bool {
	return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field == field })
}

// OfRoutes returns the RuleFinding of each of the given routes, without duplicates.
func OfRoutes(state *assemble.State, routes []record.Key) (out []api.Finding) {
	for _, k := range routes {
		if f := RuleFinding(state, k); f != nil {
			out = append(out, *f)
		}
	}
	return dedupeFindings(out)
}
