package translate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/responseheaders"
	"github.com/fleetgate/fleetgate/translate/internal/ruledefaults"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The backend fields of a TrafficPolicy are settings of an Envoy cluster. A rule whose policies set backend fields
// therefore needs its own variant of the backend. The shard that compiles the variant knows only the variant's name, so
// the name lists the policies. In "web/80/shop:of-route/shop:of-rule:rule/auto", the segments after Service web and
// port 80 name two policies of namespace shop. Editing the policies does not change the name.

// backendSettings compiles the backend fields of a TrafficPolicy.
func backendSettings(p *attach.Policy) ([]record.Setting, []record.Problem) {
	return feature.CompileBackend(backendSpec(p))
}

// variant returns the key of the backend variant that has the settings of the rule's TrafficPolicies. If the policies
// have no settings for the backend, it returns the key unchanged. For a GRPCRoute, retry counts as such a setting: see
// retriesByPolicy.
func (r *ruleCompiler) variant(backend record.Key) record.Key {
	plain := nameOfBackend(backend)
	name := plain
	target := targetOfObject(r.spec.object)
	for _, target.Section = range slices.Compact([]string{"", string(value(r.rule.Name))}) {
		p := r.policies.traffic.Winner(target)
		if p != nil && (len(settingsFor(backend, p)) > 0 || r.spec.grpc && r.view.setsRetry(p)) {
			name = name.WithPolicy(backendref.Policy{Namespace: p.Object.Namespace, Name: p.Object.Name,
				Rule: target.Section})
		}
	}
	if name == plain {
		return backend
	}
	if kindOfBackend(backend).Endpoints == backendref.FromSelector {
		// Keep referring to the backend without policy settings too: the pods of its selector are looked up only while
		// some record refers to it (see record.Pods.Backends).
		r.use(backend)
	}
	backend.Name = name.String()
	return backend
}

// noteNotTaken adds a notice for each setting of the rule's policies that an import or a pool ignores. It skips a
// backend with weight 0.
func (r *ruleCompiler) noteNotTaken(backend record.Key, weight uint32) {
	if weight == 0 || !r.view.c.cfg.Allows(format.Notices) {
		return
	}
	decided, target := map[string]bool{}, targetOfObject(r.spec.object)
	for _, target.Section = range slices.Compact([]string{string(value(r.rule.Name)), ""}) {
		p := r.policies.traffic.Winner(target)
		if p == nil {
			continue
		}
		settings, _ := backendSettings(p)
		for _, s := range settings {
			if !decided[s.Field] && len(s.Cluster) > 0 && !backend.Takes(s.Field) {
				r.note(new(record.NotTakenBy(backend, r.index, s.Field, p.Object)))
			}
			decided[s.Field] = true
		}
	}
}

// settingsFor returns the settings of a policy that apply to a backend.
func settingsFor(backend record.Key, p *attach.Policy) []record.Setting {
	all, _ := backendSettings(p)
	return slices.DeleteFunc(all, func(s record.Setting) bool { return !backend.Takes(s.Field) })
}

// backendPolicies returns the TrafficPolicies of a backend from least to most specific: the policies of the route, the
// rule, the backend's object, and its port.
func backendPolicies(v *view, k record.Key) (out []record.Attached) {
	if !v.c.cfg.Allows(format.Policies) {
		return nil
	}
	add := func(p *attach.Policy, section string) {
		if p != nil {
			out = append(out, record.Attached{Policy: p.Object, Section: section, Settings: settingsFor(k, p)})
		}
	}
	for p := range nameOfBackend(k).Policies() {
		add(fact[attach.Policy](v, kindTrafficPolicy, p.Namespace, p.Name), p.Rule)
	}
	target := targetOfBackend(k)
	if !mayTarget(kindTrafficPolicy, target) {
		return out
	}
	all := v.candidates(kindTrafficPolicy, k.Namespace, target)
	add(all.Winner(target), "")
	if len(all) == 0 || !isService(target) {
		return out
	}
	if port, _, _ := findPort(v, k); port.name != "" {
		target.Section = port.name
		add(all.Winner(target), port.name)
	}
	return out
}

// gatewayBackendDefaults returns the backend settings that a policy gives to all backends of a Gateway. It returns nil
// unless the target is a Gateway without a sectionName.
func gatewayBackendDefaults(p *attach.Policy, t attach.Target) (out []record.Setting) {
	if isGateway(t) && t.Section == "" {
		out, _ = backendSettings(p)
	}
	return out
}

func isListenerTarget(t attach.Target) bool {
	return t.Kind == "ListenerSet" || isGateway(t) && t.Section != ""
}

// takesField reports whether a field for requests and responses has an effect on a route, a Gateway or a listener. The
// response headers of a route would replace all of the Gateway's. A retry policy replaces that of the backend's
// cluster, which all listeners share.
func takesField(t attach.Target, field string) bool {
	switch field {
	case responseheaders.Field:
		return !strings.HasSuffix(t.Kind, "Route")
	case ruledefaults.FieldRetry:
		return !isListenerTarget(t)
	}
	return true
}

// ineffectiveFieldProblems returns a problem for each target on which some fields of a policy have no effect.
func ineffectiveFieldProblems(p *attach.Policy, effects []feature.Effect) (out []record.Problem) {
	var requestFields, backendFields []string
	for _, e := range effects {
		requestFields = append(requestFields, e.Field)
	}
	settings, _ := backendSettings(p)
	for _, s := range settings {
		backendFields = append(backendFields, s.Field)
	}
	for _, t := range p.Targets {
		untaken := slices.DeleteFunc(slices.Clone(requestFields), func(f string) bool { return takesField(t, f) })
		fields, instead := requestFields, "a route or a Gateway"
		switch {
		case isListenerTarget(t): // All listeners share a backend's cluster.
			fields, instead = slices.Concat(backendFields, untaken), "a Service, a route or a whole Gateway"
			if backendFields == nil {
				instead = "a route or a whole Gateway"
			}
		case backendOfTarget(t) == "":
			fields, instead = untaken, "a Gateway, or give the rules a ResponseHeaderModifier"
		}
		if len(fields) > 0 {
			out = append(out, record.Problem{Condition: "PartiallyInvalid", Reason: "UnsupportedValue", Rule: -1,
				Message: fmt.Sprintf("%s: no effect on %s: target %s", strings.Join(fields, ", "), t, instead)})
		}
	}
	return out
}
