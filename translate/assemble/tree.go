package assemble

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

const (
	// listBelow is the number of routes up to which a virtual host is a plain list, which Envoy searches from the
	// front. A tree takes Envoy three times as long to load, so it pays only where a list is slow to match: with 10,000
	// routes, matching the last one takes 4 ms in a list and 0.3 ms in a tree.
	listBelow = 64
	// treeGrowth limits the number of routes in a tree, as a multiple of the number of items: each leaf repeats the
	// routes above it.
	treeGrowth = 8
)

// treeOf indexes routes by path prefix, without affecting precedence. A leaf holds, in order, all routes that can match
// a path for which the leaf's key is the longest matching key, so the first match in the leaf is the first match in the
// whole list. otherwise holds the routes for paths that match no key. Each of these lists ends with last. byKey is
// ordered by compareKeys. r may be nil. ok is false if a list is better.
func treeOf(byKey []*item, r *refuser, last ...[]byte) (leaves []envoy.Leaf, otherwise [][]byte, ok bool) {
	var above [][]*item // groups whose keys are prefixes of the current key
	var leaf []*item    // reused for all keys
	routes := make([][]byte, 0, 2*len(byKey))
	leaves = make([]envoy.Leaf, 0, len(byKey))
	for rest := byKey; len(rest) > 0; {
		key, end := rest[0].key, 1
		for end < len(rest) && rest[end].key == key {
			end++
		}
		for len(above) > 0 && !strings.HasPrefix(key, above[len(above)-1][0].key) {
			above = above[:len(above)-1]
		}
		from := len(routes)
		leaf = leafOf(leaf, rest[:end], above, key)
		routes = append(r.appendRoutes(routes, leaf, key), last...)
		if limit := treeGrowth * len(byKey); len(routes) > limit || r != nil && r.examined > limit {
			return nil, nil, false
		}
		if key == "" {
			otherwise = routes[from:]
		} else {
			leaves = append(leaves, envoy.Leaf{Key: key, Routes: routes[from:len(routes):len(routes)]})
		}
		above, rest = append(above, rest[:end]), rest[end:]
	}
	if otherwise == nil {
		otherwise = last
	}
	return leaves, otherwise, len(leaves) > 0 // Envoy rejects an empty tree.
}

// leafOf returns, in order, the routes of a key, and those of its prefixes that can match paths below it. It overwrites
// buffer.
func leafOf(buffer, own []*item, above [][]*item, key string) []*item {
	out := append(buffer[:0], own...)
	for _, group := range above {
		for _, it := range group {
			if it.reaches(key) {
				out = append(out, it)
			}
		}
	}
	if len(out) > len(own) {
		slices.SortFunc(out, compare)
	}
	return out
}

// compareKeys groups items by key, and orders each group by precedence.
func compareKeys(a, b *item) int { return cmp.Or(strings.Compare(a.key, b.key), compare(a, b)) }

// keyOf returns the common prefix of all paths that an item matches: its path, or the literal prefix of its regex.
func keyOf(kind uint8, path string) string {
	if kind != pathRegex {
		return path
	}
	r, err := regexp.Compile(path)
	if err != nil {
		return "" // Envoy's RE2 may accept what Go does not; any path may match then
	}
	prefix, _ := r.LiteralPrefix()
	return prefix
}

// reaches reports whether an item can match paths that begin with key. The item's own key must be a proper prefix of
// key. Keys contain no query.
func (i *item) reaches(key string) bool {
	switch i.sort.PathKind {
	case pathExact:
		return false
	case pathPrefix:
		return i.key == "/" || key[len(i.key)] == '/'
	}
	return true
}
