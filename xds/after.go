package xds

import "github.com/fleetgate/fleetgate/xds/resource"

// awaitsListener reports whether a change of a stream's endpoints must wait until the client has the listener that
// says who may reach them (see resource.After). Otherwise, everybody could for a moment.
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
