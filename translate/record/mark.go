package record

import "strings"

// A Mark says how far a copy of some objects of a member cluster has come: of those that one list and one watch cover.
// Two copies can be compared by their marks, without a request to the API server. Revisions are resourceVersions, which
// Kubernetes orders within one resource. The zero Mark is that of objects which could not be listed yet.
type Mark struct {
	// Revision is that up to which the copy has every change.
	Revision uint64 `json:"r,omitempty" cbor:"r,omitempty"`
	// Ahead is that of the newest change in the copy, if it lacks earlier ones, and otherwise 0.
	Ahead uint64 `json:"a,omitempty" cbor:"a,omitempty"`
	// Sum is a hash of the names and versions of the objects, 0 = unknown. The watch of a quiet kind stays at the
	// revision of its list, so equal copies usually have different revisions.
	Sum uint64 `json:"s,omitempty" cbor:"s,omitempty"`
}

// Reaches reports whether a copy has every change of another one, and so will have from now on.
func (m Mark) Reaches(other Mark) bool { return m.Revision >= max(other.Revision, other.Ahead) }

// Covers reports whether a copy is at present as new as another one.
func (m Mark) Covers(other Mark) bool { return m.Reaches(other) || m.Sum != 0 && m.Sum == other.Sum }

// Marks holds marks by their Place. A map that was passed on is never changed.
type Marks map[Place]Mark

// Place is a kind, such as "Service", or a kind in one namespace, such as "Service/shop".
type Place string

// PlaceOf returns the place of a kind in a namespace, "" = in the whole cluster.
func PlaceOf(kind, namespace string) Place {
	if namespace == "" {
		return Place(kind)
	}
	return Place(kind + "/" + namespace)
}

// Split returns the arguments of PlaceOf.
func (p Place) Split() (kind, namespace string) {
	kind, namespace, _ = strings.Cut(string(p), "/")
	return kind, namespace
}
