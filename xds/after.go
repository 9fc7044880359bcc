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
	first := s.table(resource.Extension).lookup(it.after.Extension)
	return first == nil || !first.exists() || s.lacksExtension(first)
}

// lacksExtension reports whether the client has requested an Extension, but has not accepted its newest version.
func (s *stream) lacksExtension(it *item) bool {
	sub := &s.types[resource.Extension]
	carries := func(r *response) bool { return len(r.items) > 0 && r.items[0].id == it.id }
	return sub.due.has(it.id) || sub.forced.has(it.id) || sub.rejected[it.id] != nil ||
		slices.ContainsFunc(sub.inflight, carries)
}
