// SPDX-License-Identifier: Apache-2.0

package writers

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
)

// LocalConfig holds the dependencies of a Local.
type LocalConfig struct {
	Session string
	Group   Group
	// AwaitIndex waits until this replica has assembled the configuration of a member cluster up to a log index. An
	// empty cluster name means all loaded clusters.
	AwaitIndex func(ctx context.Context, cluster string, index uint64) error
	// OnUpdate is called with each update, before the tasks of new clusters begin.
	OnUpdate func(*Update)
	Log      *slog.Logger
}

// A Local runs the tasks of the member clusters to which this replica writes.
type Local struct {
	LocalConfig
	lease *lease

	mu                 sync.Mutex
	assigned           map[string]*assignment // replaced as a whole, never modified
	assignmentsChanged group.Signal
}

// An assignment is one period in which this replica is the writer of a cluster.
type assignment struct {
	cluster string
	writer  shard.Writer
	// minAssembledIndex is the log index that this replica must have assembled before it starts the cluster's tasks.
	// Otherwise the tasks could overwrite the previous writer's results with older state.
	minAssembledIndex uint64
	ctx               context.Context
	cancel            context.CancelFunc
}

// NewLocal returns a Local that writes to no cluster yet.
func NewLocal(p LocalConfig) *Local {
	return &Local{LocalConfig: p, lease: newLease(func(ctx context.Context) (map[string]shard.Writer, error) {
		return confirmCall.AskLeader(ctx, p.Group, p.Session)
	})}
}

// Follow applies the leader's updates until ctx is done.
//
// While there is no leader, this replica keeps the clusters that were assigned to it as a shard owner, so that an
// election does not restart their tasks. The writes of those tasks block until there is a leader again.
func (l *Local) Follow(ctx context.Context) {
	defer l.setAssignments(nil, 0)
	for has := (Position{}); ctx.Err() == nil; {
		elected := l.Group.LeaderChanges()
		limited, cancel := context.WithTimeout(ctx, feedPollTimeout+2*shard.Silence)
		u, err := feedCall.AskLeader(limited, l.Group, feedRequest{l.Session, has})
		cancel()
		if err == nil && u != nil {
			err = l.awaitAckedChangesAssembled(ctx, u)
		}
		if err != nil {
			has = Position{}
			l.dropLeaderAssignments()
			pauseBeforeRetry(ctx, elected, err)
		} else if u != nil {
			has = u.Position
			l.OnUpdate(u)
			if u.Full {
				l.setAssignments(u.Named, u.Index)
			}
		}
	}
}

// awaitAckedChangesAssembled waits until this replica has assembled every change that the proxies in an update have
// ACKed. The wait matters after a rejection: a proxy that rejects a change is sent the earlier version under a newer
// index. A replica that has not reached that index would mistake the proxy's ACK for an ACK of the rejected version.
func (l *Local) awaitAckedChangesAssembled(ctx context.Context, u *Update) error {
	if u.Proxies == nil || len(u.Proxies.Proxies) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, feedPollTimeout)
	defer cancel()
	return l.AwaitIndex(ctx, "", u.Index)
}

func pauseBeforeRetry(ctx context.Context, elected <-chan struct{}, err error) {
	pause := 2 * leaseDuration
	if group.IsUnknownCall(err) { // A leader of an earlier release writes everything itself.
		pause = feedPollTimeout
	}
	select {
	case <-ctx.Done():
	case <-elected:
	case <-time.After(pause):
	}
}

// dropLeaderAssignments gives up the clusters that were assigned to this replica only because it was the leader.
func (l *Local) dropLeaderAssignments() {
	held, _ := l.assignments()
	stay := map[string]shard.Writer{}
	for cluster, a := range held {
		if !a.writer.Leads {
			stay[cluster] = a.writer
		}
	}
	if len(stay) < len(held) {
		l.setAssignments(stay, 0)
	}
}

// setAssignments replaces the set of clusters that this replica writes, and cancels the assignments that have ended.
func (l *Local) setAssignments(named map[string]shard.Writer, index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := maps.Clone(l.assigned)
	for cluster, a := range l.assigned {
		if named[cluster] != a.writer {
			a.cancel()
			delete(next, cluster)
		}
	}
	if next == nil {
		next = map[string]*assignment{}
	}
	for cluster, w := range named {
		if next[cluster] == nil {
			life, end := context.WithCancel(context.Background())
			next[cluster] = &assignment{cluster, w, index, life, end}
		}
	}
	l.assigned = next
	l.assignmentsChanged.Fire()
}

func (l *Local) assignments() (map[string]*assignment, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.assigned, l.assignmentsChanged.Wait()
}

// Writes reports whether this replica is the writer of a cluster, according to the leader's last update.
func (l *Local) Writes(cluster string) bool {
	held, _ := l.assignments()
	return held[cluster] != nil
}

// While runs task each time this replica becomes the writer of a cluster, until ctx is done. The task's context is
// canceled when another replica becomes the writer. With that context, each write to a member cluster waits for the
// leader's confirmation.
func (l *Local) While(ctx context.Context, cluster string, task func(context.Context)) {
	for last := (*assignment)(nil); ctx.Err() == nil; {
		held, changed := l.assignments()
		if a := held[cluster]; a != nil && a != last {
			last = a
			l.runTask(ctx, a, task)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// RunPerCluster is like While, but runs task for every assigned cluster. It returns after all tasks have returned.
func (l *Local) RunPerCluster(ctx context.Context, task func(ctx context.Context, cluster string)) {
	var running sync.WaitGroup
	defer running.Wait()
	type job struct {
		assignment *assignment
		done       context.Context
	}
	for last := map[string]job{}; ctx.Err() == nil; {
		held, changed := l.assignments()
		maps.DeleteFunc(last, func(cluster string, j job) bool { return held[cluster] == nil && j.done.Err() != nil })
		for cluster, a := range held {
			before := last[cluster]
			if before.assignment == a {
				continue
			}
			done, finish := context.WithCancel(context.Background())
			last[cluster] = job{a, done}
			running.Go(func() {
				defer finish()
				if before.assignment != nil {
					<-before.done.Done()
				}
				contain.Keep(ctx, l.Log, "writing to member cluster "+cluster, func(ctx context.Context) {
					if a.ctx.Err() == nil {
						l.runTask(ctx, a, func(ctx context.Context) { task(ctx, cluster) })
					}
				})
			})
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

type assignmentContextKey struct{}

func (l *Local) runTask(ctx context.Context, a *assignment, task func(context.Context)) {
	ctx, cancel := context.WithCancel(context.WithValue(ctx, assignmentContextKey{}, a))
	defer cancel()
	defer context.AfterFunc(a.ctx, cancel)()
	if l.AwaitIndex(ctx, a.cluster, a.minAssembledIndex) == nil {
		task(kubeclient.WithFence(ctx, func(ctx context.Context) error {
			return l.lease.awaitConfirmation(ctx, a.cluster, a.writer)
		}))
	}
}

// CommitFleet commits the state of a fleet, and waits until this replica has applied it. It retries until ctx is done.
// ctx must come from While or RunPerCluster, so that the leader can refuse a writer that it has replaced.
func (l *Local) CommitFleet(ctx context.Context, f store.Fleet) error {
	a, ok := ctx.Value(assignmentContextKey{}).(*assignment)
	if !ok {
		return errWriterReplaced
	}
	for {
		limited, cancel := context.WithTimeout(ctx, feedPollTimeout)
		index, err := commitFleetCall.AskLeader(limited, l.Group, commitFleetRequest{a.cluster, a.writer, f})
		cancel()
		if err == nil {
			return l.Group.WaitApplied(ctx, index)
		}
		if !loop.Pause(ctx, 2*leaseDuration) {
			return err
		}
	}
}

// viewChangeReportPause is the pause after each viewChangedCall, so that the next call covers a whole burst of changes.
const viewChangeReportPause = 20 * time.Millisecond

// ReportViewChanges notifies the leader whenever the api.View of the clusters that this replica writes to may have
// changed, until ctx is done. The second argument returns the number of such changes so far, and the third fires after
// each change.
func (l *Local) ReportViewChanges(ctx context.Context, changeCount func() uint64, viewChanged *group.Signal) {
	for sent := uint64(0); ctx.Err() == nil; {
		var next <-chan struct{}
		held, changed := l.assignments()
		elected := l.Group.LeaderChanges()
		if len(held) > 0 && !l.Group.IsLeader() {
			next = viewChanged.Wait()
		}
		if now := changeCount(); next != nil && now != sent {
			limited, cancel := context.WithTimeout(ctx, shard.Silence)
			_, err := viewChangedCall.AskLeader(limited, l.Group, call.Empty{})
			cancel()
			if err != nil {
				pauseBeforeRetry(ctx, elected, err)
				continue
			}
			sent = now
			loop.Pause(ctx, viewChangeReportPause)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-elected:
		case <-next:
		}
	}
}
