// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/pathspelling"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A match is protected if its requests must pass a check, or if its rule is meant to refuse them. Another match is
// weaker if it forwards requests without one of these checks. This file computes the facts about single matches, and
// refusals.go keeps other spellings of a protected path from reaching weaker matches.

// protection holds the facts about the matches of one version of a route. They are computed when a virtual host first
// needs them, so no expression is built for a route that shares no host and has only one set of checks.
type protection struct {
	checks [][][]string // by rule and match
	paths  [][]matchPaths
}

type matchPaths struct {
	spellings pathspelling.Spellings   // of a protected match
	disguises []*routev3.HeaderMatcher // of a regular expression: see pathspelling.Disguises
}

// refusesAll stands for the check of a match that answers with an error. No match that forwards has it.
const refusesAll = "refuses"

// checks returns the distinct identities of the checks that the requests of a match must pass.
func (it *item) checks() []string {
	if !it.mayRestrict {
		return nil
	}
	return it.route.protection().checks[it.rule][it.match]
}

// isWeakerThan reports whether a match lacks one of the checks of another.
func (it *item) isWeakerThan(protected *item) bool {
	own := it.checks()
	return slices.ContainsFunc(protected.checks(), func(c string) bool { return !slices.Contains(own, c) })
}

func (s *served) protection() *protection {
	d := s.live.decoded
	d.checksRead.Do(func() {
		d.protection = &protection{checks: make([][][]string, len(s.route.Rules))}
		for r, rule := range s.route.Rules {
			for i := range rule.Matches {
				d.protection.checks[r] = append(d.protection.checks[r], s.checksOf(r, &rule.Matches[i]))
			}
		}
	})
	return d.protection
}

func (s *served) checksOf(rule int, match *record.Match) (out []string) {
	if compiled.IsOfPolicy(match.Name) {
		return nil
	}
	m := ReadMatch(*match)
	if m.ResponseSize > 0 && !s.route.Rules[rule].Broken && m.Route().GetDirectResponse().GetStatus() >= 400 {
		out = append(out, refusesAll)
	}
	for _, a := range s.route.Policies {
		if a.Restricts() && !onlyLimits(a) && slices.Contains(a.Rules, rule) {
			out = append(out, a.Guard.Digest)
		}
	}
	if m.HasChecks && s.asksServer {
		for _, slot := range filterkind.RuleFilterSlots(s.route, rule, m.Route().TypedPerFilterConfig) {
			out = append(out, record.Hash([]byte(headerplan.Fingerprint(slot))))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// onlyLimits reports whether an AccessPolicy has nothing but rate limits. Its paths are public, so their other
// spellings reveal nothing, and ordinary clients use them: Java sends browsers to "/login;jsessionid=1".
func onlyLimits(a record.Attached) bool {
	return a.Guard.Problem == nil && len(a.Settings) > 0 &&
		!slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field != "rateLimits" })
}

// paths returns the expressions for a match.
func (it *item) paths() matchPaths {
	p := it.route.protection()
	it.route.live.pathsSpelled.Do(func() {
		for r, rule := range it.route.route.Rules {
			p.paths = append(p.paths, make([]matchPaths, len(rule.Matches)))
			for i, m := range rule.Matches {
				p.paths[r][i] = pathsOf(m.Sort, len(p.checks[r][i]) > 0)
			}
		}
	})
	return p.paths[it.rule][it.match]
}

func pathsOf(sort record.SortKey, protected bool) (out matchPaths) {
	switch {
	case sort.PathKind == pathRegex:
		if protected {
			out.spellings = pathspelling.OfRegex(sort.Path)
		}
		out.disguises = pathspelling.Disguises(sort.Path)
	case protected:
		out.spellings = pathspelling.OfPath(sort.Path, sort.PathKind == pathPrefix)
	}
	return out
}

// folded returns the key of a match in the form of pathspelling.Fold. It ends with a slash if it is a whole segment.
func (it *item) folded() string {
	if it.sort.PathKind == pathRegex {
		return pathspelling.Fold(it.key)
	}
	return pathspelling.Fold(it.key + "/")
}

// overlap reports whether one of two folded keys is a prefix of the other.
func overlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// conditions returns the conditions of a match as it is served.
func (it *item) conditions() *routev3.RouteMatch { return new(compiled.Read(it.bytes)).Conditions() }
