// Package globals rolls out global AccessPolicies in waves of clusters, and reports where they are enforced. A wave
// ends when its proxies have run the new version for the policy's soak time. A version that refuses too many requests
// is taken back. Only the soak timer and the counts of the current wave are kept in memory. The rest of a rollout's
// state is in the store, so a new leader just repeats the wave's wait.
package globals

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// maxGlobalPolicies limits the number of global policies, because every request may have to pass the filters of all of
// them.
const maxGlobalPolicies = 32

// How often the leader checks the proxies: just after a wave has begun, while any global policy exists, and otherwise.
const (
	fastPollInterval   = 100 * time.Millisecond
	normalPollInterval = time.Second
	idlePollInterval   = 10 * time.Second

	fastPollPeriod = 3 * time.Second // how long fastPollInterval applies after a wave begins
)

// While its counts are inconclusive, a wave lasts up to patienceFactor times its soak time, but it is not extended
// beyond maxPatience.
const patienceFactor, maxPatience = 6, time.Minute

// Pipeline is the subset of serving.Pipeline that a Controller uses.
type Pipeline interface {
	Assembled() *assemble.State
	Await(ctx context.Context, index uint64) error
	IsComplete(cluster string) bool
}

// Controller holds the parts of a replica that are needed to run rollouts and to compute their statuses.
type Controller struct {
	Store        *store.Store
	Pipeline     Pipeline
	Home         func() Home
	RolloutOrder []string // see --rollout-order
	// Converged returns how many of the listed proxies have ACKed everything up to an index. A nil list means all.
	Converged    func(fleet string, index uint64, listed []string) status.Convergence
	Count        CountFunc
	ProxyReports func() []xds.Report
	RunsFleets   func(cluster, namespace string) bool // whether Fleetgate provisions the Gateways of a namespace
	Touch        func([]record.Key)                   // Touch queues status updates.
	Log          *slog.Logger

	FirewallHealth  CountFunc // as rates.Meter.FirewallHealth
	FindingsChanged func()    // FindingsChanged is called when the result of Findings has changed.

	firewalls atomic.Pointer[map[string]firewallState] // by policy name; only the leader has any
}

// Term runs the rollouts during one leadership term of a replica.
type Term struct {
	*Controller
	propose    func(context.Context, store.Command) (store.Result, error)
	hasReports func() bool
	meter      *meter
	health     *meter // reads the health of firewalls, also after a rollout

	// homeClusterUnread means that the cluster that holds the global policies had not been read at the last check, as
	// in a new or restored installation. The policies are then applied to all clusters at once, because the proxies may
	// be enforcing them already.
	homeClusterUnread bool
	settledSince      map[string]time.Time  // by policy name: since when isSettled has been true
	lastStatuses      map[record.Key]string // the last status message of each policy
	lastQueued        time.Time             // when the statuses were last queued
}

// NewTerm returns the Term of a new leader. It must be called before the leader assigns shards, which starts the
// reading of clusters. Otherwise NewTerm could not tell whether the cluster that holds the global policies was read
// before this term. The function hasReports returns true once every live replica has reported its proxies.
func (c *Controller) NewTerm(propose func(context.Context, store.Command) (store.Result, error),
	hasReports func() bool) *Term {
	home := c.Home()
	complete, _ := c.Store.IsComplete(home.Cluster) // Ignore the error: a store failure stops the replica anyway.
	return &Term{Controller: c, propose: propose, hasReports: hasReports, meter: newMeter(c.Count),
		homeClusterUnread: home.Cluster != "" && !complete, settledSince: map[string]time.Time{},
		health: newMeter(c.FirewallHealth)}
}

// Run advances all rollouts until ctx is done.
func (t *Term) Run(ctx context.Context) {
	events, cancel := t.Store.Subscribe()
	defer cancel()
	ctx, stop := context.WithCancel(ctx)
	var counting sync.WaitGroup
	defer counting.Wait()
	defer stop()
	counting.Go(func() { contain.Keep(ctx, t.Log, "counting what global policies refuse", t.meter.run) })
	counting.Go(func() { contain.Keep(ctx, t.Log, "watching the firewalls of global policies", t.health.run) })
	defer t.publishFirewalls(nil)
	for t.Pipeline.Await(ctx, t.Store.Applied()) == nil {
		home := t.Home()
		due := loop.After(t.reconcile(ctx, home, time.Now()))
		for waiting := true; waiting; {
			select {
			case <-ctx.Done():
				return
			case <-due:
				waiting = false
			case <-t.meter.fresh:
				waiting = false
			case <-t.health.fresh:
				waiting = false
			case e, open := <-events:
				if !open {
					return
				}
				waiting = !affectsRollouts(e, home)
			}
		}
	}
}

func affectsRollouts(e store.Event, home Home) bool {
	return e.Completed != "" || e.ClustersMoved || slices.ContainsFunc(e.Changes, func(c store.Change) bool {
		_, atHome := home.PolicyName(c.Key)
		return atHome || c.Key.Kind == record.KindGlobal
	})
}

// reconcile advances the rollout of each policy by one step, and returns how long to wait until the next call.
func (t *Term) reconcile(ctx context.Context, home Home, now time.Time) (pause time.Duration) {
	caughtUp, statuses := t.Pipeline.IsComplete(home.Cluster), map[record.Key]string{}
	pause = idlePollInterval
	firewalls := map[string]firewallState{}
	for _, name := range t.policyNames(home) {
		p := t.observePolicy(home, name)
		p.firewall = t.checkFirewall(p, now)
		firewalls[name] = p.firewall
		if next := t.nextRollout(p, now); next != p.rollout {
			if err := t.commitRollout(ctx, p, next); err != nil && ctx.Err() == nil {
				caughtUp = false
				t.Log.Warn("the rollout of a global policy cannot be written, retrying", "policy", name, "err", err)
			}
		}
		statuses[p.source.key], pause = p.describe(now).message, min(pause, normalPollInterval)
		if p.rollout != nil && now.Before(time.Unix(p.rollout.Since, 0).Add(fastPollPeriod)) {
			pause = fastPollInterval
		}
	}
	t.meter.dropUnwanted()
	t.health.dropUnwanted()
	t.publishFirewalls(firewalls)
	t.queueStatuses(statuses, now)
	t.homeClusterUnread = t.homeClusterUnread && !caughtUp
	return pause
}

// queueStatuses queues the status updates of all global policies if a status message has changed. It also queues them
// periodically, because the status writer may have written a short-lived state that this loop never saw.
func (t *Term) queueStatuses(statuses map[record.Key]string, now time.Time) {
	if !maps.Equal(statuses, t.lastStatuses) || len(statuses) > 0 && now.Sub(t.lastQueued) > idlePollInterval {
		t.Touch(slices.AppendSeq(slices.Collect(maps.Keys(statuses)), maps.Keys(t.lastStatuses)))
		t.lastStatuses, t.lastQueued = statuses, now
	}
}

// nextRollout returns the rollout that a policy should have now. It returns p.rollout if nothing has to be written.
func (t *Term) nextRollout(p policy, now time.Time) *record.GlobalRollout {
	r, wanted := p.rollout, p.source.wantedVersion(p.rollout, now)
	how := pacing{order: t.RolloutOrder, brakes: t.Store.Level() >= format.RolloutBrakes}
	switch {
	case wanted == nil || r == nil && p.atPolicyLimit:
		return nil
	case r == nil || wanted.ID != r.Newest.ID || p.source.key != r.Source:
		return beginRollout(r, p.source, p.gateways, how, t.homeClusterUnread, now)
	}
	if next := dropExpiredVersions(r, now); next != r || isFinished(r) || r.Stopped != "" || !t.hasReports() {
		return next
	}
	if !isSettled(r, p.gateways, now) || len(p.firewall.missingIn) > 0 {
		delete(t.settledSince, p.name)
	} else if t.settledSince[p.name].IsZero() {
		t.settledSince[p.name] = now
	}
	seen := t.gatherEvidence(p, how, now)
	seen.soaked = seen.soaked && !p.firewall.holdsWave(r, t.settledSince[p.name])
	return advanceRollout(r, p.gateways, how, seen, now)
}

// gatherEvidence returns what is known about the current wave of a rollout, and has the wave's requests counted.
func (t *Term) gatherEvidence(p policy, how pacing, now time.Time) evidence {
	r, soak := p.rollout, p.rollout.Newest.Soak
	patience := min(patienceFactor*soak, maxPatience)
	if len(r.Reached) == 0 {
		soak = 0
	}
	since, settled := t.settledSince[p.name]
	counted := gatewaysToCount(r, p.gateways, how)
	// A wave that is stuck is not counted for ever, or a flood days later would take the policy back. Only the
	// clusters that lack its firewall keep their brake, because all their requests fail.
	if !settled && now.Sub(time.Unix(r.Since, 0)) > soak+crashGracePeriod {
		counted = slices.DeleteFunc(counted,
			func(g gateway) bool { return !slices.Contains(p.firewall.missingIn, g.Cluster) })
	}
	if len(counted) == 0 {
		return evidence{soaked: settled && now.Sub(since) >= soak}
	}
	end := since.Add(max(soak, minReadingInterval))
	s := t.meter.observe(p.name, r, counted, now, since, end)
	if s.last.Sub(s.first) < minReadingInterval {
		return evidence{}
	}
	return evidence{counted: counted, counts: s.counts, soaked: settled && !s.last.Before(end) &&
		(isConclusive(r, counted, s.counts) || s.last.Sub(since) >= patience)}
}

// commitRollout commits a rollout, or deletes it if next is nil. It then waits until the change is served.
func (t *Term) commitRollout(ctx context.Context, p policy, next *record.GlobalRollout) (err error) {
	delete(t.settledSince, p.name)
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
	case next.Stopped != "":
		t.Log.Warn("the rollout of a global policy is stopped", "policy", p.name,
			"generation", next.Newest.Attached.Policy.Generation, "why", next.Stopped)
	default:
		t.Log.Info("rollout of a global policy", "policy", p.name, "generation", next.Newest.Attached.Policy.Generation,
			"turn", joinAtMost(currentWave(next), ", ", 10), "waiting", len(next.Waiting),
			"failed", len(next.Failed), "finished", isFinished(next))
	}
	return t.Pipeline.Await(ctx, result.Index)
}
