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

const maxHits = 300

// match is how well a hostname matches a search; lower is better.
type match int

const (
	exact match = iota
	wildcard
	partial
	byName
	anyHost
	none
)

var matchNames = [...]string{"Exact", "Wildcard", "Partial", "Name", "AnyHost"}

type hit struct {
	key      record.Key
	hostname string
	match    match
	fine     int // 0 = it has a finding, 1 = none is known
}

func compareHits(a, b hit) int {
	return cmp.Or(cmp.Compare(a.match, b.match), a.fine-b.fine, cmp.Compare(a.hostname, b.hostname),
		a.key.Compare(b.key))
}

// troubledRoutes returns the routes that some troubles lead to.
func troubledRoutes(troubles []*trouble) map[record.Key]bool {
	out := map[record.Key]bool{}
	for _, t := range troubles {
		if t.Graph != nil && t.Graph.Kind != "Gateway" {
			out[keyOf(*t.Graph)] = true
		}
	}
	return out
}

// matcher returns the function that matches a text with a hostname of an object.
func matcher(text string) func(k record.Key, hostname string) match {
	contains := func(s string) bool { return strings.Contains(s, text) }
	if strings.Contains(text, "*") {
		quoted := regexp.QuoteMeta(strings.ToValidUTF8(text, "?"))
		contains = regexp.MustCompile("^" + strings.ReplaceAll(quoted, `\*`, ".*") + "$").MatchString
	}
	whole := strings.Contains(text, ".") || text == "localhost"
	return func(k record.Key, hostname string) match {
		switch {
		case hostname == text:
			return exact
		case hostname != "" && explain.MatchesDomain(hostname, text):
			return wildcard
		case hostname != "" && contains(hostname):
			return partial
		case contains(k.Name[strings.IndexByte(k.Name, '/')+1:]):
			return byName
		case hostname == "" && whole && k.Kind == record.KindRoute:
			return anyHost
		}
		return none
	}
}

// bestHits returns the objects that match a text best.
func bestHits(state *assemble.State, text string, troubles []*trouble) first[hit] {
	matches, troubled := matcher(text), troubledRoutes(troubles)
	found := first[hit]{n: maxHits, compare: compareHits}
	best := hit{match: none} // of one object, whose hostnames follow each other
	flush := func(next record.Key) {
		if best.match != none {
			if !troubled[best.key] {
				best.fine = 1
			}
			found.add(best)
		}
		best = hit{key: next, match: none}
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

// Search returns the routes and Gateways of all member clusters that have a hostname, or a name, that matches.
func (s *Survey) Search(ctx context.Context, q api.SearchQuery) (api.SearchResult, error) {
	troubles, version := s.current()
	state := s.State() // It is at least as new as the version.
	found := s.hits.get(version, q.Text, func() first[hit] { return bestHits(state, q.Text, troubles) })
	out := api.SearchResult{Hits: []api.Hit{}, More: found.more}
	for _, h := range found.values {
		next := api.Hit{Ref: refOf(h.key), Hostname: h.hostname, Match: matchNames[h.match]}
		if route, ok := state.RouteStatus(h.key); ok {
			for _, g := range gatewaysOf(h.key, route) {
				next.Gateways = append(next.Gateways, nameOf(g))
			}
			next.Finding = s.routeFinding(h.key)
		}
		out.Hits = append(out.Hits, next)
	}
	return out, ctx.Err()
}
