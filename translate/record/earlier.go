package record

import "strings"

// KindEarlier appears only in puts, and never in stored records. Such a put updates an earlier version of a route,
// Gateway or ListenerSet that is being served instead of the newest version. The update is needed when an object that
// the earlier version refers to has changed.
const KindEarlier Kind = "earlier"

// Earlier returns the key for a put that replaces the version of record k with the given hash.
func (k Key) Earlier(hash string) Key {
	if k.Kind == KindGateway || k.Kind == KindListenerSet {
		k.Name = string(k.Kind) + "/" + k.Name // A route's name already begins with the kind of its object.
	}
	k.Kind, k.Name = KindEarlier, hash+"/"+k.Name
	return k
}

// Replaces is the inverse of Earlier. It returns the key and the hash of the version that a put with key k replaces.
func (k Key) Replaces() (route Key, hash string) {
	hash, k.Name, _ = strings.Cut(k.Name, "/")
	k.Kind = KindRoute
	if kind, name, _ := strings.Cut(k.Name, "/"); Kind(kind) == KindGateway || Kind(kind) == KindListenerSet {
		k.Kind, k.Name = Kind(kind), name
	}
	return k, hash
}
