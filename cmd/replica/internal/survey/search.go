package survey

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

const maxSearchHits = 300

// matchQuality says how well an object matches a search. Lower is better.
type matchQuality int

const (
	matchExact matchQuality = iota
	matchWildcard
	matchPartial
	matchObjectName
	matchAnyHost
	matchNone
)

var matchQualityNames = [...]string{"Exact", "Wildcard", "Partial", "Name", "AnyHost"}

type searchHit struct {
	key      record.Key
	hostname string
	match    matchQuality
	sortRank int // 0 if the object has a known finding, otherwise 1
}

func compareHits(a, b searchHit) int {
	return cmp.Or(cmp.Compare(a.match, b.match), a.sortRank-b.sortRank, cmp.Compare(a.hostname, b.hostname),
		a.key.Compare(b.key))
}

// routesWithFindings returns the set of routes that the given findings name in their Graph field.
func routesWithFindings(findings []*finding) map[record.Key]bool {
	out := map[record.Key]bool{}
	for _, t := range findings {
		if t.Graph != nil && t.Graph.Kind != "Gateway" {
			out[keyOf(*t.Graph)] = true
		}
	}
	return out
}

// newSearchMatcher returns a function that rates how well an object's name or one of its hostnames matches the search
// text.
func newSearchMatcher(text string) func(k record.Key, hostname string) matchQuality {
	contains := func(s string) bool { return strings.Contains(s, text) }
	if strings.Contains(text, "*") {
		quoted := regexp.QuoteMeta(strings.ToValidUTF8(text, "?"))
		contains = regexp.MustCompile("^" + strings.ReplaceAll(quoted, `\*`, ".*") + "$").MatchString
	}
	whole := strings.Contains(text, ".") || text == "localhost"
	return func(k record.Key, hostname string) matchQuality {
		switch {
		case hostname == text:
			return matchExact
		case hostname != "" && explain.MatchesDomain(hostname, text):
			return matchWildcard
		case hostname != "" && contains(hostname):
			return matchPartial
		case contains(refOf(k).Name):
			return matchObjectName
		case hostname == "" && whole && k.Kind == record.KindRoute:
			return matchAnyHost
		}
		return matchNone
	}
}

// bestSearchHits returns the objects that match a text best.
func bestSearchHits(state *assemble.State, text string, findings []*finding) topN[searchHit] {
	matches, hasFinding := newSearchMatcher(text), routesWithFindings(findings)
	found := topN[searchHit]{n: maxSearchHits, compare: compareHits}
	// best is the best hit for the current object. The loop below yields all hostnames of one object in a row.
	best := searchHit{match: matchNone}
	flush := func(next record.Key) {
		if best.match != matchNone {
			if !hasFinding[best.key] {
				best.sortRank = 1
			}
			found.add(best)
		}
		best = searchHit{key: next, match: matchNone}
	}
	for k, hostname := range state.Hostnames() {
		if k != best.key {
			flush(k)
		}
		if m := matches(k, hostname); m < best.match {
			best.hostname, best.match = hostname, m
		}
	}
	flush(record.Key{})
	return found
}

// Search returns the routes and Gateways, in all member clusters, whose hostname or name matches the query.
func (s *Survey) Search(ctx context.Context, q api.SearchQuery) (api.SearchResult, error) {
	findings, version := s.currentFindings()
	// Read the state after the findings. Otherwise, hits from an older state could be cached under the newer version.
	state := s.State()
	found := s.searchHits.get(version, q.Text, func() topN[searchHit] { return bestSearchHits(state, q.Text, findings) })
	out := api.SearchResult{Hits: []api.Hit{}, More: found.omittedCount}
	for _, h := range found.values {
		next := api.Hit{Ref: refOf(h.key), Hostname: h.hostname, Match: matchQualityNames[h.match]}
		if route, ok := state.RouteStatus(h.key); ok {
			for _, g := range gatewaysOf(h.key, route) {
				next.Gateways = append(next.Gateways, namespacedName(g))
			}
			next.Finding = s.routeFinding(h.key)
		}
		out.Hits = append(out.Hits, next)
	}
	return out, ctx.Err()
}
