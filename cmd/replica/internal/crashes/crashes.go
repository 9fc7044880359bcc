// Package crashes records Envoy crashes in the history and as Kubernetes events, with the configuration changes that
// preceded them. It runs on the leader. Each proxy repeats its recent crashes in every report, so a new leader needs no
// state from its predecessor.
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

// Operation is the store.Action.Operation of history entries that record a crash.
const Operation = "crash"

const (
	// maxCrashAge is the age beyond which a crash is not recorded. An older crash might be recorded twice, because the
	// history may already have dropped the entry that shows that the crash was recorded.
	maxCrashAge = time.Hour
	// Crash entries are rate limited per fleet, so that a crash loop cannot push other changes out of the history. Each
	// entry includes the pod's restart count, so skipped crashes remain visible.
	recordBurst, recordInterval = 10, time.Minute
)

// Config connects a Recorder to its replica.
type Config struct {
	Store   *store.Store
	Propose func(context.Context, store.Command) (store.Result, error)
	// Dependents returns the record keys of a Gateway, and of the ListenerSets, routes and policies that may affect it.
	Dependents func(gateway record.Key) []record.Key
	// Notify sends an event about a Gateway.
	Notify func(gateway record.Key, reason, text string)
	Log    *slog.Logger
}

// Recorder accepts proxy reports at any time, and records their crashes while Run is running.
type Recorder struct {
	wake chan struct{}

	mu      sync.Mutex
	pending map[[2]string]xds.Report // by fleet and proxy
}

// New returns a Recorder without reports.
func New() *Recorder {
	return &Recorder{wake: make(chan struct{}, 1), pending: map[[2]string]xds.Report{}}
}

// Observe queues a proxy's report if it has a recent crash. It does not block.
func (r *Recorder) Observe(p xds.Report) {
	if !p.Crashes.Valid() || time.Since(p.Crashes.Newest().Time) > maxCrashAge {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending[[2]string{p.Fleet, p.Proxy}] = p
	loop.Notify(r.wake)
}

func (r *Recorder) takePending() []xds.Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer clear(r.pending)
	return slices.Collect(maps.Values(r.pending))
}

// Run records crashes until ctx ends.
func (r *Recorder) Run(ctx context.Context, c Config) {
	t := &termRecorder{Config: c, seen: map[string]time.Time{}, limiters: map[string]*rate.Limiter{}}
	for {
		reports := r.takePending()
		if err := t.recordNewCrashes(ctx, reports); err != nil && ctx.Err() == nil {
			c.Log.Warn("a crash of Envoy is not in the history yet, retrying", "err", err)
			for _, p := range reports {
				r.requeue(p)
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

// requeue queues a report again, unless a newer report of the same proxy is pending.
func (r *Recorder) requeue(p xds.Report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, newer := r.pending[[2]string{p.Fleet, p.Proxy}]; !newer {
		r.pending[[2]string{p.Fleet, p.Proxy}] = p
	}
	loop.Notify(r.wake)
}

// termRecorder holds the Recorder's state during one term as leader.
type termRecorder struct {
	Config
	seen     map[string]time.Time     // the crashes that were handled, by ID
	limiters map[string]*rate.Limiter // by fleet
}

// crash is a crash of one proxy.
type crash struct {
	xds.Crash
	report  xds.Report
	ordinal int // position among the pod's crashes, starting at 1
}

// id returns the ID of the crash's history entry. The ID begins with the fleet and the proxy's name, and the proxy
// chooses only the last part. A proxy therefore cannot suppress another proxy's crash by reporting the same ID.
func (c crash) id() string { return strings.Join([]string{c.report.Fleet, c.report.Proxy, c.ID}, " ") }

// unseenCrashes returns the crashes that were not handled yet, oldest first.
func (t *termRecorder) unseenCrashes(reports []xds.Report) (out []crash) {
	for _, p := range reports {
		for i, one := range p.Crashes.Last {
			c := crash{one, p, p.Crashes.Total - len(p.Crashes.Last) + i + 1}
			if _, seen := t.seen[c.id()]; !seen && time.Since(c.Time) < maxCrashAge {
				out = append(out, c)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b crash) int { return a.Time.Compare(b.Time) })
	return out
}

func (t *termRecorder) recordNewCrashes(ctx context.Context, reports []xds.Report) error {
	all := t.unseenCrashes(reports)
	if len(all) == 0 {
		return nil
	}
	maps.DeleteFunc(t.seen, func(_ string, at time.Time) bool { return time.Since(at) > maxCrashAge })
	maps.DeleteFunc(t.limiters, func(_ string, l *rate.Limiter) bool { return l.Tokens() >= recordBurst })
	past, err := readRecentHistory(t.Store, all[0].Time.Add(-changeLookback))
	if err != nil {
		return err
	}
	for _, c := range all {
		if !past.recordedIDs[c.id()] && t.allowEntry(c.report.Fleet) {
			if err := t.publish(ctx, c, past); err != nil {
				return err
			}
		}
		t.seen[c.id()] = c.Time
	}
	return nil
}

func (t *termRecorder) allowEntry(fleet string) bool {
	if t.limiters[fleet] == nil {
		t.limiters[fleet] = rate.NewLimiter(rate.Every(recordInterval), recordBurst)
	}
	return t.limiters[fleet].Allow()
}

// publish records a crash in the history and in the process log, and sends a Kubernetes event about its Gateway.
func (t *termRecorder) publish(ctx context.Context, c crash, past recentHistory) error {
	cluster, namespace, name := record.SplitName(c.report.Fleet)
	gateway := record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: name}
	what := fmt.Sprintf("%s, restart %d; %s", api.DescribeCrash(c.Crash), c.ordinal,
		past.describeChangesBefore(c.Time, t.Dependents(gateway)))
	if t.Store.Level() >= format.OperatorActions {
		if _, err := t.Propose(ctx, store.Command{Action: &store.ActionCommand{Time: c.Time.Unix(), Cluster: cluster,
			Note:   fmt.Sprintf("Envoy of Gateway %s/%s %s", namespace, name, what),
			Action: store.Action{ID: c.id(), Operation: Operation, Kind: "Proxy", Name: c.report.Name()}}}); err != nil {
			return err
		}
	}
	t.Log.Warn("an Envoy "+what, "fleet", c.report.Fleet, "proxy", c.report.Name())
	reason := "EnvoyCrashed"
	if c.Hung {
		reason = "EnvoyHung"
	}
	t.Notify(gateway, reason, fmt.Sprintf("Envoy of pod %s %s", c.report.Name(), what))
	return nil
}
