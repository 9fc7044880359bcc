package translate

import (
	"fmt"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxBodyBytes limits the total size of the error pages and fixed responses in one route. Each match has its own copy
// of them. The limit leaves half of a record for everything else.
const maxBodyBytes = 256 << 10

var errBodyBudget = fmt.Errorf("each match has a copy, and a route has room for %d bytes of fixed responses and error "+
	"pages: shorten them, or split the route", maxBodyBytes)

// reserveBodyBytes charges size bytes to the route's budget for response bodies, and reports whether they fit.
func (s *routeSpec) reserveBodyBytes(size int) bool {
	if s.bodies+size > maxBodyBytes {
		return false
	}
	s.bodies += size
	return true
}

// shape adds the TrafficPolicies of the route and of the rule to an action that is otherwise complete. If both policies
// set a field, the rule's policy wins.
func (r *ruleCompiler) shape(a *action) {
	target := targetOfObject(r.spec.object)
	var all []appliedPolicy
	var effects [][]feature.Effect
	for _, target.Section = range slices.Compact([]string{"", string(value(r.rule.Name))}) {
		if p := r.policies.traffic.Winner(target); p != nil {
			own, _ := r.view.compileTraffic(p)
			own = slices.DeleteFunc(own, func(e feature.Effect) bool { return !takesField(target, e.Field) })
			all, effects = append(all, appliedPolicy{p, target.Section}), append(effects, own)
		}
	}
	for i, p := range all {
		attached := record.Attached{Policy: p.Object, Section: p.section}
		for _, e := range effects[i] {
			attached.Settings = append(attached.Settings, r.view.switchSetting(e.Field, e.Value, !e.Off))
			replaced := slices.ContainsFunc(slices.Concat(effects[i+1:]...),
				func(f feature.Effect) bool { return f.Field == e.Field })
			if !replaced && r.reserveEffectBodyBytes(a, p.Policy, e) {
				a.effects = append(a.effects, e)
			}
		}
		r.policies.addForRule(attached, r.index)
	}
	// For the timeouts of a policy, package assemble extends the idle timeout: only it knows which one applies.
	if r.spec.rules[r.index].Timeouts != r.rule.Timeouts {
		a.idleTimeout = nil
	}
}

// switchSetting returns the setting for a field that can be on or off. See record.Setting.Enabled.
func (v *view) switchSetting(field, text string, on bool) record.Setting {
	out := record.Setting{Field: field, Value: text}
	if v.c.cfg.Allows(format.SettingStates) {
		out.On, out.Off = on, !on
	}
	return out
}

// reserveEffectBodyBytes charges the response bodies in a TrafficPolicy's effect to the route's budget, once for each
// Envoy route of the rule, and reports whether they fit. If they do not fit, the rule gets a problem.
func (r *ruleCompiler) reserveEffectBodyBytes(a *action, p *attach.Policy, e feature.Effect) bool {
	if !e.HasContent {
		return true
	}
	if r.spec.reserveBodyBytes(r.envoyRouteCount(a) * len(e.Config.Value)) {
		return true
	}
	r.note(&record.Problem{Condition: "PartiallyInvalid", Reason: "UnsupportedValue",
		Message: fmt.Sprintf("%s of TrafficPolicy %s is ignored: %v", e.Field, p.Object.Name, errBodyBudget)})
	return false
}

// envoyRouteCount returns the number of Envoy routes that are generated for an action.
func (r *ruleCompiler) envoyRouteCount(a *action) int {
	n := max(len(r.rule.Matches), 1) * len(a.branches())
	if a.failOver {
		n *= 2
	}
	return n
}

// inherit copies the settings of the action's TrafficPolicies into an Envoy RouteAction. It keeps the fields that the
// rule itself has set.
func (a *action) inherit(out *routev3.RouteAction) {
	for _, e := range a.effects {
		if e.Action != nil {
			envoy.Inherit(out, e.Action)
		}
	}
}

// matchGRPCWeb extends a GRPCRoute match to gRPC-Web requests in two cases: a policy of the route configures gRPC-Web,
// or the route or the rule restricts access. It extends the match even if this route does not convert gRPC-Web to gRPC.
// Otherwise a less specific rule could match and convert these requests, which would bypass the restriction.
func (r *ruleCompiler) matchGRPCWeb(m *routev3.RouteMatch) {
	mentions := func(p *attach.Policy) bool { return specOf[policyv1.TrafficPolicySpec](p).GRPCWeb != nil }
	if r.spec.grpc && r.view.c.cfg.Allows(format.Policies) &&
		(r.view.access != "" || r.restrictsAccess() || slices.ContainsFunc(r.policies.traffic, mentions)) {
		envoy.MatchGRPCWeb(m)
	}
}
