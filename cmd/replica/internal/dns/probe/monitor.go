// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// The leader probes at most TargetsPerRound addresses in each Interval.
const (
	Interval        = 3 * time.Second
	TargetsPerRound = 200
)

// failuresUntilDead is the number of rounds in a row in which a target must fail.
const failuresUntilDead = 3

// A dead target must answer for minRecovery before it is alive again. That time doubles, up to maxRecovery, each time
// that the target dies again within flapMemory.
const (
	minRecovery = 30 * time.Second
	maxRecovery = 10 * time.Minute
	flapMemory  = time.Hour
)

// State is what the probes say about a target.
type State uint8

// The states of a target.
const (
	Unprobed    State = iota
	Alive             // Some voter reaches it.
	Failing           // It has failed, but it is too early to judge it.
	Dead              // A majority does not reach it, although those voters reach other targets.
	Recovering        // It was dead, and has not answered for long enough yet.
	Unreachable       // No voter reaches it, but that may be the voters' fault.
)

// String returns the name of the state.
func (s State) String() string {
	return [...]string{"Unprobed", "Alive", "Failing", "Dead", "Recovering", "Unreachable"}[s]
}

// Health is the result of all probes of a target.
type Health struct {
	State
	HasAnswered bool // HasAnswered means that the target has answered some probe of this leader.
}

// A Poll asks all voters to probe targets. The result has one list of answers for each voter, which is nil if that
// voter did not respond.
type Poll func(ctx context.Context, targets []string) [][]bool

// A Monitor keeps the health of targets. The zero value is ready for use, and safe for concurrent use.
type Monitor struct {
	mu      sync.Mutex
	targets map[string]*target
	rounds  int
}

type target struct {
	Health
	name           string
	probed         time.Time
	failures       int // in a row
	died           time.Time
	answeringSince time.Time
	recovery       time.Duration
}

// SetTargets replaces the set of targets, which have the form HOST:PORT.
func (m *Monitor) SetTargets(names map[string]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.targets == nil {
		m.targets = map[string]*target{}
	}
	maps.DeleteFunc(m.targets, func(name string, _ *target) bool { return !names[name] })
	for name := range names {
		if m.targets[name] == nil {
			m.targets[name] = &target{name: name}
		}
	}
}

// Health returns the health of a target.
func (m *Monitor) Health(name string) Health {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t := m.targets[name]; t != nil {
		return t.Health
	}
	return Health{}
}

// Rounds returns how many rounds of probes have ended. The health of a target changes only when a round ends.
func (m *Monitor) Rounds() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rounds
}

// Round probes the targets that are due, and returns their number.
func (m *Monitor) Round(ctx context.Context, poll Poll, now time.Time) int {
	due := m.due()
	names := make([]string, len(due))
	for i, t := range due {
		names[i] = t.name
	}
	if len(names) == 0 {
		return 0
	}
	votes := poll(ctx, names)
	// A voter's failure counts only if it reaches another address of the same family. Otherwise it may be cut off.
	reached := make([]map[bool]bool, len(votes))
	for voter, answers := range votes {
		reached[voter] = map[bool]bool{}
		for i, answered := range answers {
			reached[voter][isIPv6(names[i])] = reached[voter][isIPv6(names[i])] || answered
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rounds++
	for i, t := range due {
		count := tally{voters: len(votes)}
		for voter, answers := range votes {
			switch {
			case answers == nil:
			case answers[i]:
				count.answered++
			case reached[voter][isIPv6(t.name)]:
				count.failed++
			}
		}
		t.update(count, now)
	}
	return len(names)
}

// due returns the targets of the next round. Up to three quarters are targets whose state may be about to change.
func (m *Monitor) due() []*target {
	m.mu.Lock()
	defer m.mu.Unlock()
	var urgent, others []*target
	for _, t := range slices.SortedFunc(maps.Values(m.targets), func(a, b *target) int {
		return cmp.Or(a.probed.Compare(b.probed), cmp.Compare(a.name, b.name))
	}) {
		if t.State != Alive && len(urgent) < TargetsPerRound*3/4 {
			urgent = append(urgent, t)
		} else {
			others = append(others, t)
		}
	}
	return append(urgent, others[:min(len(others), TargetsPerRound-len(urgent))]...)
}

// isIPv6 reports whether a target has an IPv6 address. A name counts as IPv4, which nearly all load balancers have.
func isIPv6(target string) bool {
	to, _ := netip.ParseAddrPort(target) // A name gives the zero value.
	return to.Addr().Is6()
}

// tally counts the votes about one target in one round.
type tally struct{ voters, answered, failed int }

func (t *target) update(count tally, now time.Time) {
	t.probed, t.HasAnswered = now, t.HasAnswered || count.answered > 0
	wasDead := t.State == Dead || t.State == Recovering
	switch {
	case 2*count.failed > count.voters:
		t.failures++
		if wasDead {
			t.State = Dead
		} else if t.failures < failuresUntilDead {
			t.State = Failing
		} else {
			t.die(now)
		}
	case count.answered > 0 && t.State == Dead:
		t.State, t.answeringSince, t.failures = Recovering, now, 0
	case count.answered > 0:
		t.failures = 0
		if !wasDead || now.Sub(t.answeringSince) >= t.recovery {
			t.State = Alive
		}
	case wasDead:
		t.State = Dead
	case t.failures+1 < failuresUntilDead:
		t.State, t.failures = Failing, t.failures+1
	default:
		t.State = Unreachable
	}
}

func (t *target) die(now time.Time) {
	if now.Sub(t.died) > flapMemory {
		t.recovery = 0
	}
	t.State, t.died, t.recovery = Dead, now, min(max(minRecovery, 2*t.recovery), maxRecovery)
}
