package xds

import (
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Envoy applies all configuration changes on one thread, and two kinds of resources are expensive for it. Their updates
// are rate-limited (paced), so that a burst of changes becomes a few updates, and the thread stays free for routes,
// endpoints and secrets:
//   - Replacing a listener takes about 0.3 ms per filter chain, and the old listener keeps about 4 KiB per chain until
//     the drain time is over, 30 s by default. A token bucket limits the number of replaced chains.
//   - A client with grown listeners (see forms.go) has each route twice: in a scope, and in the plain
//     RouteConfiguration that only its old connections use. After each plain RouteConfiguration, the next one waits in
//     proportion to the time that the client took to apply it.

const (
	// Within 30 s, at most maxBurstChains + 30 * chainsPerSecond chains are replaced. They occupy 150 MiB.
	maxBurstChains   = 25_000
	chainsPerSecond  = 440
	chainRefillTime  = time.Second / chainsPerSecond
	maxUnpacedChains = 64 // listeners with up to this many chains are not paced
	inlinedWeight    = 3  // a chain with an inlined Extension uses as much memory as this many others

	plainPauseFactor = 9 // the pause, as a multiple of the client's time to ACK
	maxPlainPause    = 30 * time.Second
)

// pace is the pacing state of one stream.
type pace struct {
	bucketFullAt time.Time                // when the token bucket is full again
	nextPlainAt  time.Time                // when the next plain RouteConfiguration may be sent
	ackDurations map[uint32]time.Duration // time that the last ACK took, by plain RouteConfiguration id
	waiting      []Exception              // the resources that the last plan held back
}

// isPaced reports whether an update to a resource that the client already has must wait, and records the reason.
func (s *stream) isPaced(t resource.Type, it *item, now time.Time) bool {
	why := ""
	switch {
	case !refers(t) || !s.types[t].present.has(it.id):
	case t == resource.Listener:
		why = s.paceListener(it, now)
	case resource.IsDirectory(it.name) && len(s.pace.waiting) > 0 && s.pace.waiting[0].Type != resource.URLs[t]:
		why = "held back together with a listener, whose hostnames it lists"
	case s.isSuperseded(it) && !s.maySendPlain(now):
		why = "held back for a moment: only connections from before the routes were divided use it"
	}
	if why == "" {
		return false
	}
	s.pace.waiting = append(s.pace.waiting, Exception{Type: resource.URLs[t], Name: it.name, Index: it.index, Why: why})
	return true
}

// paceListener returns why a listener must wait, or "" if it need not.
func (s *stream) paceListener(it *item, now time.Time) string {
	cost := s.replacementCost(it)
	if cost == 0 {
		return ""
	}
	// Envoy would discard the listener that is still warming.
	if len(s.types[resource.Listener].inflight) > 0 || s.isWarming() {
		return "held back until the proxy has loaded the previous version"
	}
	if from := s.pace.bucketFullAt.Add(min(cost-maxBurstChains*chainRefillTime, 0)); now.Before(from) {
		s.wakeAt(from)
		return "held back for a moment: the proxy still drains many earlier versions"
	}
	return ""
}

// replacementCost returns how long the bucket takes to refill after the client's version of a listener is replaced.
func (s *stream) replacementCost(next *item) time.Duration {
	chains := next.listener.chains
	if held := s.types[resource.Listener].held[next.id]; held != nil && !held.opaque {
		chains = held.listener.chains
	}
	if chains <= maxUnpacedChains {
		return 0
	}
	if !s.usesECDS {
		chains *= inlinedWeight
	}
	return time.Duration(chains) * chainRefillTime
}

// chargeListener takes tokens from the bucket for a listener that is about to be sent.
func (s *stream) chargeListener(it *item, now time.Time) {
	if s.types[resource.Listener].present.has(it.id) {
		s.pace.bucketFullAt = later(s.pace.bucketFullAt, now).Add(s.replacementCost(it))
	}
}

// maySendPlain reports whether the next plain RouteConfiguration may be sent: the client has answered the previous one,
// and the pause is over.
func (s *stream) maySendPlain(now time.Time) bool {
	for _, r := range s.types[resource.Route].inflight {
		if r.superseded {
			return false
		}
	}
	if now.Before(s.pace.nextPlainAt) {
		s.wakeAt(s.pace.nextPlainAt)
		return false
	}
	return true
}

// pauseAfter starts the pause after the ACK of a plain RouteConfiguration that scopes have superseded. It uses the
// shorter of the last two ACK times, because the client may have been busy with something else, such as loading its
// scopes.
func (p *pace) pauseAfter(r *response, now time.Time) {
	if p.ackDurations == nil {
		p.ackDurations = map[uint32]time.Duration{}
	}
	id, took := r.items[0].id, now.Sub(r.sent)
	p.nextPlainAt = later(p.nextPlainAt, now.Add(min(plainPauseFactor*min(took, p.ackDurations[id]), maxPlainPause)))
	p.ackDurations[id] = took
}
