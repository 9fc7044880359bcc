package xds

import (
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Envoy applies all changes on one thread, and two kinds of resources are expensive for it. They are paced, so that a
// burst of changes becomes few updates, and leaves the thread free for routes, endpoints and secrets:
//   - Replacing a listener takes about 0.3 ms for each filter chain, and the replaced one keeps about 4 KiB for each
//     until the drain time is over, 30 s by default. A token bucket limits the chains that are replaced.
//   - A client with grown listeners has each route twice: in a scope, and in the plain RouteConfiguration, which only
//     its old connections use. After each plain one, it gets a pause in proportion to the time that it took.

const (
	// Within 30 s, at most burstChains + 30 * chainsPerSecond chains are replaced, which keep 150 MiB.
	burstChains     = 25_000
	chainsPerSecond = 440
	chainTime       = time.Second / chainsPerSecond
	fewChains       = 64 // listeners with up to this many chains are not paced
	inlinedWeight   = 3  // a chain with its Extension inlined keeps as much memory as this many others

	plainPause    = 9 // times the time that the client took to answer
	maxPlainPause = 30 * time.Second
)

// pace is the state of one stream's pacing.
type pace struct {
	refilled  time.Time                // when the bucket is full again
	plainFrom time.Time                // when the next plain RouteConfiguration may be sent
	took      map[uint32]time.Duration // by id of such a RouteConfiguration: the time that its last ACK took
	waiting   []Exception              // what the last plan held back
}

// isPaced reports whether a newer version of a resource that the client has must wait, and records why.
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
	if len(s.types[resource.Listener].inflight) > 0 || s.isWarming() { // Envoy would discard the one that is warming
		return "held back until the proxy has loaded the previous version"
	}
	if from := s.pace.refilled.Add(min(cost-burstChains*chainTime, 0)); now.Before(from) {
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
	if chains <= fewChains {
		return 0
	}
	if !s.extended {
		chains *= inlinedWeight
	}
	return time.Duration(chains) * chainTime
}

// chargeListener takes the tokens for a listener that is about to be sent.
func (s *stream) chargeListener(it *item, now time.Time) {
	if s.types[resource.Listener].present.has(it.id) {
		s.pace.refilled = later(s.pace.refilled, now).Add(s.replacementCost(it))
	}
}

// maySendPlain reports whether the client has answered the last superseded RouteConfiguration, and had its pause.
func (s *stream) maySendPlain(now time.Time) bool {
	for _, r := range s.types[resource.Route].inflight {
		if r.superseded {
			return false
		}
	}
	if now.Before(s.pace.plainFrom) {
		s.wakeAt(s.pace.plainFrom)
		return false
	}
	return true
}

// pauseAfter begins the pause after the ACK of a superseded RouteConfiguration. The shorter of its last two times
// counts, because the client may have been busy with something else, such as loading its scopes.
func (p *pace) pauseAfter(r *response, now time.Time) {
	if p.took == nil {
		p.took = map[uint32]time.Duration{}
	}
	id, took := r.items[0].id, now.Sub(r.sent)
	p.plainFrom = later(p.plainFrom, now.Add(min(plainPause*min(took, p.took[id]), maxPlainPause)))
	p.took[id] = took
}
