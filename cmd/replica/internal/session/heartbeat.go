package session

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// heartbeatCall delivers a heartbeat to the leader.
const heartbeatCall call.Call[shard.Heartbeat, *shard.Orders] = "beat"

// heartbeatTimeout limits the time to collect the state that a heartbeat reports. It must be well below shard.Silence:
// the leader reassigns the shards of a session that has been silent for that long.
const heartbeatTimeout = 100 * time.Millisecond

// lastVacatingRevision is the compiler of v0.4.0, whose leader must not learn of a newer one: see Heartbeat.Revision.
const lastVacatingRevision = 4

// probeWithoutMarks is the pause between two probes of an API server while the leader may be of v0.4.0. That leader
// compares no marks, so only a probe shows it that this replica has lost a cluster.
const probeWithoutMarks = time.Second

// SendHeartbeats sends the leader the heartbeats of this session. A large change can block the collection of their
// state for seconds. In that case, SendHeartbeats repeats the previous heartbeat.
func (s *Session) SendHeartbeats(ctx context.Context) {
	registered, told, probed := false, toldMarks{}, time.Now()
	state := lastKnown[shard.Heartbeat]{read: s.heartbeat, log: s.Log}
	for {
		if !registered || !s.listed() {
			registered = s.register(ctx)
		}
		if id := s.LeaderID(); id != "" && id != s.Group.ID() {
			s.former.set(id, s.Group.Quiet())
		}
		elected := s.Group.LeaderChanges()
		b := s.withTrouble(state.get(heartbeatTimeout))
		told.send(s.Group.Term(), b.Marks, func(changed map[string]record.Marks) bool {
			b.Marks = changed
			return s.sendHeartbeat(ctx, b)
		})
		s.Registry.Review()
		if time.Since(probed).Round(probeWithoutMarks/2) >= probeWithoutMarks && s.Store.Level() < format.Watermarks {
			s.startProbes(ctx)
			probed = time.Now()
		}
		select {
		case <-ctx.Done():
			return
		case <-elected: // A new leader moves no shard until it knows who has read which cluster.
		case <-loop.After(500 * time.Millisecond):
		}
	}
}

// startProbes lets each API server be probed, and does not wait for the answers.
func (s *Session) startProbes(ctx context.Context) {
	ended, end := context.WithCancel(ctx)
	end()
	for _, cluster := range s.Registry.Watched() {
		s.Registry.Heard(ended, cluster)
	}
}

// heartbeat returns this session's heartbeat for the leader.
func (s *Session) heartbeat() shard.Heartbeat {
	b := s.Manager.Heartbeat()
	b.Proxies, b.Report, b.Level = s.Pipeline.Server().Stats().Streams, s.report(), format.Newest
	b.Revision, b.Compiler = b.Compiler, min(b.Compiler, lastVacatingRevision)
	b.NoVote = s.Group.ServesWithoutVote()
	b.Idle, b.Lost = idleAndLost(b.Report.Clusters, b.Reads)
	return b
}

// idleAndLost returns those fields of a heartbeat. The Manager does not know a cluster that was never reached.
func idleAndLost(clusters []shard.ClusterReport, reads []string) (idle, lost []string) {
	for _, c := range clusters {
		if c.Idle {
			idle = append(idle, c.Name)
		} else if c.Disconnected && !slices.Contains(reads, c.Name) {
			lost = append(lost, c.Name)
		}
	}
	return idle, lost
}

// withTrouble returns a heartbeat that says why this replica gets no changes. The rest of it may be old, because a
// hanging disk blocks its collection.
func (s *Session) withTrouble(b shard.Heartbeat) shard.Heartbeat {
	trouble := s.Group.Unfit()
	if now := s.Standing.Standing(); trouble == nil && now.Behind { // If no replica has a leader, that is the finding.
		trouble, b.Slow = now.Trouble, now.IsSlow()
	}
	if trouble != nil && b.Report != nil {
		report := *b.Report
		report.Trouble = strings.ReplaceAll(trouble.Error(), "\n", "; ")
		b.Report = &report
	}
	return b
}

func (s *Session) sendHeartbeat(ctx context.Context, b shard.Heartbeat) (delivered bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	orders, err := heartbeatCall.AskLeader(ctx, s.Group, b)
	if err != nil {
		s.Log.Debug("the heartbeat was not delivered", "err", err)
	} else if orders == nil {
		s.orders.Store(&duty{all: true})
	} else if !orders.Unchanged {
		s.orders.Store(&duty{clusters: orders.Read})
	}
	return err == nil
}

func (s *Session) takeHeartbeat(_ context.Context, b shard.Heartbeat) (*shard.Orders, error) {
	s.Leader.Beat(b)
	s.Heard()
	return s.Leader.Orders(b.Session), nil
}
