// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/spelling"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ReadMatch returns the facts about the Envoy route of a match.
func ReadMatch(m record.Match) compiled.Match { return compiled.Read(m.Bytes) }

// routeFacts sums up the matches of a route.
type routeFacts struct {
	headers        []string // the request headers that the route sets, removes or checks, if they have other spellings
	identities     []string // the identity headers that its checks set, if it calls an authorization server
	largeResponses int      // the number of direct responses that exceed envoy.UsualResponseSize
	rewrites       bool
}

// readMatches sets the routeFacts. It decodes only the matches that use headers or may have checks.
func (s *served) readMatches() {
	checked := s.asksServer ||
		slices.ContainsFunc(s.route.Policies, func(a record.Attached) bool { return a.Guard != nil })
	for i, rule := range s.route.Rules {
		for _, match := range rule.Matches {
			m := ReadMatch(match)
			s.rewrites = s.rewrites || m.Rewrites
			if m.ResponseSize > envoy.UsualResponseSize {
				s.largeResponses++
			}
			if match.Sort.Headers == 0 && !checked && !m.ChangesHeaders && !m.Weighted {
				continue
			}
			checks := routeHeaderChecks(s.route, i, m.Route())
			s.headers = appendUsedHeaders(appendNamedHeaders(s.headers, m.Route()), checks...)
			if s.asksServer {
				s.identities = appendIdentityHeaders(s.identities, checks...)
			}
		}
	}
	s.headers = spelling.Ambiguous(s.headers)
}

// placeRewriting keeps the Gateway's set of the routes that rewrite paths. A global policy checks the path that the
// client sends, and a rewrite may turn an allowed path into a denied one, so the policy's status counts these routes.
// s or a is nil if the Gateway does not serve the route.
func (g *gateway) placeRewriting(k record.Key, s *served, a *attachment) {
	delete(g.rewriting, k)
	if s != nil && s.rewrites && a != nil && len(a.bindings) > 0 && a.bindings[0].listener.http() {
		g.rewriting[k] = struct{}{}
	}
}
