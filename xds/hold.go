package xds

import (
	"context"
	"log/slog"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// A proxy is never sent older resources than it already has. A proxy that reconnects may come from a replica that is
// ahead of this one. Versions are content hashes and have no order, so the proxy keeps its resources until this replica
// has confirmed that its own resources are current:
//   - Until this replica has applied the whole log (Config.WaitCaughtUp), none of the proxy's resources is changed or
//     removed, and the proxy gets no additional listeners or scopes. This applies even if all versions are equal,
//     because replaying the log passes through older versions.
//   - A version that this replica does not know may be newer than the log: endpoints are sent before they are in the
//     log, and a recovered group may have lost its last entries. The proxy keeps such a version until Config.Confirm
//     allows a change.
//   - Endpoints that Server.Endpoints delivers during the stream do not wait for the log, so proxies follow their pods
//     even without a quorum. But the network may have delayed these endpoints, so they replace an unknown version only
//     once Config.Confirm allows it, or the confirmation is overdue.
//
// Resources that a proxy requests and does not have yet are not held back, so a starting proxy does not wait for a
// leader.

// Confirmed says which of a fleet's resources are known to be at least as new as any that other replicas have served.
type Confirmed struct {
	// Endpoints reports whether a load assignment, identified by the parts that it is assembled from, is confirmed. Nil
	// means that no endpoints are confirmed. The function must not block.
	Endpoints func(resource.Parts) bool
	// Others means that all resource types except endpoints are confirmed, once Config.WaitCaughtUp has succeeded.
	Others bool
	// Overdue means that the confirmation has taken too long. Endpoints that Server.Endpoints delivers directly then no
	// longer wait for it. Endpoints from the Raft log still wait.
	Overdue bool
}

// behind reports whether this replica's listeners, routes, clusters and secrets may be older than the client's.
func (s *stream) behind() bool { return s.ahead || s.doubt != nil && !s.doubt.Others }

// keeps reports whether an item must not be sent yet, because it may be older than the version that the client has.
func (s *stream) keeps(t resource.Type, it *item) bool {
	if !s.ahead && s.doubt == nil {
		return false
	}
	sub := &s.types[t]
	if !sub.present.has(it.id) { // The resource may have been deleted in a change that this replica lacks.
		return sub.resumed && (t == resource.Listener || t == resource.Scope || s.agentOf != nil) && s.behind()
	}
	held := sub.held[it.id]
	doubted := t == resource.Endpoints && held != nil && held.opaque && s.doubt != nil && !s.doubt.Overdue
	switch {
	case it.fresh > sub.began && !doubted:
		return false
	case held == nil || !held.opaque:
		return s.ahead && it.seq > sub.began
	case t != resource.Endpoints:
		return s.behind()
	case held.version == it.version:
		return false
	case s.srv.cfg.Confirm == nil:
		return s.ahead
	}
	return s.doubt != nil && (s.doubt.Endpoints == nil || !s.doubt.Endpoints(it.parts))
}

// hold starts background checks that this replica is up to date, for a client that already has resources. Until the
// checks succeed, changes that might be older than the client's versions are held back. hasUnknownVersion is true if
// the client has reported a version that this replica does not know.
func (s *stream) hold(hasUnknownVersion bool) {
	cfg := &s.srv.cfg
	if !s.holding && cfg.WaitCaughtUp != nil {
		s.holding, s.ahead = true, true
		s.srv.running.Go(func() {
			retryUntilCaughtUp(s.grpc.Context(), cfg.WaitCaughtUp, s.fleet.name, cfg.HoldRetry, s.log)
			s.caughtUp.Store(true)
			s.notify()
		})
	}
	if !hasUnknownVersion || s.doubted {
		return
	}
	s.doubted = true
	s.srv.stats.holds.Add(1)
	if cfg.Confirm == nil {
		return
	}
	s.doubt = &Confirmed{}
	s.confirmed.Store(s.doubt)
	s.srv.running.Go(func() {
		cfg.Confirm(s.grpc.Context(), s.fleet.name, func(c Confirmed) { s.confirmed.Store(&c); s.notify() })
		if s.grpc.Context().Err() == nil {
			s.confirmed.Store(nil)
			s.notify()
		}
	})
}

// retryUntilCaughtUp calls waitCaughtUp until it succeeds or ctx ends. The calls fail while the Raft group has no
// leader.
func retryUntilCaughtUp(ctx context.Context, waitCaughtUp func(context.Context, string) error, fleet string,
	retry time.Duration,
	log *slog.Logger) {
	for try := 0; ctx.Err() == nil; try++ {
		err := waitCaughtUp(ctx, fleet)
		if err == nil {
			return
		}
		if try == 0 {
			log.Info("a proxy may be ahead of this replica, and there is no leader to ask: it keeps what it has",
				"error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(min(retry, retry/8*time.Duration(try+1))):
			// Retry quickly at first, because elections are short.
		}
	}
}
