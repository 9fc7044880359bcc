package xds

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// A replica that gets no changes hands its proxies over: it ends their streams and turns new ones away, and Envoy tries
// the next address. Envoy keeps its configuration meanwhile, so no request is lost.
//
// The replica cannot know which others a proxy reaches. If a proxy keeps coming back, it has found no better one, and
// is served from what this replica has. It is sent to look again after a pause, which doubles each time.

// Referral says that proxies are better served by another replica. The zero value says that they are not.
type Referral struct {
	Reason   string        // for the logs of the replica and of Envoy
	Patience time.Duration // how long a proxy that keeps coming back is turned away
}

const (
	firstStay, longestStay = 8 * time.Second, 5 * time.Minute // how long a proxy stays if it finds no better replica
	// searchGap is the time after which a proxy that has not come back counts as served elsewhere. It covers the timeouts
	// and pauses of an Envoy that tries six other replicas in vain.
	searchGap = 30 * time.Second
	// lastWords is the time in which the status of a stream reaches the proxy, before its connection is closed.
	lastWords = 50 * time.Millisecond
)

// seeker is the state that a replica keeps for a proxy that it has turned away.
type seeker struct {
	began    time.Time     // zero = the proxy is not searching
	last     time.Time     // when it was last turned away or admitted
	patience time.Duration // the greatest of the referrals that it has outlasted
	stay     time.Duration // how long the proxy is served before it must search again
	brief    bool          // this search only repeats an earlier one, so it ends when the proxy is back
}

// handover decides which proxies are turned away.
type handover struct {
	mu       sync.Mutex
	referral Referral
	seekers  map[proxyKey]*seeker
}

// turnsAway reports whether a new stream of a proxy is refused under a referral.
func (h *handover) turnsAway(key proxyKey, r Referral, now time.Time) bool {
	if r.Reason == "" {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.seeker(key)
	switch {
	case s.began.IsZero() || now.Sub(s.last) > searchGap:
		s.began, s.brief = now, false
	case s.brief || now.Sub(s.began) >= r.Patience:
		s.began, s.last, s.patience = time.Time{}, now, max(s.patience, r.Patience)
		s.stay = min(max(2*s.stay, firstStay), longestStay)
		return false
	}
	s.last = now
	return true
}

// sendsOn reports whether the stream of a proxy is ended under a referral.
func (h *handover) sendsOn(key proxyKey, r Referral, now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.seeker(key)
	again := s.stay > 0 && r.Patience <= s.patience
	if !s.began.IsZero() && now.Sub(s.last) < searchGap || again && now.Sub(s.last) < s.stay {
		return false
	}
	s.began, s.last, s.brief = now, now, again
	if !again {
		s.stay = 0
	}
	return true
}

// seeker returns the entry of a proxy, which it creates if necessary. The caller must hold mu.
func (h *handover) seeker(key proxyKey) *seeker {
	if h.seekers[key] == nil {
		set(&h.seekers, key, &seeker{})
	}
	return h.seekers[key]
}

// update stores a referral, and forgets the searches that are over.
func (h *handover) update(r Referral, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.referral = r
	maps.DeleteFunc(h.seekers, func(_ proxyKey, s *seeker) bool { return now.Sub(s.last) > s.stay+searchGap })
}

// admitted ends the search of a proxy that is served because nothing speaks against it any more.
func (h *handover) admitted(key proxyKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.seekers, key)
}

func (h *handover) current() Referral {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.referral
}

// HandOver ends the streams of proxies that are better served elsewhere, and turns new ones away until it is called
// with the zero Referral. It must be called about once a second.
func (s *Server) HandOver(r Referral) {
	now := time.Now()
	s.handover.update(r, now)
	if r.Reason == "" {
		return
	}
	var all []*stream
	s.eachStream(func(st *stream) { all = append(all, st) })
	for _, st := range all {
		if !s.cfg.Stays(st.id) && s.handover.sendsOn(proxyKey{st.id.Fleet(), st.id.Proxy}, r, now) {
			st.end(s.refer(st.grpc.Context(), st.id, r))
		}
	}
}

// Shed ends the streams of up to n proxies, so that they connect to another replica, and returns their number. It
// chooses those that have been here longest, so one that has found no other replica is the last to go again.
func (s *Server) Shed(n int) int {
	if n <= 0 {
		return 0
	}
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.proxies))
	s.mu.Unlock()
	all = slices.DeleteFunc(all, func(st *stream) bool { return s.cfg.Stays(st.id) })
	slices.SortFunc(all, func(a, b *stream) int { return a.reporter.start.Compare(b.reporter.start) })
	all = all[:min(n, len(all))]
	for _, st := range all {
		st.end(s.refer(st.grpc.Context(), st.id, Referral{Reason: "this one has more than its share of proxies"}))
	}
	return len(all)
}

// checkReferral returns the error that turns a new stream away, or nil. vetted means that the proxy has already looked
// for a better replica.
func (s *Server) checkReferral(ctx context.Context, id Identity) (vetted bool, err error) {
	if c := s.connectionOf(ctx, id); c != nil && c.closing.Load() {
		return false, status.Error(codes.Unavailable, "this connection is being closed: connect to another replica")
	}
	r := s.handover.current()
	if r.Reason != "" && !s.cfg.Stays(id) && s.handover.turnsAway(proxyKey{id.Fleet(), id.Proxy}, r, time.Now()) {
		return false, s.refer(ctx, id, r)
	}
	return r.Reason != "", nil
}

// vet handles the first request of a stream. A proxy that reports no versions may have just started, and takes whatever
// it is sent. So it is turned away unless this replica is current, or no other is better.
func (s *stream) vet(r *request) error {
	s.vetted = true
	var referral Referral
	if len(r.initial) == 0 && s.srv.cfg.Refer != nil {
		referral = s.srv.cfg.Refer(s.grpc.Context())
	}
	key := proxyKey{s.fleet.name, s.id.Proxy}
	if referral.Reason == "" || s.srv.cfg.Stays(s.id) {
		s.srv.handover.admitted(key)
	} else if s.srv.handover.turnsAway(key, referral, time.Now()) {
		return s.srv.refer(s.grpc.Context(), s.id, referral)
	}
	return nil
}

// refer returns the error that sends a proxy to another replica. It closes the connection soon after, because behind a
// load balancer only a new connection leads elsewhere.
func (s *Server) refer(ctx context.Context, id Identity, r Referral) error {
	s.stats.referrals.Add(1)
	if c := s.connectionOf(ctx, id); c != nil && !c.closing.Swap(true) {
		time.AfterFunc(lastWords, func() { _ = c.Close() })
	}
	return status.Error(codes.Unavailable, "connect to another replica: "+r.Reason)
}

// connectionOf returns the connection of a stream, or nil if it has no TLS.
func (s *Server) connectionOf(ctx context.Context, id Identity) *connection {
	all := s.connections.Load()
	client, ok := peer.FromContext(ctx)
	if all == nil || !ok {
		return nil
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, c := range slices.Backward(all.open[id]) {
		if c.RemoteAddr() == client.Addr {
			return c
		}
	}
	return nil
}
