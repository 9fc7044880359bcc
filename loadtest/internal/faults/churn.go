// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

const (
	// sampleEvery is the pause between two looks at the leader's table of shards.
	sampleEvery = 500 * time.Millisecond
	// calmFor is longer than a leader rests between two steps of balancing.
	calmFor = 12 * time.Second
)

// churnMeter counts the moves of shards, the changes of leader and the full lists of a rig.
type churnMeter struct {
	log *slog.Logger

	mu     sync.Mutex
	counts judge.Churn
	last   time.Time // of the last count
	leader string
	owners map[uint64]string // by shard
}

func newChurnMeter(log *slog.Logger) *churnMeter {
	m := &churnMeter{log: log, owners: map[uint64]string{}}
	m.take()
	return m
}

// take returns the counts since the last call.
func (m *churnMeter) take() judge.Churn {
	m.mu.Lock()
	defer m.mu.Unlock()
	counts := m.counts
	m.counts = judge.Churn{Moves: map[string]int{clusterName: 0, quietName: 0},
		Lists: map[string]int{clusterName: 0, quietName: 0}}
	return counts
}

// calm returns an error unless nothing was counted for calmFor.
func (m *churnMeter) calm() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return expect(time.Since(m.last) >= calmFor, "shards or the leadership still move, or replicas still list")
}

// listsOf returns the function that counts a full list of a member cluster.
func (m *churnMeter) listsOf(cluster string) func(*http.Request) {
	return func(r *http.Request) {
		m.log.Info("a full list", "cluster", cluster, "by", r.UserAgent(), "of", r.URL)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.counts.Lists[cluster]++
		m.last = time.Now()
	}
}

// observe compares a leader's view with the last one.
func (m *churnMeter) observe(v api.View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leader != "" && m.leader != v.Leader {
		m.log.Info("a new leader", "replica", v.Leader)
		m.counts.Leaders++
		m.last = time.Now()
	}
	m.leader = v.Leader
	for _, s := range v.Shards {
		if s.Owner == "" {
			continue
		}
		if before, known := m.owners[s.ID]; known && before != s.Owner {
			m.log.Info("a shard has moved", "cluster", s.Cluster, "shard", s.ID, "from", before, "to", s.Owner)
			m.counts.Moves[s.Cluster]++
			m.last = time.Now()
		}
		m.owners[s.ID] = s.Owner
	}
}

// followLeader passes the leader's views to the meter until ctx is cancelled. A follower's table may be an older one.
func (r *rig) followLeader(ctx context.Context) {
	voters := r.voters()
	for i := 0; pause(ctx, sampleEvery); {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		var v api.View
		err := voters[i].call(limited, "/v1/view?omitlive=true&only=none", nil, &v)
		cancel()
		leader := slices.IndexFunc(voters, func(p *replica) bool { return v.Leader != "" && idOf(v, p) == v.Leader })
		switch {
		case err != nil || leader < 0:
			i = (i + 1) % len(voters)
		case leader == i:
			r.churn.observe(v)
		default:
			i = leader
		}
	}
}
