// Package globals rolls the AccessPolicies for all clusters out, one cluster after the other, and says how far they are
// in force. All state of a rollout is in its record, so a new leader only repeats the wait of the present turn.
package globals

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// maxPolicies bounds the filters that every request of the installation may have to pass.
const maxPolicies = 32

// The pauses between two looks at the proxies.
const (
	whileRolling = 100 * time.Millisecond
	whileInForce = time.Second
	whileUnused  = 10 * time.Second

	closely = 3 * time.Second // for how long whileRolling applies after a turn has begun
)

// Pipeline is what a Controller uses of serving.Pipeline.
type Pipeline interface {
	Assembled() *assemble.State
	Await(ctx context.Context, index uint64) error
	IsComplete(cluster string) bool
}

// Controller holds what rollouts and their statuses need of a replica.
type Controller struct {
	Store    *store.Store
	Pipeline Pipeline
	Home     func() Home
	Order    []string // see --rollout-order
	// Converged returns how many proxies of a fleet have ACKed everything up to an index.
	Converged func(fleet string, index uint64, part record.Key) status.Convergence
	Reports   func() []xds.Report
	Touch     func([]record.Key) // queues statuses
	Log       *slog.Logger
}

// Term is one term of a replica as the leader.
type Term struct {
	*Controller
	propose    func(context.Context, store.Command) (store.Result, error)
	hasReports func() bool

	// unread means that the home cluster had not been read at the last look, as in a new or restored group. Its
	// policies then take no turns, since the proxies may have been enforcing them already.
	unread  bool
	settled map[string]time.Time  // by policy: since when its rollout has been settled
	said    map[record.Key]string // the last status of each policy
	touched time.Time             // when those were queued
}

// NewTerm must be called before the leader assigns shards. hasReports reports whether every live replica has reported
// its proxies.
func (c *Controller) NewTerm(propose func(context.Context, store.Command) (store.Result, error),
	hasReports func() bool) *Term {
	home := c.Home()
	complete, _ := c.Store.IsComplete(home.Cluster) // A store that cannot be read stops the replica.
	return &Term{Controller: c, propose: propose, hasReports: hasReports, unread: home.Cluster != "" && !complete,
		settled: map[string]time.Time{}}
}

// Run advances all rollouts until ctx is done.
func (t *Term) Run(ctx context.Context) {
	events, cancel := t.Store.Subscribe()
	defer cancel()
	for t.Pipeline.Await(ctx, t.Store.Applied()) == nil {
		home := t.Home()
		due := loop.After(t.reconcile(ctx, home, time.Now()))
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return
			case <-due:
				waiting = false
			case e, open := <-events:
				if !open {
					return
				}
				waiting = !concerns(e, home)
			}
		}
	}
}

func concerns(e store.Event, home Home) bool {
	return e.Completed != "" || e.ClustersMoved || slices.ContainsFunc(e.Changes, func(c store.Change) bool {
		_, atHome := home.PolicyName(c.Key)
		return atHome || c.Key.Kind == record.KindGlobal
	})
}

// reconcile takes the next step of each policy, and returns when to look again.
func (t *Term) reconcile(ctx context.Context, home Home, now time.Time) (pause time.Duration) {
	caughtUp, said := t.Pipeline.IsComplete(home.Cluster), map[record.Key]string{}
	pause = whileUnused
	for _, name := range t.names(home) {
		p := t.observe(home, name)
		if next := t.next(p, now); next != p.rollout {
			if err := t.write(ctx, p, next); err != nil && ctx.Err() == nil {
				caughtUp = false
				t.Log.Warn("the rollout of a global policy cannot be written, retrying", "policy", name, "err", err)
			}
		}
		said[p.source.key], pause = p.describe(now).message, min(pause, whileInForce)
		if p.rollout != nil && now.Before(time.Unix(p.rollout.Since, 0).Add(closely)) {
			pause = whileRolling
		}
	}
	t.touch(said, now)
	t.unread = t.unread && !caughtUp
	return pause
}

// touch queues the statuses that have changed. Now and then it queues all, since the status writer may have seen a
// state between two looks.
func (t *Term) touch(said map[record.Key]string, now time.Time) {
	if !maps.Equal(said, t.said) || len(said) > 0 && now.Sub(t.touched) > whileUnused {
		t.Touch(slices.AppendSeq(slices.Collect(maps.Keys(said)), maps.Keys(t.said)))
		t.said, t.touched = said, now
	}
}

// next returns the rollout that a policy is to have now. That is the present one if nothing is to be written.
func (t *Term) next(p policy, now time.Time) *record.GlobalRollout {
	r, wanted := p.rollout, p.source.wanted(p.rollout, now)
	switch {
	case wanted == nil || r == nil && p.crowded:
		return nil
	case r == nil || wanted.ID != r.Newest.ID || p.source.key != r.Source:
		return begin(r, p.source, p.gateways, t.Order, wanted.Emergency || t.unread)
	case isFinished(r) || !t.hasReports():
		return r
	}
	if !isSettled(r, p.gateways) {
		delete(t.settled, p.name)
	} else if t.settled[p.name].IsZero() {
		t.settled[p.name] = now
	}
	return advance(r, p.gateways, now, now.Sub(t.settled[p.name]) >= r.Newest.Soak)
}

// write commits a rollout, or its end, and waits until it is served.
func (t *Term) write(ctx context.Context, p policy, next *record.GlobalRollout) (err error) {
	delete(t.settled, p.name)
	command := &store.GlobalCommand{Name: p.name, Expect: p.index}
	if next != nil {
		if command.Payload, err = record.Marshal(next); err != nil {
			return err
		}
	}
	result, err := t.propose(ctx, store.Command{Global: command})
	switch {
	case err != nil:
		return err
	case result.Code != "":
		return errors.New(result.Message)
	case next == nil:
		t.Log.Info("a global policy has ended", "policy", p.name)
	default:
		t.Log.Info("rollout of a global policy", "policy", p.name, "generation", next.Newest.Attached.Policy.Generation,
			"turn", turnOf(next), "waiting", len(next.Waiting), "failed", len(next.Failed), "finished", isFinished(next))
	}
	return t.Pipeline.Await(ctx, result.Index)
}
