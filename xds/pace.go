package xds

import (
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Envoy applies all configuration changes on one thread, and two kinds of resources are expensive for it. Their updates
// are rate-limited (paced), so that a burst of changes becomes a few updates, and the thread stays free for routes,
// endpoints and secrets.
//
// The first kind is listeners. Replacing one takes about 0.3 ms per filter chain, and the old listener keeps about 4
// KiB per chain until the drain time is over, 30 s by default. A token bucket limits the number of replaced chains.
// A listener that changes faster than Envoy loads it also waits for the changes to pause, because each intermediate
// version costs as much as the last one, and delays the new tenants by that time.
//
// The second kind is unscoped RouteConfigurations. A client whose listeners have switched to scoped routes (see
// forms.go) has each route twice: in a scope, and in the unscoped RouteConfiguration that only its old connections use.
// After each unscoped RouteConfiguration, the next one waits in proportion to the time that the client took to apply
// it.

const (
	// Within one drain time of 30 s, at most maxBurstFilterChains + 30 * chainsPerSecond filter chains are replaced.
	// The draining chains then occupy 150 MiB in Envoy.
	maxBurstFilterChains   = 25_000
	chainsPerSecond        = 440
	chainRefillTime        = time.Second / chainsPerSecond
	maxUnpacedChains       = 64 // listeners with up to this many chains are not paced
	inlinedChainCostFactor = 3  // a chain with an inlined Extension uses as much memory as this many others

	// A listener that changes again before it is sent waits until it has been unchanged for its replacementCost, or for
	// maxListenerQuietTime. The total wait is at most listenerWaitFactor times its replacementCost. maxListenerWait
	// leaves Envoy time to load the listener before the statuses of a burst are written as pending.
	maxListenerQuietTime = time.Second
	listenerWaitFactor   = 3
	maxListenerWait      = 8 * time.Second

	// unscopedRoutePauseFactor is the pause after an unscoped RouteConfiguration, as a multiple of the time that the
	// client took to ACK it.
	unscopedRoutePauseFactor = 9
	maxUnscopedRoutePause    = 30 * time.Second
)

// pace holds the state with which one stream rate-limits its updates of listeners and unscoped RouteConfigurations.
type pace struct {
	bucketFullAt         time.Time // when the token bucket is full again
	nextUnscopedRoutesAt time.Time // when the next unscoped RouteConfiguration may be sent
	// time that the last ACK took, by id of the unscoped RouteConfiguration
	ackDurations map[uint32]time.Duration
	// the updates that the stream held back when it last chose what to send
	waiting []Exception
	unsent  map[uint32]unsentListener // by id
}

// unsentListener is a changed listener that has not been sent yet.
type unsentListener struct {
	version string    // the newest
	since   time.Time // when the first version was ready to be sent
	quietAt time.Time // zero unless a newer version has replaced the first
}

// noteUnsentListeners tracks the versions of the listeners that are due, even while none can be sent.
func (s *stream) noteUnsentListeners(now time.Time) {
	before := s.pace.unsent
	s.pace.unsent = nil
	s.types[resource.Listener].due.each(func(id uint32) {
		it := s.table(resource.Listener).items[id]
		if !it.exists() {
			return
		}
		u, known := before[id]
		if !known {
			u.since = now
		} else if u.version != it.version {
			cost := s.replacementCost(it)
			left := min(listenerWaitFactor*cost, maxListenerWait) - now.Sub(u.since)
			u.quietAt = now.Add(min(cost, maxListenerQuietTime, left))
		}
		u.version = it.version
		set(&s.pace.unsent, id, u)
	})
}

// isPaced reports whether an update to a resource that the client already has must wait, and records the reason.
func (s *stream) isPaced(t resource.Type, it *item, now time.Time) bool {
	why := ""
	switch {
	case !refers(t) || !s.types[t].present.has(it.id):
	case t == resource.Listener:
		why = s.listenerDelayReason(it, now)
	case resource.IsDirectory(it.name) && len(s.pace.waiting) > 0 && s.pace.waiting[0].Type != resource.URLs[t]:
		why = "held back together with a listener, whose hostnames it lists"
	case s.isSuperseded(it) && !s.maySendUnscopedRoutes(now):
		why = "held back for a moment: only connections from before the routes were divided use it"
	}
	if why == "" {
		return false
	}
	s.pace.waiting = append(s.pace.waiting, Exception{Type: resource.URLs[t], Name: it.name, Index: it.index, Why: why})
	return true
}

// listenerDelayReason returns why a listener must wait, or "" if it need not.
func (s *stream) listenerDelayReason(it *item, now time.Time) string {
	cost := s.replacementCost(it)
	if cost == 0 {
		return ""
	}
	// Wait while Envoy is still warming the listeners that it was sent last. A new version would make Envoy discard the
	// warming one.
	if len(s.types[resource.Listener].inflight) > 0 || s.isWarming() {
		return "held back until the proxy has loaded the previous version"
	}
	if from := s.pace.bucketFullAt.Add(min(cost-maxBurstFilterChains*chainRefillTime, 0)); now.Before(from) {
		s.wakeAt(from)
		return "held back for a moment: the proxy still drains many earlier versions"
	}
	if quietAt := s.pace.unsent[it.id].quietAt; now.Before(quietAt) {
		s.wakeAt(quietAt)
		return "held back for a moment: it still changes"
	}
	return ""
}

// replacementCost returns the cost of replacing the client's version of a listener, expressed as the time that the
// token bucket needs to regain the tokens for that listener's filter chains.
func (s *stream) replacementCost(next *item) time.Duration {
	chains := next.listener.filterChains
	if held := s.types[resource.Listener].held[next.id]; held != nil && !held.opaque {
		chains = held.listener.filterChains
	}
	if chains <= maxUnpacedChains {
		return 0
	}
	if !s.usesECDS {
		chains *= inlinedChainCostFactor
	}
	return time.Duration(chains) * chainRefillTime
}

// chargeListener takes tokens from the bucket for a listener that is about to be sent.
func (s *stream) chargeListener(it *item, now time.Time) {
	delete(s.pace.unsent, it.id)
	if s.types[resource.Listener].present.has(it.id) {
		s.pace.bucketFullAt = later(s.pace.bucketFullAt, now).Add(s.replacementCost(it))
	}
}

// maySendUnscopedRoutes reports whether the next unscoped RouteConfiguration, which only the client's old connections
// still use, may be sent. The client must have answered the previous one, and the pause after that answer must be over.
func (s *stream) maySendUnscopedRoutes(now time.Time) bool {
	for _, r := range s.types[resource.Route].inflight {
		if r.superseded {
			return false
		}
	}
	if now.Before(s.pace.nextUnscopedRoutesAt) {
		s.wakeAt(s.pace.nextUnscopedRoutesAt)
		return false
	}
	return true
}

// pauseAfter starts the pause that follows the ACK of an unscoped RouteConfiguration that scoped routes have
// superseded. The pause is a multiple of the time that the client took to ACK. It uses the shorter of the last two such
// times, because the client may have been busy with something else, such as loading its scopes.
func (p *pace) pauseAfter(r *response, now time.Time) {
	if p.ackDurations == nil {
		p.ackDurations = map[uint32]time.Duration{}
	}
	id, took := r.items[0].id, now.Sub(r.sent)
	p.nextUnscopedRoutesAt = later(p.nextUnscopedRoutesAt,
		now.Add(min(unscopedRoutePauseFactor*min(took, p.ackDurations[id]), maxUnscopedRoutePause)))
	p.ackDurations[id] = took
}
