package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A request decides about the paths, methods and headers of rules and exceptions. What is left of them are conditions
// on addresses and claims, and this file compares those.

// The fields of an AccessPolicy that have selectors.
const (
	fieldRules      = "rules"
	fieldExceptions = "skipAuthentication"
	fieldLimits     = "rateLimits"
)

var admitAll = []record.AccessRule{{Allows: true}}

// rules returns the rules or the exceptions of a policy on a passage.
func (p passage) rules(policy, field string) (out []record.AccessRule) {
	for _, s := range p.Selectors {
		switch {
		case s.Field != field || s.Policy != policy:
		case !p.sampled:
			out = append(out, *s.AccessRule)
		case s.Met:
			out = append(out, record.AccessRule{Allows: s.Allows, Text: s.Text, Addresses: s.Addresses,
				Claims: s.Claims})
		}
	}
	return out
}

// admitsNoMore reports whether one list of rules is certain to admit only what another does. That is so if for each of
// its rules that allows, the other has a wider one, and if what the other denies first is still denied first.
func admitsNoMore(now, was []record.AccessRule) bool {
	for i, rule := range now {
		settled := func(r record.AccessRule) bool {
			return slices.ContainsFunc(now[:i], func(earlier record.AccessRule) bool { return covers(earlier, r) })
		}
		if !rule.Allows || settled(rule) {
			continue
		}
		denied := func(r record.AccessRule) bool {
			return slices.ContainsFunc(now[:i], func(d record.AccessRule) bool { return !d.Allows && covers(d, r) })
		}
		at := slices.IndexFunc(was, func(old record.AccessRule) bool {
			return old.Allows && covers(old, rule) || !old.Allows && !denied(old)
		})
		if at < 0 || !was[at].Allows {
			return false
		}
	}
	return true
}

// covers reports whether one rule is certain to match all that another does, if both are read alike.
func covers(outer, inner record.AccessRule) bool {
	return among(inner.Paths, outer.Paths) && among(inner.Methods, outer.Methods) &&
		implies(inner.Headers, outer.Headers) && implies(inner.Claims, outer.Claims) &&
		(len(outer.Addresses) == 0 || len(inner.Addresses) > 0 && within(inner.Addresses, outer.Addresses))
}

// among reports whether each inner value is an outer one. An empty list stands for all values.
func among(inner, outer []string) bool {
	return len(outer) == 0 ||
		len(inner) > 0 && !slices.ContainsFunc(inner, func(v string) bool { return !slices.Contains(outer, v) })
}

// implies reports whether each outer condition follows from an inner one.
func implies(inner, outer []record.NamedValues) bool {
	return !slices.ContainsFunc(outer, func(o record.NamedValues) bool {
		return !slices.ContainsFunc(inner, func(i record.NamedValues) bool {
			return i.Name == o.Name && among(i.AnyOf, o.AnyOf) && containOne(valuesIn(i), o.Contains)
		})
	})
}

// valuesIn returns the values or texts that a condition names.
func valuesIn(c record.NamedValues) []string { return slices.Concat(c.AnyOf, c.Contains) }

// containOne reports whether each value contains one of some texts. An empty list stands for all values.
func containOne(values, texts []string) bool {
	return len(texts) == 0 || len(values) > 0 && !slices.ContainsFunc(values, func(v string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(v, text) })
	})
}

// selectorDifferences names the fields with selectors that treat the request of two passages differently.
func selectorDifferences(a, b passage) (out []string) {
	for _, field := range []string{fieldLimits, fieldRules, fieldExceptions} {
		differs := !slices.Equal(effectsOf(a.Answer, field), effectsOf(b.Answer, field))
		if differs && (field != fieldLimits || !sameSpecs(a, b, field)) { // Only the effects of limits are texts.
			out = append(out, field)
		}
	}
	return out
}

// effectsOf describes what a field does with the request of an answer, for each policy in which it does something.
func effectsOf(a explain.Answer, field string) (out []string) {
	for _, p := range a.Policies {
		at := slices.IndexFunc(p.Settings, func(s explain.Setting) bool { return s.Field == field })
		if at < 0 || p.ReplacedBy != "" {
			continue
		}
		met := passage{Answer: a, sampled: true}.rules(p.String(), field)
		switch {
		case field != fieldLimits:
			if field == fieldRules && !admitsNoMore(admitAll, met) || field == fieldExceptions && len(met) > 0 {
				out = append(out, describeRules(met))
			}
		case len(passage{Answer: a}.rules(p.String(), field)) == 0: // all its limits count all requests
			out = append(out, p.Settings[at].Value)
		default:
			for _, limit := range met {
				out = append(out, limit.Text)
			}
		}
	}
	return out
}

// describeRules returns the conditions of the rules that can decide about a request which meets them all.
func describeRules(met []record.AccessRule) string {
	text, decisive := "", ""
	for _, r := range met {
		text += fmt.Sprint(r.Allows, r.Addresses, r.Claims)
		if r.Allows {
			decisive = text
		}
		if len(r.Addresses)+len(r.Claims) == 0 {
			break
		}
	}
	return decisive
}
