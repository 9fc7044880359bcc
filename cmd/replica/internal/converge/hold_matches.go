// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file chooses between a held version and an edit when both have problems.

// checkWorthHolding is the problemCheck of a hold. A sync may remove a backend before its edit is judged, so the check
// accepts the problems that would not end a hold, provided that the hold saves some requests.
func (h *holder) checkWorthHolding(key record.Key, earlier, edit *store.Content) error {
	err := h.checkNoNewProblems(key, earlier, edit)
	if err == nil || h.failsAlone(key, earlier, edit) {
		return err
	}
	edited := h.matchesOf(key, edit)
	if slices.ContainsFunc(h.matchesOf(key, earlier), func(m routeMatch) bool { return !m.fails && !m.worksIn(edited) }) {
		return nil
	}
	return err
}

// failsAlone reports whether a held version has a problem that ends its hold. A missing or empty backend counts only
// if clients would gain from the edit. Any other problem that the edit lacks counts, such as a withdrawn grant.
func (h *holder) failsAlone(key record.Key, held, edit *store.Content) bool {
	if len(h.addedProblems(key, held, edit)) == 0 {
		return false
	}
	var route record.Route
	if record.Unmarshal(held.Payload, &route) != nil {
		return true
	}
	route.Problems = slices.DeleteFunc(route.Problems, func(p record.Problem) bool {
		return p.Reason == string(gatewayv1.RouteReasonBackendNotFound)
	})
	otherRefs := slices.DeleteFunc(slices.Clone(held.Refs), func(k record.Key) bool {
		return k.Kind == record.KindBackend || k.Kind == record.KindEndpoints
	})
	kept, edited, mistakes := h.matchesOf(key, held), h.matchesOf(key, edit), h.Pipeline.Preview(key, *edit)
	if !isSubset(h.previewRoute(key, route, otherRefs), mistakes) ||
		slices.ContainsFunc(kept, func(m routeMatch) bool { return m.fails && m.worksIn(edited) }) {
		return true
	}
	// A hold that serves nothing gives way to an edit that serves something. But if only pods are missing, for matches
	// that the edit fails too, they may just be restarting.
	servesSome := func(m routeMatch) bool { return !m.fails || m.hasWorkingBackend }
	isDropped := func(m routeMatch) bool { return len(m.coveredBy(edited)) == 0 }
	return !slices.ContainsFunc(kept, servesSome) && slices.ContainsFunc(edited, servesSome) &&
		(!isSubset(h.Pipeline.Preview(key, *held), mistakes) || slices.ContainsFunc(kept, isDropped))
}

func (h *holder) previewRoute(key record.Key, route record.Route, refs []record.Key) []string {
	payload, _ := record.Marshal(route) // Preview reports a payload that cannot be read.
	return h.Pipeline.Preview(key, record.NewContent(payload, refs))
}

// isDetached reports whether each parent of a route is missing, or refuses the route.
func (h *holder) isDetached(key record.Key, route record.Route) bool {
	return route.Scope == "" && !slices.ContainsFunc(route.Parents, func(p record.Parent) bool {
		bare := record.Route{Object: route.Object, Hostnames: route.Hostnames, Parents: []record.Parent{p}}
		return len(h.previewRoute(key, bare, nil)) == 0
	})
}

// A routeMatch is one match of a route. Without a path, it stands for the connections of a route that has no matches.
type routeMatch struct {
	record.SortKey
	envoy *routev3.Route
	fails bool // Its rule is invalid, a backend is missing or lacks pods, or the route is detached.
	// hasWorkingBackend means that the route is attached, and one of the match's backends has pods.
	hasWorkingBackend bool
}

func (h *holder) matchesOf(key record.Key, c *store.Content) (out []routeMatch) {
	var route record.Route
	if record.Unmarshal(c.Payload, &route) != nil {
		return nil
	}
	state := h.Pipeline.Assembled()
	empty, detached := problems.EmptyBackends(state, *c), h.isDetached(key, route)
	fails := func(backend record.Key) bool {
		served, _ := state.InEffect("", backend)
		b, ok := served.Value.(*record.Backend)
		return !ok || b.Missing || slices.Contains(empty, backend)
	}
	works := func(backend record.Key) bool { return !detached && !fails(backend) }
	shareFails := func(s record.Share) bool { return s.Backend == nil || fails(*s.Backend) }
	mistakes := record.WithoutNotices(route.Problems)
	for i, rule := range route.Rules {
		invalid := detached || slices.ContainsFunc(mistakes, func(p record.Problem) bool { return p.Rule == i })
		if len(rule.Stream) > 0 {
			out = append(out, routeMatch{fails: invalid || slices.ContainsFunc(rule.Stream, shareFails)})
		}
		for _, m := range rule.Matches {
			envoy := &routev3.Route{}
			err := proto.Unmarshal(m.Bytes, envoy)
			out = append(out, routeMatch{m.Sort, envoy, invalid || err != nil || slices.ContainsFunc(m.Backends, fails),
				slices.ContainsFunc(m.Backends, works)})
		}
	}
	return out
}

// worksIn reports whether another version serves the requests of m: its narrowest match that takes them all works.
func (m routeMatch) worksIn(version []routeMatch) bool {
	covering := m.coveredBy(version)
	if len(covering) == 0 {
		return false
	}
	first := slices.MaxFunc(covering, func(a, b routeMatch) int {
		return cmp.Or(cmp.Compare(a.pathRank(), b.pathRank()),
			cmp.Compare(len(a.envoy.GetMatch().GetHeaders()), len(b.envoy.GetMatch().GetHeaders())),
			cmp.Compare(a.Queries, b.Queries))
	})
	return !first.fails && first.envoy.GetDirectResponse().GetStatus() != http.StatusInternalServerError
}

// coveredBy returns the matches of another version that take all requests of m.
func (m routeMatch) coveredBy(version []routeMatch) []routeMatch {
	return slices.DeleteFunc(slices.Clone(version), func(other routeMatch) bool { return !other.covers(m) })
}

// pathRank orders the paths that cover one match. A longer prefix ranks higher, and the match's own path highest.
func (m routeMatch) pathRank() int {
	if m.is(hostnames.Prefix) {
		return m.PathLength
	}
	return m.PathLength + 1
}

func (m routeMatch) is(kind hostnames.PathKind) bool { return hostnames.PathKind(m.PathKind) == kind }

// covers reports whether m takes every request of another match.
func (m routeMatch) covers(other routeMatch) bool {
	samePath := m.PathKind == other.PathKind && m.Path == other.Path
	below := m.Path == "/" || !other.is(hostnames.Regex) && strings.HasPrefix(other.Path+"/", m.Path+"/")
	wide, narrow := m.envoy.GetMatch(), other.envoy.GetMatch()
	return (samePath || m.is(hostnames.Prefix) && below) && containsAll(narrow.GetHeaders(), wide.GetHeaders()) &&
		containsAll(narrow.GetQueryParameters(), wide.GetQueryParameters())
}

func containsAll[M proto.Message](whole, part []M) bool {
	return !slices.ContainsFunc(part, func(a M) bool {
		return !slices.ContainsFunc(whole, func(b M) bool { return proto.Equal(a, b) })
	})
}
