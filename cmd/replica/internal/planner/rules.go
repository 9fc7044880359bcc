package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Tracing a sample request already tells whether it meets the path, method and header conditions of an AccessPolicy's
// rules and skipAuthentication entries. This file compares the remaining conditions, on addresses and token claims.

// These AccessPolicy fields have selectors, which match a subset of requests.
const (
	fieldRules      = "rules"
	fieldSkipAuthn  = "skipAuthentication"
	fieldRateLimits = "rateLimits"
)

var admitAll = []record.AccessRule{{Allows: true}}

// applicableRules returns the entries of one field of the named policy, such as "rules" or "skipAuthentication". For a
// sampled trace, it returns only the entries that the request matches, reduced to their address and claim conditions.
func (p requestTrace) applicableRules(policy, field string) (out []record.AccessRule) {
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

// admitsNoMore reports whether the new rules (now) are certain to admit only requests that the old rules (was) admit.
// For each new allow rule, an old allow rule must match all of the same requests. In addition, each old deny rule ahead
// of that old allow rule must be covered by a new deny rule ahead of the new allow rule.
func admitsNoMore(now, was []record.AccessRule) bool {
	for i, rule := range now {
		settled := func(r record.AccessRule) bool {
			return slices.ContainsFunc(now[:i], func(earlier record.AccessRule) bool { return ruleCovers(earlier, r) })
		}
		if !rule.Allows || settled(rule) {
			continue
		}
		denied := func(r record.AccessRule) bool {
			return slices.ContainsFunc(now[:i], func(d record.AccessRule) bool { return !d.Allows && ruleCovers(d, r) })
		}
		at := slices.IndexFunc(was, func(old record.AccessRule) bool {
			return old.Allows && ruleCovers(old, rule) || !old.Allows && !denied(old)
		})
		if at < 0 || !was[at].Allows {
			return false
		}
	}
	return true
}

// ruleCovers reports whether the rule outer is certain to match every request that the rule inner matches. It assumes
// that both rules see the same headers, claims and client address.
func ruleCovers(outer, inner record.AccessRule) bool {
	return isSubset(inner.Paths, outer.Paths) && isSubset(inner.Methods, outer.Methods) &&
		conditionsImply(inner.Headers, outer.Headers) && conditionsImply(inner.Claims, outer.Claims) &&
		(len(outer.Addresses) == 0 || len(inner.Addresses) > 0 && rangesWithin(inner.Addresses, outer.Addresses))
}

// isSubset reports whether every value in inner is also in outer. An empty list stands for all values.
func isSubset(inner, outer []string) bool {
	return len(outer) == 0 ||
		len(inner) > 0 && !slices.ContainsFunc(inner, func(v string) bool { return !slices.Contains(outer, v) })
}

// conditionsImply reports whether each outer condition follows from an inner one.
func conditionsImply(inner, outer []record.NamedValues) bool {
	return !slices.ContainsFunc(outer, func(o record.NamedValues) bool {
		return !slices.ContainsFunc(inner, func(i record.NamedValues) bool {
			return i.Name == o.Name && isSubset(i.AnyOf, o.AnyOf) && eachContainsAny(valuesIn(i), o.Contains)
		})
	})
}

// valuesIn returns the exact values and the substrings that a condition names.
func valuesIn(c record.NamedValues) []string { return slices.Concat(c.AnyOf, c.Contains) }

// eachContainsAny reports whether every value contains at least one of the texts. An empty list stands for all values.
func eachContainsAny(values, texts []string) bool {
	return len(texts) == 0 || len(values) > 0 && !slices.ContainsFunc(values, func(v string) bool {
		return !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(v, text) })
	})
}

// selectorDifferences returns those of the fields "rateLimits", "rules" and "skipAuthentication" that treat a request
// differently in its two traces.
func selectorDifferences(a, b explain.Answer) (out []string) {
	for _, field := range []string{fieldRateLimits, fieldRules, fieldSkipAuthn} {
		if !slices.Equal(effectsOf(a, field), effectsOf(b, field)) {
			out = append(out, field)
		}
	}
	return out
}

// effectsOf describes the effect of a field on the traced request, for each policy in which the field has an effect.
func effectsOf(a explain.Answer, field string) (out []string) {
	for _, p := range a.Policies {
		at := slices.IndexFunc(p.Settings, func(s explain.Setting) bool { return s.Field == field })
		if at < 0 || p.ReplacedBy != "" {
			continue
		}
		met := requestTrace{Answer: a, sampled: true}.applicableRules(p.String(), field)
		switch {
		case field != fieldRateLimits:
			if field == fieldRules && !admitsNoMore(admitAll, met) || field == fieldSkipAuthn && len(met) > 0 {
				out = append(out, decisiveRulesKey(met))
			}
		case len(requestTrace{Answer: a}.applicableRules(p.String(), field)) == 0:
			// The policy's limits have no match, so they count all requests.
			out = append(out, p.Settings[at].Value)
		default:
			for _, limit := range met {
				out = append(out, limit.Text)
			}
		}
	}
	return out
}

// decisiveRulesKey returns a comparison key made of the address and claim conditions of the AccessPolicy rules that can
// decide whether a request is admitted. Its argument lists the rules whose other conditions the request meets.
func decisiveRulesKey(met []record.AccessRule) string {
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
