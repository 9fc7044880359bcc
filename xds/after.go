package xds

import (
	"slices"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// awaitsListener reports whether a change to the endpoints of an L4 route must wait until the client has the listener
// that restricts access to those endpoints (see resource.After). Otherwise the new endpoints would briefly be open to
// everybody.
func (s *stream) awaitsListener(t resource.Type, it *item) bool {
	if it.after == nil || !s.types[t].present.has(it.id) {
		return false
	}
	newest := s.table(resource.Listener).lookup(it.after.Listener)
	if newest == nil || !newest.exists() {
		return false
	}
	held := s.types[resource.Listener].held[newest.id]
	return held != nil && held.version != newest.version && (held.opaque || held.index < it.after.Index)
}

// awaitsExtension reports whether a resource must wait until the client has accepted the newest version of the
// Extension named by it.after.Extension. If the client has not requested that Extension yet, the client is still
// starting, and the resource does not wait.
func (s *stream) awaitsExtension(it *item) bool {
	if it.after == nil || it.after.Extension == "" {
		return false
	}
	sub, first := &s.types[resource.Extension], s.table(resource.Extension).lookup(it.after.Extension)
	if first == nil || !first.exists() {
		return true
	}
	carries := func(r *response) bool { return len(r.items) > 0 && r.items[0].id == first.id }
	return sub.due.has(first.id) || sub.forced.has(first.id) || sub.rejected[first.id] != nil ||
		slices.ContainsFunc(sub.inflight, carries)
}
