package record

import "strings"

// KindEarlier is not the kind of a stored record. A put of this kind replaces an earlier content of a route, a Gateway
// or a ListenerSet, one that is served in place of the newest, because an object that it refers to has changed.
const KindEarlier Kind = "earlier"

// Earlier returns the key of the put that replaces the content of a record that has a hash.
func (k Key) Earlier(hash string) Key {
	if k.Kind == KindGateway || k.Kind == KindListenerSet {
		k.Name = string(k.Kind) + "/" + k.Name // that of a route begins with the kind of its object
	}
	k.Kind, k.Name = KindEarlier, hash+"/"+k.Name
	return k
}

// Replaces reverses Earlier.
func (k Key) Replaces() (route Key, hash string) {
	hash, k.Name, _ = strings.Cut(k.Name, "/")
	k.Kind = KindRoute
	if kind, name, _ := strings.Cut(k.Name, "/"); Kind(kind) == KindGateway || Kind(kind) == KindListenerSet {
		k.Kind, k.Name = Kind(kind), name
	}
	return k, hash
}
