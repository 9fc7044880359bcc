package record

import "strings"

// A Mark says how up to date a cached copy of a member cluster's objects is. It covers the objects of one list and
// watch. Two copies can be compared by their marks, without a request to the API server. Revisions are
// resourceVersions, which Kubernetes orders within one resource. The zero Mark means that the objects could not be
// listed yet.
type Mark struct {
	// Revision is the resourceVersion up to which the copy has every change.
	Revision uint64 `json:"r,omitempty" cbor:"r,omitempty"`
	// Ahead is the resourceVersion of the newest change in the copy, if the copy lacks some earlier changes. Otherwise
	// it is 0.
	Ahead uint64 `json:"a,omitempty" cbor:"a,omitempty"`
	// Sum is a hash of the objects' names and versions, or 0 if it is unknown. The watch of a kind without changes
	// stays at the revision of its list, so equal copies usually have different revisions.
	Sum uint64 `json:"s,omitempty" cbor:"s,omitempty"`
}

// Reaches reports whether m's revision shows that its copy has every change in other's copy. Once true, this stays true
// as m's copy advances.
func (m Mark) Reaches(other Mark) bool { return m.Revision >= max(other.Revision, other.Ahead) }

// Covers reports whether m's copy is currently at least as new as other's copy.
func (m Mark) Covers(other Mark) bool { return m.Reaches(other) || m.Sum != 0 && m.Sum == other.Sum }

// Marks maps each Place to its Mark. The map must not be modified after it has been shared.
type Marks map[Place]Mark

// Place is a kind, such as "Service", or a kind in one namespace, such as "Service/shop".
type Place string

// PlaceOf returns the Place for a kind in a namespace. An empty namespace means the whole cluster.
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
