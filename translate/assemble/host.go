package assemble

import (
	"crypto/sha256"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/pathspelling"
	"github.com/fleetgate/fleetgate/translate/record"
)

// host is one virtual host. It keeps its bytes, and their hash, until one of its routes changes.
type host struct {
	domain  string
	piece   int
	status  uint32           // answered while it has no route; 0 = the host exists only for its routes
	detour  [][]byte         // its routes if status is statusToDirectory
	items   []*item          // in order of precedence
	byKey   []*item          // the same in the order of compareKeys, nil = a list is enough
	guard   *listenerFilters // nil = no filters run before its routes
	filters []byte           // marshalled fields of the VirtualHost that override the configuration's filters
	bytes   []byte
	hash    [sha256.Size]byte
	added   []*item
	removed map[*served]bool
	dirty   bool
	// wouldRefuse holds the matches that need a refusal, while the level is below format.ProtectedPaths.
	wouldRefuse matchSet
}

// drop removes a route at the next flush.
func (h *host) drop(s *served) {
	if h.removed == nil {
		h.removed = map[*served]bool{}
	}
	h.removed[s] = true
}

// flush merges the routes that were added and removed, and rebuilds the bytes. It reports whether the host must be
// deleted, and returns the routes whose statuses change.
func (h *host) flush(g *gateway) (gone bool, passed []record.Key) {
	claims := h.claims()
	h.added = h.without(h.added)
	h.items = merge(h.without(h.items), slices.Clone(h.added), compare)
	h.updateIndex()
	passed = h.settleBudgets(g, claims)
	passed = append(passed, h.findWinners(claims)...)
	h.added, h.removed, h.wouldRefuse, h.dirty = nil, nil, nil, false
	if len(h.items) == 0 && h.status == 0 {
		return true, passed
	}
	h.bytes = append(append(h.marshal(g), h.unlogged()...), h.oneForm()...)
	h.bytes = append(h.bytes, h.spellingRemoval()...)
	if len(h.items) > 0 && g.applies(format.UnsentRetries) {
		h.bytes = append(h.bytes, envoy.HoldBodies...)
	}
	h.hash = sha256.Sum256(h.bytes)
	return false, passed
}

// without deletes the items of removed routes from a list.
func (h *host) without(items []*item) []*item {
	if len(h.removed) == 0 {
		return items
	}
	return slices.DeleteFunc(items, func(i *item) bool { return h.removed[i.route] })
}

// updateIndex updates byKey, if the host is large enough to need it.
func (h *host) updateIndex() {
	switch {
	case len(h.items) <= listBelow:
		h.byKey = nil
	case h.byKey == nil:
		h.byKey = slices.SortedFunc(slices.Values(h.items), compareKeys)
	default:
		h.byKey = merge(h.without(h.byKey), h.added, compareKeys)
	}
}

// marshal returns the bytes of the virtual host: a fixed status, a tree or a list. If listener filters apply, every
// request must match some route, because Envoy runs the filters only then.
func (h *host) marshal(g *gateway) []byte {
	domains := []string{h.domain}
	switch {
	case h.detour != nil:
		return append(envoy.VirtualHostBytes(h.domain, domains, h.detour), h.filters...)
	case h.guard != nil && h.guard.closed:
		return append(envoy.VirtualHostBytes(h.domain, domains, h.statusRoute(500)), h.filters...)
	case len(h.items) == 0:
		return append(envoy.VirtualHostBytes(h.domain, domains, h.statusRoute(h.status)), h.filters...)
	}
	items := h.withinBudgets(h.items)
	r := newRefuser(items, h.guard)
	if r == nil || g.applies(format.ProtectedPaths) {
		return h.marshalMatches(items, r)
	}
	r.appendRoutes(nil, items, "")
	h.wouldRefuse = r.refusing
	return h.marshalMatches(items, nil)
}

// marshalMatches returns the bytes of a virtual host with matches, as a tree or a list. r may be nil.
func (h *host) marshalMatches(items []*item, r *refuser) []byte {
	domains := []string{h.domain}
	var last [][]byte
	if h.guard != nil {
		last = h.statusRoute(404)
	}
	if h.byKey != nil {
		if leaves, otherwise, ok := treeOf(h.withinBudgets(h.byKey), r, last...); ok {
			if r != nil {
				leaves = append(leaves, envoy.Leaf{Expr: pathspelling.UnboundedExpr, Routes: r.first()})
			}
			return append(envoy.VirtualHostTreeBytes(h.domain, domains, leaves, otherwise), h.filters...)
		}
	}
	routes := r.appendRoutes(slices.Grow(r.first(), len(items)+len(last)), items, "")
	return append(envoy.VirtualHostBytes(h.domain, domains, append(routes, last...)), h.filters...)
}

// statusRoute returns a list of the one route that answers all requests for the host with a status.
func (h *host) statusRoute(status uint32) [][]byte {
	return [][]byte{h.guard.withHeaders(statusRoutes[status])}
}

// merge inserts added items into a list that is ordered by compare.
func merge[T any](ordered, added []T, compare func(a, b T) int) []T {
	slices.SortFunc(added, compare)
	if len(ordered) == 0 {
		return added
	}
	if len(added)*16 < len(ordered) { // for few changes among many items, searching is cheaper than a full pass
		for _, it := range added {
			at, _ := slices.BinarySearchFunc(ordered, it, compare)
			ordered = slices.Insert(ordered, at, it)
		}
		return ordered
	}
	out := make([]T, 0, len(ordered)+len(added))
	for len(ordered) > 0 && len(added) > 0 {
		if compare(ordered[0], added[0]) <= 0 {
			out, ordered = append(out, ordered[0]), ordered[1:]
		} else {
			out, added = append(out, added[0]), added[1:]
		}
	}
	return append(append(out, ordered...), added...)
}

// statusRoutes are the routes that answer with a fixed status, by that status.
var statusRoutes = map[uint32][]byte{404: statusRoute("fleetgate/no-route", 404),
	421: statusRoute("fleetgate/other-listener", 421), 500: statusRoute("fleetgate/filter-cannot-run", 500)}

func statusRoute(name string, status uint32) []byte {
	b, err := envoy.StatusRoute(name, status)
	if err != nil {
		panic(err) // a constant of this package is wrong
	}
	return b
}
