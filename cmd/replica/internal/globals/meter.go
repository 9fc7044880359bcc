// SPDX-License-Identifier: Apache-2.0

package globals

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy lists its counters on the thread that applies its configuration, so the readings of a wave are between
// minReadingInterval and maxReadingInterval apart. The longer a wave lasts, the rarer they get. minReadingInterval is
// also the shortest time for which requests are counted.
const minReadingInterval, maxReadingInterval = 2 * time.Second, 30 * time.Second

// CountFunc returns the counts of a policy on the proxies of some fleets, as rates.Meter.PolicyCounts does.
type CountFunc func(ctx context.Context, policy string, fleets []string) traffic.PolicyCounts

// meter counts the requests of each rollout's current wave. It asks the proxies' agents on a goroutine of its own, so
// that a slow agent delays no emergency.
type meter struct {
	count      CountFunc
	due, fresh chan struct{} // signal that a reading is due, and that one has ended

	mu      sync.Mutex
	windows map[string]*window // by policy name
}

// window holds what has been counted during one wave.
type window struct {
	version string // ID of the newest version
	reached int    // the number of clusters that the rollout has reached
	policy  string // as NAMESPACE/NAME

	fleets   []string // the fleets to ask
	isDue    bool
	isWanted bool // observe has been called since the last call of dropUnwanted
	agents   map[agent]agentCount
	sample
}

type agent struct{ fleet, name string }

type agentCount struct {
	traffic.PolicyCount      // at the last reading
	compared            bool // There has been more than one reading.
}

// sample is the result of the readings that began between first and last.
type sample struct {
	first, last time.Time
	counts      map[string]tally // by fleet name
}

// tally holds the requests of a Gateway, and the number of Envoys that have counted them.
type tally struct {
	traffic.Passage
	connections traffic.Passage // see traffic.PolicyCount
	envoys      int

	answered     time.Time // when the last reading began that any of the Envoys answered
	firewallDown bool      // At that reading, an Envoy could not reach the policy's firewall.
	firewallUp   bool      // An Envoy could reach it.
}

func newMeter(count CountFunc) *meter {
	return &meter{count: count, due: make(chan struct{}, 1), fresh: make(chan struct{}, 1),
		windows: map[string]*window{}}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// observe returns what has been counted on some Gateways during a rollout's current wave. It orders a reading if the
// last one is old, or if one of the given moments has passed since the last one.
func (m *meter) observe(name string, r *record.GlobalRollout, counted []gateway, now time.Time,
	moments ...time.Time) sample {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.windows[name]
	if w == nil || w.version != r.Newest.ID || w.reached != len(r.Reached) {
		w = &window{version: r.Newest.ID, reached: len(r.Reached), policy: statisticsName(r.Newest.Attached.Policy),
			agents: map[agent]agentCount{}, sample: sample{counts: map[string]tally{}}}
		m.windows[name] = w
	}
	w.isWanted, w.fleets = true, nil
	for _, g := range counted {
		w.fleets = append(w.fleets, g.Fleet)
	}
	next := w.last.Add(min(max(w.last.Sub(w.first)/4, minReadingInterval), maxReadingInterval))
	hasPassed := func(t time.Time) bool { return t.After(w.last) && !t.After(now) }
	w.isDue = hasPassed(next) || slices.ContainsFunc(moments, hasPassed)
	if w.isDue {
		signal(m.due)
	}
	return sample{w.first, w.last, maps.Clone(w.counts)}
}

func statisticsName(policy record.Object) string { return policy.Namespace + "/" + policy.Name }

// dropUnwanted forgets the windows that have not been observed since the last call.
func (m *meter) dropUnwanted() {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.windows, func(_ string, w *window) bool { return !w.isWanted })
	for _, w := range m.windows {
		w.isWanted = false
	}
}

// run takes the readings that observe orders, until ctx is done.
func (m *meter) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.due:
			m.read(ctx, time.Now)
			signal(m.fresh)
		}
	}
}

// read takes the readings that are due.
func (m *meter) read(ctx context.Context, now func() time.Time) {
	for w, fleets := range m.dueWindows() {
		began := now()
		m.add(w, fleets, m.count(ctx, w.policy, fleets), began)
	}
}

// dueWindows returns the windows that need a reading, each with its window.fleets.
func (m *meter) dueWindows() map[*window][]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[*window][]string{}
	for _, w := range m.windows {
		if w.isDue {
			out[w] = w.fleets
		}
	}
	return out
}

// add adds the increase of each agent's count since that agent's previous answer.
func (m *meter) add(w *window, fleets []string, answers traffic.PolicyCounts, began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w.first.IsZero() {
		w.first = began
	}
	w.last, w.isDue = began, false
	for _, fleet := range fleets {
		down := slices.ContainsFunc(answers[fleet], func(c traffic.PolicyCount) bool { return c.FirewallDown })
		up := slices.ContainsFunc(answers[fleet], func(c traffic.PolicyCount) bool { return !c.FirewallDown })
		for _, answer := range answers[fleet] {
			before, known := w.agents[agent{fleet, answer.Agent}]
			w.agents[agent{fleet, answer.Agent}] = agentCount{answer, known}
			t := w.counts[fleet]
			t.answered, t.firewallDown, t.firewallUp = began, down, up
			if known && !before.compared {
				t.envoys++
			}
			if known {
				t.Passage = t.Plus(increase(before.Enforced, answer.Enforced))
				t.connections = t.connections.Plus(increase(before.Connections, answer.Connections))
			}
			w.counts[fleet] = t
		}
	}
}

// increase returns by how much a count has grown. A count that has decreased belongs to an Envoy that has restarted,
// and adds nothing.
func increase(before, now traffic.Passage) traffic.Passage {
	if now.Reached < before.Reached || now.Passed < before.Passed {
		return traffic.Passage{}
	}
	return traffic.Passage{Reached: now.Reached - before.Reached, Passed: now.Passed - before.Passed}
}
