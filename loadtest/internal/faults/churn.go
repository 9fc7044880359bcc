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
	// sampleInterval is the pause between two reads of the leader's shard table.
	sampleInterval = 500 * time.Millisecond
	// settleTime is longer than the leader's pause between two steps of shard balancing.
	settleTime = 12 * time.Second
)

// churnMeter counts the shard moves, the leader changes and the full list requests in a rig.
type churnMeter struct {
	log *slog.Logger

	mu        sync.Mutex
	counts    judge.Churn
	lastEvent time.Time // when a counter last increased
	leader    string
	owners    map[uint64]string // by shard
}

func newChurnMeter(log *slog.Logger) *churnMeter {
	m := &churnMeter{log: log, owners: map[uint64]string{}}
	m.takeCounts()
	return m
}

// takeCounts returns the counts since the last call.
func (m *churnMeter) takeCounts() judge.Churn {
	m.mu.Lock()
	defer m.mu.Unlock()
	counts := m.counts
	m.counts = judge.Churn{Moves: map[string]int{clusterName: 0, quietClusterName: 0},
		Lists: map[string]int{clusterName: 0, quietClusterName: 0}}
	return counts
}

// checkSettled returns an error if any counter has increased within the last settleTime.
func (m *churnMeter) checkSettled() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return expect(time.Since(m.lastEvent) >= settleTime, "shards or the leadership still move, or replicas still list")
}

// listCounter returns a function that counts a full list request to a member cluster.
func (m *churnMeter) listCounter(cluster string) func(*http.Request) {
	return func(r *http.Request) {
		m.log.Info("a full list", "cluster", cluster, "by", r.UserAgent(), "of", r.URL)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.counts.Lists[cluster]++
		m.lastEvent = time.Now()
	}
}

// observe counts the leader changes and shard moves since the previous view.
func (m *churnMeter) observe(v api.View) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leader != "" && m.leader != v.Leader {
		m.log.Info("a new leader", "replica", v.Leader)
		m.counts.LeaderChanges++
		m.lastEvent = time.Now()
	}
	m.leader = v.Leader
	for _, s := range v.Shards {
		if s.Owner == "" {
			continue
		}
		if before, known := m.owners[s.ID]; known && before != s.Owner {
			m.log.Info("a shard has moved", "cluster", s.Cluster, "shard", s.ID, "from", before, "to", s.Owner)
			m.counts.Moves[s.Cluster]++
			m.lastEvent = time.Now()
		}
		m.owners[s.ID] = s.Owner
	}
}

// followLeader passes the leader's views to the churn meter until ctx is cancelled. It ignores the views of followers,
// whose shard tables may be stale.
func (r *rig) followLeader(ctx context.Context) {
	voters := r.voters()
	for i := 0; pause(ctx, sampleInterval); {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		var v api.View
		err := voters[i].callAdmin(limited, "/v1/view?omitlive=true&only=none", nil, &v)
		cancel()
		leader := slices.IndexFunc(voters, func(p *replica) bool { return v.Leader != "" && replicaID(v, p) == v.Leader })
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
