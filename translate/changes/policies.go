package changes

import (
	"encoding/json"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A policy is compiled into the records of its targets, so editing the policy changes these records too. The change
// history shows the edited fields only once, in the policy's entry. The entries of the targets just name the policy as
// the cause of their change.

// policyTree returns the decoded JSON by which versions of a policy are compared: its spec and its problems if the
// record has a spec, or else the whole record.
func policyTree(p record.Policy) (any, error) {
	var fields map[string]any
	if json.Unmarshal(p.Spec, &fields) != nil || fields == nil {
		return asTree(p)
	}
	fields["problems"] = distinctProblemMessages(p.Problems)
	return stringifyZeroValues(fields), nil
}

// stringifyZeroValues turns the booleans and empty objects in decoded JSON into strings, so that the comparison does
// not drop false and {} as empty. In a policy these values are settings, and differ from an omitted field.
func stringifyZeroValues(v any) any {
	switch v := v.(type) {
	case bool:
		return text(v)
	case []any:
		for i := range v {
			v[i] = stringifyZeroValues(v[i])
		}
	case map[string]any:
		if len(v) == 0 {
			return "{}"
		}
		for name := range v {
			v[name] = stringifyZeroValues(v[name])
		}
	}
	return v
}

// policyLabel returns the kind and the name of a policy, with the section that it applies to.
func policyLabel(a record.Attached) string {
	if a.Section == "" {
		return a.Policy.Kind + " " + a.Policy.Name
	}
	return a.Policy.Kind + " " + a.Policy.Name + " (for " + a.Section + ")"
}

// policyChanges returns the policies that were added, removed or changed between two versions of a record.
func policyChanges(before, after []record.Attached) (out []Difference) {
	add := func(a record.Attached, text string) {
		d := Difference{Text: policyLabel(a) + ": " + text}
		if record.HasTargets(a.Policy.Kind) {
			d.Type = OfPolicy
		}
		out = append(out, d)
	}
	find := func(in []record.Attached, a record.Attached) int {
		return slices.IndexFunc(in, func(b record.Attached) bool { return policyLabel(a) == policyLabel(b) })
	}
	for _, b := range after {
		at := find(before, b)
		if at < 0 {
			add(b, "now applies")
			continue
		}
		a := before[at]
		edits := differences("", settingsTree(a), settingsTree(b))
		switch {
		case a.Policy != b.Policy && (record.HasTargets(b.Policy.Kind) || len(edits) == 0):
			add(b, "changed")
		case len(edits) > 0: // Neither a RouteFilter nor a policy's ConfigMap has a history entry of its own.
			for _, edit := range edits {
				add(b, edit.String())
			}
		case a.Guard != nil && b.Guard != nil && a.Guard.Digest != b.Guard.Digest,
			compiledSettings(a) != compiledSettings(b):
			add(b, "an object that it refers to changed")
		}
	}
	for _, a := range before {
		if find(after, a) < 0 {
			add(a, "no longer applies")
		}
	}
	return out
}

func settingsTree(a record.Attached) map[string]any {
	out := map[string]any{}
	for _, s := range a.Settings {
		if earlier, ok := out[s.Field]; ok {
			s.Value = text(earlier) + "; " + s.Value
		}
		out[s.Field] = s.Value
	}
	return out
}

func compiledSettings(a record.Attached) (out string) {
	for _, s := range a.Settings {
		out += string(s.Config) + string(s.Action)
	}
	return out
}

// withPolicies replaces the compiled policies in a record's decoded JSON with their names and settings. The compiled
// form differs between member clusters, and tells a reader nothing.
func withPolicies(tree any, policies []record.Attached) any {
	fields, ok := tree.(map[string]any)
	if !ok {
		return tree
	}
	delete(fields, "Access")
	delete(fields, "Policies")
	var names, settings []any
	for _, a := range policies {
		names = append(names, policyLabel(a))
		for _, s := range a.Settings {
			settings = append(settings, policyLabel(a)+" "+s.Field+"="+s.Value)
		}
	}
	if len(policies) > 0 {
		fields["policies"], fields["policySettings"] = names, settings
	}
	return fields
}

// withoutPolicyFilters removes the filters of policies from the tree of a match, and keeps the rule's own filters.
func withoutPolicyFilters(match map[string]any, r *record.Route, rule int) {
	all, _ := match["typedPerFilterConfig"].(map[string]any)
	if len(r.Policies) == 0 || all == nil {
		return
	}
	own := map[string]any{}
	for _, name := range append(filterkind.DedicatedFilterNames(), envoy.SessionFilter) {
		if all[name] != nil {
			own[name] = all[name]
		}
	}
	for i, slot := range filterkind.RuleFilterSlots(r, rule, all) {
		own[envoy.RouteSlot(i)] = slot
	}
	match["typedPerFilterConfig"] = own
}
