package assemble

import (
	"bytes"
	"slices"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/responseheaders"
	"github.com/fleetgate/fleetgate/translate/internal/ruledefaults"
	"github.com/fleetgate/fleetgate/translate/record"
)

// inheritance holds the settings of a listener's TrafficPolicies that must be copied into each route, because Envoy
// cannot set them on a virtual host.
type inheritance struct {
	actions  []*routev3.RouteAction // the most specific action comes first
	grpcWeb  bool                   // some policy sets gRPC-Web
	headers  responseheaders.Changes
	defaults ruledefaults.Defaults
}

// inheritedSettingsOf returns what the routes of a listener with these policies inherit.
func inheritedSettingsOf(traffic []*record.Attached) (out inheritance) {
	for _, a := range slices.Backward(traffic) {
		for _, s := range a.Settings {
			out.grpcWeb = out.grpcWeb || s.Filter == envoy.GRPCWebSlot
			if len(s.Action) == 0 {
				continue
			}
			if action := new(routev3.RouteAction); proto.Unmarshal(s.Action, action) == nil {
				out.actions = append(out.actions, action)
			}
		}
	}
	out.headers = responseheaders.Decode(mostSpecific(traffic, responseheaders.Field).Config)
	out.defaults = ruledefaults.Of(mostSpecific(traffic, ruledefaults.FieldTimeouts),
		mostSpecific(traffic, ruledefaults.FieldRetry))
	return out
}

// mostSpecific returns the setting of a field that applies, or the zero value. The policies are ordered from the least
// to the most specific.
func mostSpecific(traffic []*record.Attached, field string) (out record.Setting) {
	for _, a := range traffic {
		if at := slices.IndexFunc(a.Settings, func(s record.Setting) bool { return s.Field == field }); at >= 0 {
			out = a.Settings[at]
		}
	}
	return out
}

// withHeaders returns a marshalled Route with the response headers of its listener.
func (g *listenerFilters) withHeaders(b []byte) []byte {
	var route routev3.Route
	if g == nil || len(g.passed.headers) == 0 || proto.Unmarshal(b, &route) != nil {
		return b
	}
	g.passed.headers.Apply(&route)
	if changed, err := (proto.MarshalOptions{Deterministic: true}).Marshal(&route); err == nil {
		return changed
	}
	return b
}

// streamIdle returns how long a request may be silent, unless its route has an idle timeout. 0 = no limit.
func (g *gateway) streamIdle() time.Duration {
	if t := g.edge().Timeouts; t != nil && t.StreamIdle != nil {
		return *t.StreamIdle
	}
	return envoy.StreamIdle
}

// inherit returns a marshalled Route with the settings that it inherits from its listener. If the listener's policies
// configure gRPC-Web, a GRPCRoute matches gRPC-Web requests even if the route turns gRPC-Web off. Otherwise these
// requests could reach the route's backend through a less specific route, and bypass the route's AccessPolicy.
func (g *listenerFilters) inherit(b []byte, rule *record.Rule, grpc bool, streamIdle time.Duration) []byte {
	timeoutsOfRoute := ruledefaults.HasTimeoutsOfRoute(rule)
	if g == nil {
		if !timeoutsOfRoute {
			return b
		}
		g = &listenerFilters{}
	}
	removes := len(g.checks) > 0 && bytes.Contains(b, []byte(envoy.HeadersFilter))
	if len(g.passed.actions) == 0 && g.passed.defaults == (ruledefaults.Defaults{}) &&
		(!g.passed.grpcWeb || !grpc) && !removes && !timeoutsOfRoute {
		return g.withHeaders(b)
	}
	var route routev3.Route
	if proto.Unmarshal(b, &route) != nil {
		return b
	}
	switch {
	case removes && g.policies.hasHeaderPlan:
		if headerplan.PostponeRemovals(&route, g.checks) != nil {
			return b // Leave the route unchanged. Envoy rejects a route that causes this error anyway.
		}
	case removes && g.reroutes:
		envoy.SpareHeaders(&route, g.filters)
	}
	if g.passed.grpcWeb {
		envoy.MatchGRPCWeb(route.Match)
	}
	if own := route.GetRoute(); own != nil {
		g.passed.defaults.Apply(&route, rule)
		for _, action := range g.passed.actions {
			envoy.Inherit(own, action)
		}
		g.passed.defaults.Outlast(own, rule, streamIdle)
	}
	g.passed.headers.Apply(&route)
	if changed, err := (proto.MarshalOptions{Deterministic: true}).Marshal(&route); err == nil {
		return changed
	}
	return b
}

// largeResponses returns the number of the route's matches whose direct response exceeds envoy.UsualResponseSize.
func (s *served) largeResponses() (n int) {
	for _, rule := range s.route.Rules {
		for i := range rule.Matches {
			for number, field := range fieldsOf(rule.Matches[i].Bytes) {
				if number == routeDirectResponse && len(field) > envoy.UsualResponseSize {
					n++
				}
			}
		}
	}
	return n
}
