package record

import "strings"

// KindEarlier is a record kind that appears only in write operations (puts), and never in stored records. A route,
// Gateway or ListenerSet may be served in an earlier version instead of its newest one. When an object that the earlier
// version refers to changes, a put of this kind updates that version.
const KindEarlier Kind = "earlier"

// Earlier returns the key to write in order to replace one earlier version of the record with key k. The hash parameter
// identifies that version. The returned key has the kind KindEarlier.
func (k Key) Earlier(hash string) Key {
	if k.Kind == KindGateway || k.Kind == KindListenerSet {
		k.Name = string(k.Kind) + "/" + k.Name // A route's name already begins with the kind of its object.
	}
	k.Kind, k.Name = KindEarlier, hash+"/"+k.Name
	return k
}

// Replaces is the inverse of Earlier. Given a key of kind KindEarlier, it returns the key of the original record, and
// the hash of the version that is replaced.
func (k Key) Replaces() (route Key, hash string) {
	hash, k.Name, _ = strings.Cut(k.Name, "/")
	k.Kind = KindRoute
	if kind, name, _ := strings.Cut(k.Name, "/"); Kind(kind) == KindGateway || Kind(kind) == KindListenerSet {
		k.Kind, k.Name = Kind(kind), name
	}
	return k, hash
}
