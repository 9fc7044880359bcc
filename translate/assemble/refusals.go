// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/pathspelling"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy matches one spelling of a path, and backends accept many. So "/Admin" would skip the authentication of the
// match "/admin", and reach the same page through the match "/". To prevent that, a route that answers 400 precedes the
// first weaker match that other spellings of a protected path can reach. The protected match comes earlier, and still
// gets its own spelling. A virtual host in which no match is weaker than another gets no such route.

// freeCost is the total cost of refusals in a list of routes above which long paths are refused. Each refusal may scan
// the whole path, and refusals count against no namespace's budget.
const freeCost = 64

// pathRefusal has the conditions of a route that answers 400.
type pathRefusal struct {
	match *routev3.RouteMatch
	cost  int // 1 for the scan, and the pathspelling.Spellings.Choices
}

// refuser adds the refusals to the lists of routes of one virtual host.
type refuser struct {
	guard     *listenerFilters
	protected []protectedMatch // sorted by their folded keys
	refusing  matchSet         // the matches that have needed a refusal
	examined  int              // the number of protected matches, summed over all lists
}

// matchSet identifies matches by their sort keys, which the copies of an item share.
type matchSet map[*record.SortKey]bool

type protectedMatch struct {
	*item
	fold string
}

// newRefuser returns nil if none of the matches is weaker than another.
func newRefuser(items []*item, guard *listenerFilters) *refuser {
	if len(items) < 2 || !slices.ContainsFunc(items, func(it *item) bool { return it.mayRestrict }) {
		return nil
	}
	all := map[string]struct{}{}
	for _, it := range items {
		for _, check := range it.checks() {
			all[check] = struct{}{}
		}
	}
	if !slices.ContainsFunc(items, func(it *item) bool { return it.forwards && len(it.checks()) < len(all) }) {
		return nil
	}
	r := &refuser{guard: guard, refusing: matchSet{}}
	for _, it := range items {
		// A match for a random share of the requests is followed by one for the rest, with the same conditions.
		if len(it.checks()) > 0 && !it.claim.Part {
			r.protected = append(r.protected, protectedMatch{it, it.folded()})
		}
	}
	slices.SortFunc(r.protected, func(a, b protectedMatch) int { return strings.Compare(a.fold, b.fold) })
	return r
}

// first returns the routes that precede all others of the virtual host. r may be nil.
func (r *refuser) first() [][]byte {
	if r == nil {
		return nil
	}
	return [][]byte{r.guard.withHeaders(pathspelling.RefuseUnbounded)}
}

// protectedNear returns, in order of precedence, the protected matches with a spelling that may begin with key.
func (r *refuser) protectedNear(key string) (out []protectedMatch) {
	fold := pathspelling.Fold(key)
	for n := range len(fold) + 1 {
		at, _ := slices.BinarySearchFunc(r.protected, fold[:n],
			func(p protectedMatch, fold string) int { return strings.Compare(p.fold, fold) })
		for _, p := range r.protected[at:] {
			if p.fold != fold[:n] && (n < len(fold) || !strings.HasPrefix(p.fold, fold)) {
				break
			}
			out = append(out, p)
		}
	}
	r.examined += len(out)
	slices.SortFunc(out, func(a, b protectedMatch) int { return compare(a.item, b.item) })
	return out
}

// appendRoutes appends the Envoy routes for an ordered list of matches, which gets only paths that begin with key. r
// may be nil.
func (r *refuser) appendRoutes(routes [][]byte, list []*item, key string) [][]byte {
	var passed, ahead []protectedMatch
	if r != nil {
		ahead = r.protectedNear(key)
	}
	spent := 0
	for _, it := range list {
		for ; len(ahead) > 0 && compare(ahead[0].item, it) <= 0; ahead = ahead[1:] {
			// Below its own prefix, a protected match already gets all spellings.
			if p := ahead[0]; p.sort.PathKind != pathPrefix || !strings.HasPrefix(key, p.key+"/") {
				passed = append(passed, p)
			}
		}
		if len(passed)+len(ahead) > 0 && it.forwards && it.sort.PathKind != pathExact {
			var refusals []pathRefusal
			refusals, passed = r.refusalsBefore(it, passed, ahead)
			for _, each := range refusals {
				if spent <= freeCost && spent+each.cost > freeCost {
					routes = append(routes, r.guard.withHeaders(pathspelling.RefuseLong))
				}
				spent += each.cost
				routes = append(routes, r.guard.withHeaders(pathspelling.Refusal(each.match)))
			}
		}
		routes = append(routes, it.bytes)
	}
	return routes
}

// refusalsBefore returns the refusals that must precede a prefix or a regular expression, given the protected matches
// before and after it. It also returns the earlier matches whose spellings are not yet refused.
func (r *refuser) refusalsBefore(it *item, passed, ahead []protectedMatch) (out []pathRefusal, rest []protectedMatch) {
	fold, isRegex := it.folded(), it.sort.PathKind == pathRegex
	exposes := func(p protectedMatch) bool {
		// A prefix keeps a spelling that it names itself, as "/Admin" does beside "/admin".
		reaches := isRegex || len(fold) < len(p.fold) || p.sort.PathKind != pathPrefix
		return reaches && overlap(fold, p.fold) && it.isWeakerThan(p.item)
	}
	var exposed []*item
	rest = slices.DeleteFunc(passed, func(p protectedMatch) bool {
		if !exposes(p) {
			return false
		}
		exposed, r.refusing[p.sort] = append(exposed, p.item), true
		return true
	})
	out = spellingsOf(exposed)
	if isRegex && slices.ContainsFunc(ahead, exposes) && it.paths().disguises != nil {
		m := it.conditions()
		m.Headers, m.RuntimeFraction = slices.Concat(it.paths().disguises, m.Headers), nil
		out, r.refusing[it.sort] = append(out, pathRefusal{m, 1}), true
	}
	return out, rest
}

// spellingsOf returns the refusals for all spellings of some protected matches. It joins the expressions of the
// matches whose other conditions are equal.
func spellingsOf(protected []*item) (out []pathRefusal) {
	type group struct {
		others  *routev3.RouteMatch
		exprs   []string
		choices int
	}
	var groups []*group
	byConditions := map[string]*group{}
	for _, p := range protected {
		others, s := p.conditions(), p.paths().spellings
		others.PathSpecifier = nil
		if s.Header != nil {
			others.Headers = append(others.Headers, s.Header)
		}
		id, _ := proto.MarshalOptions{Deterministic: true}.Marshal(others) // This cannot fail for a decoded message.
		g := byConditions[string(id)]
		if g == nil || s.Choices > 0 {
			g = &group{others: others, choices: s.Choices}
			groups = append(groups, g)
		}
		if s.Choices == 0 {
			byConditions[string(id)] = g
		}
		g.exprs = pathspelling.AppendAlternative(g.exprs, s.Expr)
	}
	for _, g := range groups {
		for _, expr := range g.exprs {
			m := proto.CloneOf(g.others)
			m.PathSpecifier = envoy.RegexPath(expr).PathSpecifier
			out = append(out, pathRefusal{m, 1 + g.choices})
		}
	}
	return out
}
