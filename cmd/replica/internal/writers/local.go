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

// LocalParts lists what a Local needs of its replica.
type LocalParts struct {
	Session string
	Group   Group
	// Await waits until this replica has assembled a cluster up to an index. "" stands for all that are loaded.
	Await func(ctx context.Context, cluster string, index uint64) error
	// Learn is called with each update, before the tasks of new clusters begin.
	Learn func(*Update)
	Log   *slog.Logger
}

// A Local runs the tasks of the member clusters to which this replica writes.
type Local struct {
	LocalParts
	lease *lease

	mu      sync.Mutex
	held    map[string]*appointment // held is replaced, and never changed.
	changed group.Signal
}

// appointment is the time for which this replica is one shard.Writer of a cluster.
type appointment struct {
	cluster string
	writer  shard.Writer
	index   uint64 // index must be assembled first, or the tasks would write older states than the last writer.
	life    context.Context
	end     context.CancelFunc
}

// NewLocal returns a Local that writes to no cluster yet.
func NewLocal(p LocalParts) *Local {
	return &Local{LocalParts: p, lease: newLease(func(ctx context.Context) (map[string]shard.Writer, error) {
		return confirmCall.AskLeader(ctx, p.Group, p.Session)
	})}
}

// Follow takes the updates of the leader until ctx is done. Without a leader, this replica keeps the clusters that it
// has as the owner of a shard, so that an election does not restart their tasks. Their writes wait.
func (l *Local) Follow(ctx context.Context) {
	defer l.hold(nil, 0)
	for has := (Position{}); ctx.Err() == nil; {
		elected := l.Group.LeaderChanges()
		limited, cancel := context.WithTimeout(ctx, feedWait+2*shard.Silence)
		u, err := feedCall.AskLeader(limited, l.Group, feedRequest{l.Session, has})
		cancel()
		if err == nil && u != nil {
			err = l.awaitAcknowledged(ctx, u)
		}
		if err != nil {
			has = Position{}
			l.endLeading()
			awaitRetry(ctx, elected, err)
		} else if u != nil {
			has = u.Position
			l.Learn(u)
			if u.Full {
				l.hold(u.Named, u.Index)
			}
		}
	}
}

// awaitAcknowledged waits until this replica has assembled what the proxies of an update have acknowledged. It would
// otherwise take the ACK of a pin for that of the version which they have rejected.
func (l *Local) awaitAcknowledged(ctx context.Context, u *Update) error {
	if u.Proxies == nil || len(u.Proxies.Proxies) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, feedWait)
	defer cancel()
	return l.Await(ctx, "", u.Index)
}

func awaitRetry(ctx context.Context, elected <-chan struct{}, err error) {
	pause := 2 * leaseTime
	if group.IsUnknownCall(err) { // A leader of an earlier release writes everything itself.
		pause = feedWait
	}
	select {
	case <-ctx.Done():
	case <-elected:
	case <-time.After(pause):
	}
}

// endLeading gives up the clusters that this replica has as the leader.
func (l *Local) endLeading() {
	held, _ := l.appointments()
	stay := map[string]shard.Writer{}
	for cluster, a := range held {
		if !a.writer.Leads {
			stay[cluster] = a.writer
		}
	}
	if len(stay) < len(held) {
		l.hold(stay, 0)
	}
}

// hold replaces the clusters of this replica.
func (l *Local) hold(named map[string]shard.Writer, index uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := maps.Clone(l.held)
	for cluster, a := range l.held {
		if named[cluster] != a.writer {
			a.end()
			delete(next, cluster)
		}
	}
	if next == nil {
		next = map[string]*appointment{}
	}
	for cluster, w := range named {
		if next[cluster] == nil {
			life, end := context.WithCancel(context.Background())
			next[cluster] = &appointment{cluster, w, index, life, end}
		}
	}
	l.held = next
	l.changed.Fire()
}

func (l *Local) appointments() (map[string]*appointment, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.held, l.changed.Wait()
}

// Writes reports whether this replica was last told that it writes to a cluster.
func (l *Local) Writes(cluster string) bool {
	held, _ := l.appointments()
	return held[cluster] != nil
}

// While runs a task each time that this replica becomes the writer of a cluster, until ctx is done. The context of the
// task ends when the replica is replaced. Each write to a member cluster that uses it waits for the leader's
// confirmation.
func (l *Local) While(ctx context.Context, cluster string, task func(context.Context)) {
	for last := (*appointment)(nil); ctx.Err() == nil; {
		held, changed := l.appointments()
		if a := held[cluster]; a != nil && a != last {
			last = a
			l.run(ctx, a, task)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// Each is While for all clusters. It returns after all tasks have.
func (l *Local) Each(ctx context.Context, task func(ctx context.Context, cluster string)) {
	var running sync.WaitGroup
	defer running.Wait()
	type job struct {
		of   *appointment
		done context.Context
	}
	for last := map[string]job{}; ctx.Err() == nil; {
		held, changed := l.appointments()
		maps.DeleteFunc(last, func(cluster string, j job) bool { return held[cluster] == nil && j.done.Err() != nil })
		for cluster, a := range held {
			before := last[cluster]
			if before.of == a {
				continue
			}
			done, finish := context.WithCancel(context.Background())
			last[cluster] = job{a, done}
			running.Go(func() {
				defer finish()
				if before.of != nil {
					<-before.done.Done()
				}
				contain.Keep(ctx, l.Log, "writing to member cluster "+cluster, func(ctx context.Context) {
					if a.life.Err() == nil {
						l.run(ctx, a, func(ctx context.Context) { task(ctx, cluster) })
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

type appointmentKey struct{}

func (l *Local) run(ctx context.Context, a *appointment, task func(context.Context)) {
	ctx, cancel := context.WithCancel(context.WithValue(ctx, appointmentKey{}, a))
	defer cancel()
	defer context.AfterFunc(a.life, cancel)()
	if l.Await(ctx, a.cluster, a.index) == nil {
		task(kubeclient.WithFence(ctx, func(ctx context.Context) error { return l.lease.await(ctx, a.cluster, a.writer) }))
	}
}

// CommitFleet commits the state of a fleet, and waits until this replica has it. ctx must be that of a task: the leader
// refuses a writer that it has replaced. It retries until ctx is done.
func (l *Local) CommitFleet(ctx context.Context, f store.Fleet) error {
	a, ok := ctx.Value(appointmentKey{}).(*appointment)
	if !ok {
		return errDeposed
	}
	for {
		limited, cancel := context.WithTimeout(ctx, feedWait)
		index, err := fleetCall.AskLeader(limited, l.Group, fleetRequest{a.cluster, a.writer, f})
		cancel()
		if err == nil {
			return l.Group.WaitApplied(ctx, index)
		}
		if !loop.Pause(ctx, 2*leaseTime) {
			return err
		}
	}
}

// newsPause lets one call report a burst of changes.
const newsPause = 20 * time.Millisecond

// SendNews tells the leader when a view of this replica's clusters may have changed, until ctx is done. observed counts
// those changes, and news fires after each.
func (l *Local) SendNews(ctx context.Context, observed func() uint64, news *group.Signal) {
	for sent := uint64(0); ctx.Err() == nil; {
		var next <-chan struct{}
		held, changed := l.appointments()
		elected := l.Group.LeaderChanges()
		if len(held) > 0 && !l.Group.IsLeader() {
			next = news.Wait()
		}
		if now := observed(); next != nil && now != sent {
			limited, cancel := context.WithTimeout(ctx, shard.Silence)
			_, err := newsCall.AskLeader(limited, l.Group, call.Empty{})
			cancel()
			if err != nil {
				awaitRetry(ctx, elected, err)
				continue
			}
			sent = now
			loop.Pause(ctx, newsPause)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-elected:
		case <-next:
		}
	}
}
