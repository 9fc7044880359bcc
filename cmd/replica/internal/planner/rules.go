package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A sample request already determines whether the paths, methods and headers of rules and exceptions match. This file
// compares the remaining conditions, on addresses and claims.

// These AccessPolicy fields have selectors, which match a subset of requests.
const (
	fieldRules      = "rules"
	fieldExceptions = "skipAuthentication"
	fieldLimits     = "rateLimits"
)

var admitAll = []record.AccessRule{{Allows: true}}

// rules returns the entries of a policy's field, such as its rules or exceptions, that apply to the traced request.
func (p requestTrace) rules(policy, field string) (out []record.AccessRule) {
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

// admitsNoMore reports whether the rules in now are certain to admit only requests that the rules in was admit. For
// each allow rule in now, was must have an allow rule that covers it. Every earlier deny rule in was must also be
// covered by an earlier deny rule in now.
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

// covers reports whether outer is certain to match every request that inner matches, provided that both rules are
// evaluated in the same way.
func covers(outer, inner record.AccessRule) bool {
	return isSubset(inner.Paths, outer.Paths) && isSubset(inner.Methods, outer.Methods) &&
		implies(inner.Headers, outer.Headers) && implies(inner.Claims, outer.Claims) &&
		(len(outer.Addresses) == 0 || len(inner.Addresses) > 0 && rangesWithin(inner.Addresses, outer.Addresses))
}

// isSubset reports whether every value in inner is also in outer. An empty list stands for all values.
func isSubset(inner, outer []string) bool {
	return len(outer) == 0 ||
		len(inner) > 0 && !slices.ContainsFunc(inner, func(v string) bool { return !slices.Contains(outer, v) })
}

// implies reports whether each outer condition follows from an inner one.
func implies(inner, outer []record.NamedValues) bool {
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

// selectorDifferences names the fields with selectors that treat a request differently in two answers.
func selectorDifferences(a, b explain.Answer) (out []string) {
	for _, field := range []string{fieldLimits, fieldRules, fieldExceptions} {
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
		met := requestTrace{Answer: a, sampled: true}.rules(p.String(), field)
		switch {
		case field != fieldLimits:
			if field == fieldRules && !admitsNoMore(admitAll, met) || field == fieldExceptions && len(met) > 0 {
				out = append(out, describeRules(met))
			}
		case len(requestTrace{Answer: a}.rules(p.String(), field)) == 0:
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

// describeRules describes the address and claim conditions of the rules that can decide a request. met lists the rules
// whose other conditions the request meets.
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
