package xds

import (
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// The listeners of a large fleet exist in three forms: resource.Listener, whose connection managers have one
// RouteConfiguration each, resource.ScopedListener, whose routes are divided by host, and resource.GrownListener, which
// has the filter chains of both. Envoy drains the connections of a chain that it loses. So a client that has plain
// listeners when its fleet becomes large is given the grown ones, and only a client without listeners the scoped ones.
//
// Grown listeners make Envoy load every route twice, so a client has them only until its turn comes to get the scoped
// ones. That drains its HTTP connections once, as a restart would. It keeps the scoped listeners for as long as the
// fleet has them, and asks the fleet to keep them when it shrinks.
//
// Replicas do not store which client has which form: a client reports the versions of its listeners when it connects,
// which end in resource.ScopedVersion or resource.GrownVersion.

// chooseForm decides which form of the listeners a client is served, from the versions that it reported. The caller
// must hold the fleet's lock.
func (s *stream) chooseForm(reported []nameVersion) {
	if s.fleet.tables[resource.ScopedListener].live == 0 {
		return
	}
	has := func(form func(version string) bool) bool {
		return slices.ContainsFunc(reported, func(nv nameVersion) bool { return form(nv.version) })
	}
	s.scoped = has(isScoped) || len(reported) == 0 && s.fleet.isLarge()
	s.grown = !s.scoped && s.fleet.tables[resource.GrownListener].live > 0 && (has(isGrown) || s.fleet.isLarge())
}

func isScoped(version string) bool { return strings.HasSuffix(version, resource.ScopedVersion) }

func isGrown(version string) bool { return strings.HasSuffix(version, resource.GrownVersion) }

func hasScopes(listener nameVersion) bool {
	return isScoped(listener.version) || isGrown(listener.version)
}

// keepScopes makes the fleet offer scoped routes until the stream ends. The caller must not hold the fleet's lock.
func (s *stream) keepScopes() {
	if s.release == nil && s.srv.cfg.KeepScopes != nil {
		s.release = s.srv.cfg.KeepScopes(s.fleet.name)
	}
}

func (s *stream) releaseScopes() {
	if s.release != nil {
		s.release()
	}
}

// isLarge reports whether all proxies of the fleet should have scoped routes.
func (f *fleet) isLarge() bool {
	return slices.ContainsFunc(f.tables[resource.ScopedListener].items,
		func(it *item) bool { return it.exists() && it.initial })
}

// grow changes the form of a client with plain listeners if its fleet has become large, or if the client has grown
// ones from a replica that was ahead of this one. It changes grown listeners to scoped ones when the client's turn has
// come. Each form has its own ids, so the subscription starts again, as if the client had reconnected.
func (s *stream) grow(now time.Time) {
	sub := &s.types[resource.Listener]
	if s.scoped || s.fleet.tables[resource.GrownListener].live == 0 ||
		!sub.wildcard || len(sub.inflight) > 0 || s.behind() || s.grown && s.awaitsTurn(now) {
		return
	}
	var has []nameVersion
	for _, it := range sub.held {
		has = append(has, nameVersion{it.name, it.version})
	}
	for name := range sub.stray.names {
		has = append(has, nameVersion{name: name})
	}
	if s.grown {
		s.scoped, s.grown = true, false
	} else {
		s.chooseForm(has)
	}
	if s.scoped || s.grown {
		*sub = subscription{since: sub.since}
		sub.start(resource.Listener, s.table(resource.Listener), &request{initial: has}, s.fleet.seq, s.acked)
	}
}

// awaitsTurn reports whether a client must keep its grown listeners for now. The wait begins with the first call. Its
// length depends on the proxy's identity, which spreads the drains of a fleet although no replica knows all proxies.
func (s *stream) awaitsTurn(now time.Time) bool {
	if s.turn.IsZero() {
		least, share := s.srv.cfg.KeepGrown, float64(crc32.ChecksumIEEE([]byte(s.id.Proxy)))/(1<<32)
		s.turn = now.Add(least + time.Duration(2*share*float64(least)))
	}
	if !now.Before(s.turn) {
		return false
	}
	s.wakeAt(s.turn)
	return true
}

// served returns the type of the resources that a client is served for a type that it requests.
func (s *stream) served(t resource.Type) resource.Type {
	switch {
	case t == resource.Listener && s.scoped:
		return resource.ScopedListener
	case t == resource.Listener && s.grown:
		return resource.GrownListener
	}
	return t
}

// table returns the resources that a client is served for a type that it requests.
func (s *stream) table(t resource.Type) *table { return &s.fleet.tables[s.served(t)] }

// formChanged reports whether the client must reconnect to choose a form again, because the fleet no longer has its
// form, or the listeners that it has are now served in another.
func (s *stream) formChanged() bool {
	if s.scoped || s.grown {
		return s.table(resource.Listener).live == 0
	}
	if s.fleet.tables[resource.ScopedListener].live == 0 {
		return false
	}
	for _, it := range s.types[resource.Listener].held {
		if isScoped(it.version) {
			return true
		}
	}
	return false
}

// isOfOtherForm reports whether a RouteConfiguration is used only by listeners that the client is not served.
func (s *stream) isOfOtherForm(config *item) bool {
	switch {
	case resource.IsDirectory(config.name):
		return !s.directories
	case s.grown || s.fleet.tables[resource.ScopedListener].live == 0:
		return false
	case s.scoped:
		return s.fleet.hasScope(resource.ScopeName(config.name, 0)) // the scopes replace it
	}
	return s.fleet.hasScope(config.name)
}

// isSuperseded reports whether only those connections of the client use a RouteConfiguration that began before its
// listeners grew. A client with scoped listeners has it until these connections have drained.
func (s *stream) isSuperseded(config *item) bool {
	return (s.grown || s.scoped) && s.fleet.hasScope(resource.ScopeName(config.name, 0))
}

func (f *fleet) hasScope(name string) bool {
	scope := f.tables[resource.Scope].lookup(name)
	return scope != nil && scope.exists()
}

// usesScopes reports whether the listeners that a client is served may have scoped routes.
func (s *stream) usesScopes() bool {
	return s.scoped || s.grown || s.fleet.tables[resource.ScopedListener].live == 0
}

// isSameAsPlain reports whether a scoped or grown listener has the bytes of the plain one, and thus no scoped routes.
func (s *stream) isSameAsPlain(it *item) bool {
	plain := s.fleet.tables[resource.Listener].lookup(it.name)
	return plain != nil && plain.exists() &&
		(it.version == plain.version+resource.ScopedVersion || it.version == plain.version+resource.GrownVersion)
}
