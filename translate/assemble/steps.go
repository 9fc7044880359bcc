// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"cmp"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/fastpath"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/restrict"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A step adapts an Envoy route to the place where it is served. The function applies must not decode the route. The
// function change reports whether it changed the route. An unchanged route keeps sharing the bytes of its record.
type step struct {
	applies func(draft) bool
	change  func(draft, *routev3.Route) (bool, error)
}

// steps lists all changes of a match, in the order in which they are made.
var steps = []step{
	{draft.removesBehindChecks, draft.postponeRemovals},
	{draft.getsGRPCWeb, draft.matchGRPCWeb},
	{draft.inheritsSettings, draft.inheritSettings},
	responseHeadersStep,
	{draft.hasDefaultSplit, draft.splitByKey},
	{draft.mayHashCredentials, draft.splitBlindly}, // It overrides the split of the Gateway, and that of the rule.
	{draft.redirectsBeforeLogin, draft.redirectFirst},
	{draft.mayHaveFastPath, draft.hoistFastPath}, // It comes last, because it depends on the final first slot.
}

// draft is a match on its way into a virtual host. Steps get it by value, so that it needs no allocation.
type draft struct {
	compiled.Match
	gateway  *gateway
	listener *listener
	guard    *listenerFilters   // the listener's, or noFilters
	hiding   []headerplan.Check // see listenerFilters.hiding
	served   *served
	rule     int
	grpc     bool
}

var noFilters = &listenerFilters{}

// run returns the match after some steps. It decodes the route only if a step applies, and marshals it at most once.
// After an error the match answers 500, because a step may be what enforces a policy.
func (d draft) run(steps ...step) compiled.Match {
	changed, err := d.change(steps)
	if err == nil && !changed {
		return d.Match
	}
	var b []byte
	if err == nil {
		b, err = proto.MarshalOptions{Deterministic: true}.Marshal(d.Route())
	}
	if err != nil {
		b = d.Answer500()
	}
	if b == nil { // The bytes are malformed. Envoy rejects them, and the status says so.
		return d.Match
	}
	return compiled.Read(b)
}

func (d *draft) change(steps []step) (changed bool, err error) {
	for _, s := range steps {
		if !s.applies(*d) {
			continue
		}
		route := d.Route()
		if d.Err != nil {
			return false, d.Err
		}
		did, err := s.change(*d, route)
		if err != nil {
			return false, err
		}
		changed = changed || did
	}
	return changed, nil
}

// items returns the matches of a route as this configuration serves them.
func (c *config) items(s *served, at binding) (out []*item) {
	d := draft{gateway: c.gateway, listener: at.listener, guard: cmp.Or(at.listener.guard, noFilters), served: s,
		hiding: at.listener.guard.hiding(s.key.Namespace)}
	for r := range s.route.Rules {
		for i := range s.route.Rules[r].Matches {
			match := &s.route.Rules[r].Matches[i]
			d.rule, d.grpc = r, match.Sort.GRPC
			if !d.load(match, c.variant, at.claims || s.live.claims) {
				continue
			}
			mayRestrict := d.HasChecks || d.ResponseSize > 0
			m := d.run(steps...)
			it := &item{route: s, original: at.original, rule: r, match: i, sort: &match.Sort,
				key: keyOf(match.Sort.PathKind, match.Sort.Path), bytes: m.Bytes, claim: m.Claim(),
				mayRestrict: mayRestrict, forwards: m.ResponseSize == 0 && !m.Redirects}
			if match.Sort.Method {
				it.methods = m.Methods()
			}
			out = append(out, it)
		}
	}
	return out
}

// load reads the form of a match with which the steps begin, and reports whether the match is served at all. With
// onlyClaims, a match is served only if it restricts access, and then reserves its requests by answering 500.
func (d *draft) load(m *record.Match, variant string, onlyClaims bool) bool {
	b, varies := m.Variants[variant]
	if !varies {
		b = m.Bytes
	}
	d.Match = compiled.Read(b)
	switch {
	case exposure(d.hiding, m.Sort, &d.Match) != "", onlyClaims && !restrict.Restricts(m):
		return false
	case onlyClaims:
		d.Match = compiled.Read(restrict.FailClosed(m).Bytes)
	case d.served.live.degraded || d.gateway.addressing.closesRule(d.served.route, d.rule):
		d.Match = compiled.Read(d.Answer500())
		return d.Bytes != nil
	}
	return true
}

func (d draft) mayHaveFastPath() bool {
	runsScript := func(s record.Setting) bool {
		return slices.Contains(fastpath.Fields, strings.TrimPrefix(s.Field, "report."))
	}
	return d.HasChecks && d.gateway.applies(format.SafeRetries) && !d.guard.mayChangeRoute() &&
		slices.ContainsFunc(d.served.route.Policies, func(a record.Attached) bool {
			return slices.ContainsFunc(a.Settings, runsScript)
		})
}

func (draft) hoistFastPath(r *routev3.Route) (bool, error) { return fastpath.Hoist(r) }
