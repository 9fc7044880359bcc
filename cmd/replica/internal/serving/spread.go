package serving

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// A proxy stays with its replica, so one that has restarted or handed its proxies over would get none back. A replica
// that has clearly more than its share therefore sends some away, and they connect to the next address. It cannot know
// which replicas they reach. Unless a quarter of them stays away, it waits twice as long each time.

// ProxyCountCall is the name of the call between replicas that HandleProxyCount answers.
const ProxyCountCall = "proxy-count"

const (
	spreadInterval = 5 * time.Second
	longestRespite = 720 // intervals
	// A replica may have a fifth more than the mean, and spareProxies more than that.
	spareProxies = 2
	mostAtOnce   = 100 // proxies that one replica sends away in an interval
)

// spreader decides how many proxies a replica sends away.
type spreader struct {
	sent    int // how many it last sent away, 0 = that has been judged
	before  int // its count then
	others  int // the number of replicas that took proxies then
	respite int // intervals to wait after the next attempt that fails
	wait    int // intervals left to wait
}

// surplus returns how many proxies to send away now, given the counts of the other replicas that take proxies. It must
// be called once in each interval.
func (s *spreader) surplus(own int, others []int) int {
	switch {
	case len(others) > s.others || s.sent > 0 && own <= s.before-(s.sent+3)/4:
		s.respite, s.wait = 0, 0
	case s.sent > 0:
		s.respite = min(max(2*s.respite, 2), longestRespite)
		s.wait = s.respite
	}
	s.sent, s.others, s.wait = 0, len(others), max(s.wait-1, 0)
	total := own
	for _, n := range others {
		total += n
	}
	mean := total / (len(others) + 1)
	if s.wait > 0 || own <= mean+mean/5+spareProxies {
		return 0
	}
	s.before, s.sent = own, min(own-mean, mostAtOnce)
	return s.sent
}

// Spread sends proxies to the other replicas of a group while this one has too many, until ctx is done.
func (p *Pipeline) Spread(ctx context.Context, g *group.Group) error {
	var s spreader
	loop.Every(ctx, spreadInterval, func() {
		own := p.server.Stats().Streams
		if own <= spareProxies || p.takesProxies() != nil {
			return
		}
		if n := p.server.Shed(s.surplus(own, proxyCounts(ctx, g))); n > 0 {
			p.log.Info("this replica has more than its share of proxies, and sends some to other "+
				"replicas", "proxies", n)
		}
	})
	return nil
}

// proxyCounts returns the numbers of proxies on the other replicas that take proxies.
func proxyCounts(ctx context.Context, g *group.Group) (counts []int) {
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

// takesProxies returns an error unless this replica has loaded all clusters and is current.
func (p *Pipeline) takesProxies() error {
	if p.ServedIndex() == 0 {
		return errors.New("this replica is starting")
	}
	if p.standing == nil {
		return nil
	}
	return p.standing.Standing().Trouble
}

// HandleProxyCount answers ProxyCountCall.
func (p *Pipeline) HandleProxyCount(context.Context, string, []byte) ([]byte, error) {
	if err := p.takesProxies(); err != nil {
		return nil, err
	}
	return json.Marshal(p.server.Stats().Streams)
}
