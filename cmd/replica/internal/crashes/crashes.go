// Package crashes records the crashes of Envoys in the history and as events, with the changes that came just before.
// It runs on the leader. Proxies repeat their crashes in every report, so a new leader needs nothing from the last one.
package crashes

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Operation marks the entries of the history that are crashes.
const Operation = "crash"

const (
	// tooOld is the age from which a crash is not recorded. The history may have dropped its first entry by then.
	tooOld = time.Hour
	// A fleet that crashes all the time must not push the changes out of the history. Each entry has the pod's count, so
	// those that are left out still show.
	burst, sustained = 10, time.Minute
)

// Config connects a Recorder to its replica.
type Config struct {
	Store   *store.Store
	Propose func(context.Context, store.Command) (store.Result, error)
	// Dependents returns the records of a Gateway, of its ListenerSets and routes, and of policies.
	Dependents func(gateway record.Key) []record.Key
	// Notify sends an event about a Gateway.
	Notify func(gateway record.Key, reason, text string)
	Log    *slog.Logger
}

// Recorder takes reports at any time, and records their crashes while Run runs.
type Recorder struct {
	wake chan struct{}

	mu      sync.Mutex
	pending map[[2]string]xds.Report // by fleet and proxy
}

// New returns a Recorder without reports.
func New() *Recorder {
	return &Recorder{wake: make(chan struct{}, 1), pending: map[[2]string]xds.Report{}}
}

// Observe takes the report of a proxy. It does not block.
func (r *Recorder) Observe(p xds.Report) {
	if !p.Crashes.Valid() || time.Since(p.Crashes.Newest().Time) > tooOld {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending[[2]string{p.Fleet, p.Proxy}] = p
	loop.Notify(r.wake)
}

func (r *Recorder) take() []xds.Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer clear(r.pending)
	return slices.Collect(maps.Values(r.pending))
}

// Run records crashes until ctx ends.
func (r *Recorder) Run(ctx context.Context, c Config) {
	t := &term{Config: c, seen: map[string]time.Time{}, budgets: map[string]*rate.Limiter{}}
	for {
		reports := r.take()
		if err := t.record(ctx, reports); err != nil && ctx.Err() == nil {
			c.Log.Warn("a crash of Envoy is not in the history yet, retrying", "err", err)
			for _, p := range reports {
				r.retry(p)
			}
		}
		loop.Pause(ctx, time.Second/4)
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		}
	}
}

// retry is like Observe, but keeps a newer report.
func (r *Recorder) retry(p xds.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, newer := r.pending[[2]string{p.Fleet, p.Proxy}]; !newer {
		r.pending[[2]string{p.Fleet, p.Proxy}] = p
	}
	loop.Notify(r.wake)
}

// term is the state of one leadership.
type term struct {
	Config
	seen    map[string]time.Time     // the crashes that were handled, by ID
	budgets map[string]*rate.Limiter // by fleet
}

// crash is a crash of one proxy.
type crash struct {
	xds.Crash
	of      xds.Report
	ordinal int // among the crashes of its pod, from 1
}

// id identifies the entry of the history. A proxy chooses only a part of it, so it cannot hide the crash of another.
func (c crash) id() string { return strings.Join([]string{c.of.Fleet, c.of.Proxy, c.ID}, " ") }

// unseen returns the crashes that were not handled yet, oldest first.
func (t *term) unseen(reports []xds.Report) (out []crash) {
	for _, p := range reports {
		for i, one := range p.Crashes.Last {
			c := crash{one, p, p.Crashes.Total - len(p.Crashes.Last) + i + 1}
			if _, seen := t.seen[c.id()]; !seen && time.Since(c.Time) < tooOld {
				out = append(out, c)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b crash) int { return a.Time.Compare(b.Time) })
	return out
}

func (t *term) record(ctx context.Context, reports []xds.Report) error {
	all := t.unseen(reports)
	if len(all) == 0 {
		return nil
	}
	maps.DeleteFunc(t.seen, func(_ string, at time.Time) bool { return time.Since(at) > tooOld })
	maps.DeleteFunc(t.budgets, func(_ string, l *rate.Limiter) bool { return l.Tokens() >= burst })
	past, err := readPast(t.Store, all[0].Time.Add(-justBefore))
	if err != nil {
		return err
	}
	for _, c := range all {
		if !past.recorded[c.id()] && t.allows(c.of.Fleet) {
			if err := t.publish(ctx, c, past); err != nil {
				return err
			}
		}
		t.seen[c.id()] = c.Time
	}
	return nil
}

func (t *term) allows(fleet string) bool {
	if t.budgets[fleet] == nil {
		t.budgets[fleet] = rate.NewLimiter(rate.Every(sustained), burst)
	}
	return t.budgets[fleet].Allow()
}

// publish writes a crash to the history, to the log and to an event.
func (t *term) publish(ctx context.Context, c crash, past past) error {
	cluster, namespace, name := record.SplitName(c.of.Fleet)
	gateway := record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: name}
	what := fmt.Sprintf("%s, restart %d; %s", api.DescribeCrash(c.Crash), c.ordinal,
		past.before(c.Time, t.Dependents(gateway)))
	if t.Store.Level() >= format.OperatorActions {
		if _, err := t.Propose(ctx, store.Command{Action: &store.ActionCommand{Time: c.Time.Unix(), Cluster: cluster,
			Note:   fmt.Sprintf("Envoy of Gateway %s/%s %s", namespace, name, what),
			Action: store.Action{ID: c.id(), Operation: Operation, Kind: "Proxy", Name: c.of.Name()}}}); err != nil {
			return err
		}
	}
	t.Log.Warn("an Envoy "+what, "fleet", c.of.Fleet, "proxy", c.of.Name())
	reason := "EnvoyCrashed"
	if c.Hung {
		reason = "EnvoyHung"
	}
	t.Notify(gateway, reason, fmt.Sprintf("Envoy of pod %s %s", c.of.Name(), what))
	return nil
}
