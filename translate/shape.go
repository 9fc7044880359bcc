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

// maxBodies is the room in bytes that one route has for error pages and fixed responses, of which each match has a
// copy. It leaves half of a record to the rest.
const maxBodies = 256 << 10

var errNoRoom = fmt.Errorf("each match has a copy, and a route has room for %d bytes of fixed responses and error "+
	"pages: shorten them, or split the route", maxBodies)

// takeRoom reports whether the route has room for more bodies, and takes it.
func (s *routeSpec) takeRoom(size int) bool {
	if s.bodies+size > maxBodies {
		return false
	}
	s.bodies += size
	return true
}

// shape adds the TrafficPolicies of the route and of the rule to an action that is otherwise complete. For each field,
// that of the rule wins.
func (r *ruleCompiler) shape(a *action) {
	target := targetOfObject(r.spec.object)
	var all []applied
	var effects [][]feature.Effect
	for _, target.Section = range slices.Compact([]string{"", string(value(r.rule.Name))}) {
		if p := r.policies.traffic.Winner(target); p != nil {
			own, _ := r.view.traffic(p)
			all, effects = append(all, applied{p, target.Section}), append(effects, own)
		}
	}
	for i, p := range all {
		attached := record.Attached{Policy: p.Object, Section: p.section}
		for _, e := range effects[i] {
			attached.Settings = append(attached.Settings, r.view.switchSetting(e.Field, e.Value, !e.Off))
			replaced := slices.ContainsFunc(slices.Concat(effects[i+1:]...),
				func(f feature.Effect) bool { return f.Field == e.Field })
			if !replaced && r.fits(a, p.Policy, e) {
				a.effects = append(a.effects, e)
			}
		}
		r.policies.note(attached, r.index)
	}
}

// switchSetting returns the setting of a field for which record.Setting.Enabled answers.
func (v *view) switchSetting(field, text string, on bool) record.Setting {
	out := record.Setting{Field: field, Value: text}
	if v.c.cfg.Allows(format.SettingStates) {
		out.On, out.Off = on, !on
	}
	return out
}

// fits reports whether the route has room for an effect on this rule, and records the problem if not.
func (r *ruleCompiler) fits(a *action, p *attach.Policy, e feature.Effect) bool {
	if !e.Bulky {
		return true
	}
	if r.spec.takeRoom(r.copies(a) * len(e.Config.Value)) {
		return true
	}
	r.note(&record.Problem{Condition: "PartiallyInvalid", Reason: "UnsupportedValue",
		Message: fmt.Sprintf("%s of TrafficPolicy %s is ignored: %v", e.Field, p.Object.Name, errNoRoom)})
	return false
}

// copies returns the number of Envoy routes that have an action.
func (r *ruleCompiler) copies(a *action) int {
	n := max(len(r.rule.Matches), 1) * len(a.branches())
	if a.failOver {
		n *= 2
	}
	return n
}

// inherit adds the fields of the action's TrafficPolicies to what the rule itself says.
func (a *action) inherit(out *routev3.RouteAction) {
	for _, e := range a.effects {
		if e.Action != nil {
			envoy.Inherit(out, e.Action)
		}
	}
}

// matchGRPCWeb makes a match of a GRPCRoute take gRPC-Web too, if a policy of the route mentions that, or if
// the route or the rule restricts access. It does so even where nothing translates these requests: otherwise a less
// specific rule could take and translate them, past the restriction.
func (r *ruleCompiler) matchGRPCWeb(m *routev3.RouteMatch) {
	mentions := func(p *attach.Policy) bool { return specOf[policyv1.TrafficPolicySpec](p).GRPCWeb != nil }
	if r.spec.grpc && r.view.c.cfg.Allows(format.Policies) &&
		(r.view.access != "" || r.restricts() || slices.ContainsFunc(r.policies.traffic, mentions)) {
		envoy.MatchGRPCWeb(m)
	}
}
