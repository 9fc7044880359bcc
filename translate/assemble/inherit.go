package assemble

import (
	"cmp"
	"slices"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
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

var responseHeadersStep = step{
	applies: func(d draft) bool { return len(d.guard.passed.headers) > 0 },
	change: func(d draft, r *routev3.Route) (bool, error) {
		d.guard.passed.headers.Apply(r)
		return true, nil
	},
}

// withHeaders returns a marshalled Route with the response headers of its listener. g may be nil.
func (g *listenerFilters) withHeaders(b []byte) []byte {
	return draft{Match: compiled.Read(b), guard: cmp.Or(g, noFilters)}.run(responseHeadersStep).Bytes
}

// streamIdle returns how long a request may be silent, unless its route has an idle timeout. 0 = no limit.
func (g *gateway) streamIdle() time.Duration {
	if t := g.edge().Timeouts; t != nil && t.StreamIdle != nil {
		return *t.StreamIdle
	}
	return envoy.StreamIdle
}

func (d draft) removesBehindChecks() bool {
	return len(d.guard.checks) > 0 && d.Configures(envoy.HeadersFilter)
}

// postponeRemovals keeps a route from removing the headers that the checks of its listener set.
func (d draft) postponeRemovals(r *routev3.Route) (bool, error) {
	if d.guard.policies.hasHeaderPlan {
		return true, headerplan.PostponeRemovals(r, d.guard.checks)
	}
	if d.guard.reroutes {
		envoy.SpareHeaders(r, d.guard.filters)
	}
	return d.guard.reroutes, nil
}

func (d draft) getsGRPCWeb() bool { return d.guard.passed.grpcWeb && d.grpc }

// matchGRPCWeb makes a GRPCRoute match gRPC-Web requests, even if the route turns gRPC-Web off. Otherwise these
// requests could reach the route's backend through a less specific route, and bypass the route's AccessPolicy.
func (draft) matchGRPCWeb(r *routev3.Route) (bool, error) {
	envoy.MatchGRPCWeb(r.Match)
	return true, nil
}

func (d draft) inheritsSettings() bool {
	return len(d.guard.passed.actions) > 0 || d.guard.passed.defaults != (ruledefaults.Defaults{}) ||
		ruledefaults.HasTimeoutsOfRoute(&d.served.route.Rules[d.rule])
}

// inheritSettings gives a forwarding route the settings of its listener that the route lacks.
func (d draft) inheritSettings(r *routev3.Route) (bool, error) {
	own, passed, rule := r.GetRoute(), &d.guard.passed, &d.served.route.Rules[d.rule]
	if own == nil {
		return false, nil
	}
	passed.defaults.Apply(r, rule)
	for _, action := range passed.actions {
		envoy.Inherit(own, action)
	}
	passed.defaults.Outlast(own, rule, d.gateway.streamIdle())
	return true, nil
}
