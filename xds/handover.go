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

// A replica that no longer receives changes hands its proxies over to other replicas. It ends their streams and refuses
// new streams, and Envoy tries the next address. Envoy keeps its configuration in the meantime, so no request is lost.
//
// The replica cannot know which other replicas a proxy can reach. A proxy that keeps coming back has found no better
// replica, so this replica serves it the configuration that it has. After a delay, which doubles each time, the proxy
// is sent to search again.

// A Referral means that proxies should connect to another replica. The zero value means that they may stay.
type Referral struct {
	Reason   string        // logged by the replica and by Envoy
	Patience time.Duration // how long to refuse a proxy that keeps coming back
	// Visit means that a configured proxy that comes from another replica is served briefly before it is redirected. It
	// has missed endpoints while that replica was silent, and may find no other replica that has them.
	Visit bool
}

const (
	// These bound how long this replica serves a proxy that has found no better replica, before it tells the proxy to
	// search again.
	minStayDuration, maxStayDuration = 8 * time.Second, 5 * time.Minute
	// replicaSearchTimeout is the time after which a proxy that has not come back is assumed to be served elsewhere. It
	// is long enough for Envoy to try six other replicas without success, including timeouts and backoff.
	replicaSearchTimeout = 30 * time.Second
	// visitDuration is the minimum duration of a Referral.Visit.
	visitDuration = 1500 * time.Millisecond
	// referralCloseDelay gives a stream's final status time to reach the proxy before the connection is closed.
	referralCloseDelay = 50 * time.Millisecond
)

// replicaSearch tracks a refused proxy's search for a better replica.
type replicaSearch struct {
	startedAt    time.Time     // zero while the proxy is not searching
	lastSeen     time.Time     // when the proxy was last refused or admitted
	maxPatience  time.Duration // the longest Referral.Patience that the proxy has waited out
	stayDuration time.Duration // how long the proxy is served before it must search again
	isRepeat     bool          // the proxy has searched in vain before, so it is admitted as soon as it comes back
}

// handover decides which proxies are sent to other replicas.
type handover struct {
	mu       sync.Mutex
	referral Referral
	searches map[proxyKey]*replicaSearch
}

// shouldRefuse reports whether to refuse a proxy's new stream, so that the proxy tries other replicas. A proxy that
// keeps coming back is admitted after the referral's Patience. The method also updates the proxy's search state.
func (h *handover) shouldRefuse(key proxyKey, r Referral, now time.Time) bool {
	if r.Reason == "" {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.searchOf(key)
	switch {
	case s.startedAt.IsZero() || now.Sub(s.lastSeen) > replicaSearchTimeout:
		s.startedAt, s.isRepeat = now, false
	case s.isRepeat || now.Sub(s.startedAt) >= r.Patience:
		s.startedAt, s.lastSeen, s.maxPatience = time.Time{}, now, max(s.maxPatience, r.Patience)
		s.stayDuration = min(max(2*s.stayDuration, minStayDuration), maxStayDuration)
		return false
	}
	s.lastSeen = now
	return true
}

// shouldEndStream reports whether to end a proxy's existing stream because of referral r, so that the proxy searches
// for another replica. If so, it also records the start of that search.
func (h *handover) shouldEndStream(key proxyKey, r Referral, now time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.searchOf(key)
	again := s.stayDuration > 0 && r.Patience <= s.maxPatience
	if !s.startedAt.IsZero() && now.Sub(s.lastSeen) < replicaSearchTimeout || again &&
		now.Sub(s.lastSeen) < s.stayDuration {
		return false
	}
	s.startedAt, s.lastSeen, s.isRepeat = now, now, again
	if !again {
		s.stayDuration = 0
	}
	return true
}

// searchOf returns a proxy's search state, and creates it if necessary. The caller must hold mu.
func (h *handover) searchOf(key proxyKey) *replicaSearch {
	if h.searches[key] == nil {
		set(&h.searches, key, &replicaSearch{})
	}
	return h.searches[key]
}

// update stores the current referral, and forgets the searches of proxies that have not been seen for too long.
func (h *handover) update(r Referral, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.referral = r
	maps.DeleteFunc(h.searches, func(_ proxyKey, s *replicaSearch) bool {
		return now.Sub(s.lastSeen) > s.stayDuration+replicaSearchTimeout
	})
}

// endSearch forgets the search of a proxy that this replica no longer has a reason to refuse.
func (h *handover) endSearch(key proxyKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.searches, key)
}

func (h *handover) hasSearch(key proxyKey) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.searches[key] != nil
}

func (h *handover) currentReferral() Referral {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.referral
}

// HandOver ends the streams of proxies that should connect to another replica, and refuses new streams until it is
// called with the zero Referral. It must be called about once a second.
func (s *Server) HandOver(r Referral) {
	now := time.Now()
	s.handover.update(r, now)
	if r.Reason == "" {
		return
	}
	var all []*stream
	s.eachStream(func(st *stream) { all = append(all, st) })
	for _, st := range all {
		if r.Visit && now.Sub(st.reporter.start) < visitDuration {
			continue
		}
		if !s.cfg.Stays(st.id) && s.handover.shouldEndStream(proxyKey{st.id.Fleet(), st.id.Proxy}, r, now) {
			st.end(s.referToOtherReplica(st.grpc.Context(), st.id, r))
		}
	}
}

// Shed ends the streams of up to n proxies, so that they connect to another replica, and returns how many it ended. It
// chooses the proxies that have been connected longest, so a proxy that found no other replica and came back is the
// last to be chosen again.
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
		st.end(s.referToOtherReplica(st.grpc.Context(), st.id,
			Referral{Reason: "this one has more than its share of proxies"}))
	}
	return len(all)
}

// checkReferral returns the error with which to refuse a new stream, or nil to accept it. admittedDespiteReferral is
// true if this replica is sending proxies away, but this proxy has found no better replica or must stay here. The
// stream then skips the similar check at its first request.
func (s *Server) checkReferral(ctx context.Context, id Identity) (admittedDespiteReferral bool, err error) {
	if c := s.connectionOf(ctx, id); c != nil && c.closing.Load() {
		return false, status.Error(codes.Unavailable, "this connection is being closed: connect to another replica")
	}
	r := s.handover.currentReferral()
	searched := s.handover.hasSearch(proxyKey{id.Fleet(), id.Proxy})
	if r.Visit && !searched || r.Patience == 0 && searched {
		return false, nil // vet still refuses a proxy that starts.
	}
	if r.Reason != "" && !s.cfg.Stays(id) && s.handover.shouldRefuse(proxyKey{id.Fleet(), id.Proxy}, r, time.Now()) {
		return false, s.referToOtherReplica(ctx, id, r)
	}
	return r.Reason != "", nil
}

// vet is called at a stream's first request, and returns an error if the proxy should use another replica. A proxy that
// reports no resource versions may have just started, and would accept outdated resources. So it is refused unless this
// replica is up to date, or the proxy has found no better replica.
func (s *stream) vet(r *request) error {
	s.vetted = true
	var referral Referral
	if len(r.initial) == 0 && s.srv.cfg.Refer != nil {
		referral = s.srv.cfg.Refer(s.grpc.Context())
	}
	if current := s.srv.handover.currentReferral(); referral.Reason == "" && current.Patience == 0 {
		referral = current // checkReferral has not applied it to a proxy that comes back.
	}
	key := proxyKey{s.fleet.name, s.id.Proxy}
	if referral.Reason == "" || s.srv.cfg.Stays(s.id) {
		s.srv.handover.endSearch(key)
	} else if s.srv.handover.shouldRefuse(key, referral, time.Now()) {
		return s.srv.referToOtherReplica(s.grpc.Context(), s.id, referral)
	}
	return nil
}

// referToOtherReplica returns the error that sends a proxy to another replica. It also closes the connection shortly
// afterwards, because behind a load balancer only a new connection can reach another replica.
func (s *Server) referToOtherReplica(ctx context.Context, id Identity, r Referral) error {
	s.stats.referrals.Add(1)
	if c := s.connectionOf(ctx, id); c != nil && !c.closing.Swap(true) {
		time.AfterFunc(referralCloseDelay, func() { _ = c.Close() })
	}
	return status.Error(codes.Unavailable, "connect to another replica: "+r.Reason)
}

// connectionOf returns the connection of a stream, or nil if the stream does not use TLS.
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
