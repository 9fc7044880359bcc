package serving

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// A proxy stays connected to its replica, so a replica that has restarted or handed over its proxies would get none
// back. A replica with clearly more than its share therefore disconnects some proxies, and they connect to the next
// address. Those proxies may be unable to reach any other replica, and come back. The replica therefore doubles its
// backoff after each attempt, unless at least a quarter of the disconnected proxies stay away.

// ProxyCountCall is the name of the call between replicas that HandleProxyCount answers.
const ProxyCountCall = "proxy-count"

const (
	proxyBalancingInterval = 5 * time.Second
	maxBackoffIntervals    = 720 // in units of proxyBalancingInterval
	// toleratedExtraProxies is how many proxies a replica may have beyond 120% of the mean number of proxies per
	// replica.
	toleratedExtraProxies     = 2
	maxDisconnectsPerInterval = 100 // maximum number of proxies that a replica disconnects per interval
)

// proxyBalancer decides how many proxies a replica disconnects to balance the load.
type proxyBalancer struct {
	lastDisconnectCount       int // proxies disconnected in the last attempt; 0 once its outcome is evaluated
	proxyCountBeforeAttempt   int // this replica's proxy count before that attempt
	peerCount                 int // number of other replicas that accepted proxies in the last interval
	backoffIntervals          int // intervals of backoff after the last failed attempt; doubles each time
	intervalsUntilNextAttempt int // intervals until the next attempt
}

// proxiesToDisconnect returns how many proxies to disconnect now, given the proxy counts of this replica and of the
// other replicas that accept proxies. It must be called once in each interval.
func (s *proxyBalancer) proxiesToDisconnect(own int, others []int) int {
	switch {
	case len(others) > s.peerCount || s.lastDisconnectCount > 0 &&
		own <= s.proxyCountBeforeAttempt-(s.lastDisconnectCount+3)/4:
		s.backoffIntervals, s.intervalsUntilNextAttempt = 0, 0
	case s.lastDisconnectCount > 0:
		s.backoffIntervals = min(max(2*s.backoffIntervals, 2), maxBackoffIntervals)
		s.intervalsUntilNextAttempt = s.backoffIntervals
	}
	s.lastDisconnectCount, s.peerCount, s.intervalsUntilNextAttempt = 0, len(others),
		max(s.intervalsUntilNextAttempt-1, 0)
	total := own
	for _, n := range others {
		total += n
	}
	mean := total / (len(others) + 1)
	if s.intervalsUntilNextAttempt > 0 || own <= mean+mean/5+toleratedExtraProxies {
		return 0
	}
	s.proxyCountBeforeAttempt, s.lastDisconnectCount = own, min(own-mean, maxDisconnectsPerInterval)
	return s.lastDisconnectCount
}

// Spread sends proxies to the other replicas of a group while this one has too many, until ctx is done.
func (p *Pipeline) Spread(ctx context.Context, g *group.Group) error {
	var s proxyBalancer
	loop.Every(ctx, proxyBalancingInterval, func() {
		own := p.server.Stats().Streams
		if own <= toleratedExtraProxies || p.checkAcceptsProxies() != nil {
			return
		}
		if n := p.server.Shed(s.proxiesToDisconnect(own, fetchPeerProxyCounts(ctx, g))); n > 0 {
			p.log.Info("this replica has more than its share of proxies, and sends some to other "+
				"replicas", "proxies", n)
		}
	})
	return nil
}

// fetchPeerProxyCounts returns the proxy count of each other replica that accepts proxies.
func fetchPeerProxyCounts(ctx context.Context, g *group.Group) (counts []int) {
	for _, m := range g.Members() {
		if m.ID == g.ID() {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		body, err := g.Call(ctx, m.ID, ProxyCountCall, nil)
		cancel()
		if n := 0; err == nil && json.Unmarshal(body, &n) == nil {
			counts = append(counts, n)
		}
	}
	return counts
}

// checkAcceptsProxies returns an error unless this replica has loaded all clusters and is current.
func (p *Pipeline) checkAcceptsProxies() error {
	if p.ServedIndex() == 0 {
		return errors.New("this replica is starting")
	}
	if p.healthMonitor == nil {
		return nil
	}
	return p.healthMonitor.Health().Problem
}

// HandleProxyCount answers ProxyCountCall.
func (p *Pipeline) HandleProxyCount(context.Context, string, []byte) ([]byte, error) {
	if err := p.checkAcceptsProxies(); err != nil {
		return nil, err
	}
	return json.Marshal(p.server.Stats().Streams)
}
