package xds

import (
	"context"
	"log/slog"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// A proxy never goes back in time. One that reconnects may have been served by a replica that knows more than this one.
// Versions are content hashes and have no order, so the proxy keeps what it has until this replica has found out that
// its own resources are current:
//   - Nothing that the proxy has is changed or removed, and it gets no further listeners or scopes, until this replica
//     has the whole log (Config.WaitCaughtUp). That holds even if all versions are equal, since a log that is replayed
//     passes through older ones.
//   - A version that this replica does not know may be newer than the log: endpoints run ahead of it, and a recovered
//     group may have lost its last entries. The proxy keeps such a version until Config.Confirm allows otherwise.
//   - Endpoints that Server.Endpoints delivers during the stream do not wait for the log, so proxies follow their pods
//     without a quorum. But the network may have held them up, so an unknown version waits for Config.Confirm until
//     that is overdue.
//
// What a proxy asks for and does not have is not held, so a starting proxy does not wait for a leader.

// Confirmed says which resources of a fleet are known to be no older than those that other replicas have served.
type Confirmed struct {
	// Endpoints reports whether that holds for endpoints that consist of these parts; nil = for none. It must not block.
	Endpoints func(resource.Parts) bool
	// Others means that it holds for all other types, once Config.WaitCaughtUp has succeeded.
	Others bool
	// Overdue means that endpoints from Server.Endpoints no longer wait for a confirmation. Those from the log still do.
	Overdue bool
}

// behind reports whether this replica's listeners, routes, clusters and secrets may be older than the client's.
func (s *stream) behind() bool { return s.ahead || s.doubt != nil && !s.doubt.Others }

// keeps reports whether the client keeps what it has instead of being sent an item, which may be older.
func (s *stream) keeps(t resource.Type, it *item) bool {
	if !s.ahead && s.doubt == nil {
		return false
	}
	sub := &s.types[t]
	if !sub.present.has(it.id) { // it may have been deleted since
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

// hold begins to find out whether this replica is up to date, for a client that reported versions. unknown means that
// this replica does not know some of them.
func (s *stream) hold(unknown bool) {
	cfg := &s.srv.cfg
	if !s.holding && cfg.WaitCaughtUp != nil {
		s.holding, s.ahead = true, true
		s.srv.running.Go(func() {
			retryCaughtUp(s.grpc.Context(), cfg.WaitCaughtUp, s.fleet.name, cfg.HoldRetry, s.log)
			s.caughtUp.Store(true)
			s.notify()
		})
	}
	if !unknown || s.doubted {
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

// retryCaughtUp calls wait until it succeeds. It fails while there is no leader.
func retryCaughtUp(ctx context.Context, wait func(context.Context, string) error, fleet string, retry time.Duration,
	log *slog.Logger) {
	for try := 0; ctx.Err() == nil; try++ {
		err := wait(ctx, fleet)
		if err == nil {
			return
		}
		if try == 0 {
			log.Info("a proxy may be ahead of this replica, and there is no leader to ask: it keeps what it has",
				"error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(min(retry, retry/8*time.Duration(try+1))): // an election is soon over
		}
	}
}
