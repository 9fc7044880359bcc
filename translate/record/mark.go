package record

import "strings"

// A Mark says how up to date a cache of Kubernetes objects is. It covers one list and watch in a member cluster. Two
// caches of the same objects can be compared by their marks, without a request to the API server. Revisions are
// resourceVersions, which Kubernetes orders within one resource type. The zero Mark means that the objects could not be
// listed yet.
type Mark struct {
	// Revision is the resourceVersion up to which the cache has every change.
	Revision uint64 `json:"r,omitempty" cbor:"r,omitempty"`
	// Ahead is the resourceVersion of the newest change in the cache, if the cache lacks some earlier changes.
	// Otherwise it is 0.
	Ahead uint64 `json:"a,omitempty" cbor:"a,omitempty"`
	// Sum is a hash of the cached objects' names and versions, or 0 if it is unknown. It shows that two caches have
	// equal contents even if their revisions differ. Different revisions are common: while a kind has no changes, each
	// watch stays at the revision of its own initial list.
	Sum uint64 `json:"s,omitempty" cbor:"s,omitempty"`
}

// Reaches reports whether the revisions alone prove that m's cache has every change that the other cache has. Once
// true, this stays true as m's cache advances.
func (m Mark) Reaches(other Mark) bool { return m.Revision >= max(other.Revision, other.Ahead) }

// Covers reports whether m's cache is currently at least as new as the other cache, judging by their revisions or by
// equal Sums.
func (m Mark) Covers(other Mark) bool { return m.Reaches(other) || m.Sum != 0 && m.Sum == other.Sum }

// Marks holds a Mark for each list and watch, keyed by the objects that the watch covers. The map must not be modified
// after it has been shared.
type Marks map[Place]Mark

// Place names the objects that one list and watch covers: a kind, such as "Service", or a kind in one namespace, such
// as "Service/shop".
type Place string

// PlaceOf returns the name of the watch for a kind in a namespace, such as "Service/shop". An empty namespace means the
// whole cluster.
func PlaceOf(kind, namespace string) Place {
	if namespace == "" {
		return Place(kind)
	}
	return Place(kind + "/" + namespace)
}

// Split is the inverse of PlaceOf.
func (p Place) Split() (kind, namespace string) {
	kind, namespace, _ = strings.Cut(string(p), "/")
	return kind, namespace
}
