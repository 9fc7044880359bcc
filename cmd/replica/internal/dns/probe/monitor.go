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

	"github.com/fleetgate/fleetgate/translate/record"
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
	Alive             // Some voter reaches it. See also Health.Unchecked.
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
	// Missed means that the target has become Unreachable, although it has answered before or most voters reach other
	// targets. It holds until the target answers or is Dead.
	Missed bool
	// Unchecked means that the target's last answers went only to voters in its own cluster, because no other voted.
	Unchecked bool
}

// A Monitor keeps the health of targets. The zero value is ready for use, and safe for concurrent use.
type Monitor struct {
	mu      sync.Mutex
	targets map[string]*target
	rounds  int
}

type target struct {
	Health
	name, fleet    string
	probed         time.Time
	failures       int // the rounds in a row in which a majority has failed
	misses         int // the rounds since the last answer, whether or not the failures count
	died           time.Time
	answeringSince time.Time
	recovery       time.Duration
}

// SetTargets replaces the set of targets. names maps each target, as HOST:PORT, to the name of its fleet.
func (m *Monitor) SetTargets(names map[string]string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.targets == nil {
		m.targets = map[string]*target{}
	}
	maps.DeleteFunc(m.targets, func(name string, _ *target) bool { return names[name] == "" })
	for name, fleet := range names {
		if m.targets[name] == nil {
			m.targets[name] = &target{name: name, fleet: fleet}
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
func (m *Monitor) Round(ctx context.Context, voters Voters, now time.Time) int {
	due := m.due()
	names := make([]string, len(due))
	for i, t := range due {
		names[i] = t.name
	}
	if len(names) == 0 {
		return 0
	}
	counts := countBallots(voters.Connect(ctx, names), due)
	lost := m.lostFleets(ctx, voters, due, counts)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rounds++
	for i, t := range due {
		if slices.Contains(lost, t.fleet) {
			counts[i].failed += counts[i].unproven
		}
		t.update(counts[i], now)
	}
	return len(names)
}

// lostFleets returns the fleets for which unproven failures count, because their proxies are silent too. That happens
// when the only other cluster is lost. If several clusters seem lost at once, the voters are more likely cut off.
func (m *Monitor) lostFleets(ctx context.Context, voters Voters, due []*target, counts []tally) []string {
	var doubted []*target
	fleets := map[string]bool{}
	for i, count := range counts {
		if !count.isMajority(count.failed) && count.isMajority(count.failed+count.unproven) {
			doubted, fleets[due[i].fleet] = append(doubted, due[i]), true
		}
	}
	if doubted == nil {
		return nil
	}
	silent, clusters := voters.Silent(ctx, slices.Sorted(maps.Keys(fleets))), map[string]bool{}
	for _, t := range doubted { // Only Round changes the health, so it needs no lock to read it.
		if t.State != Dead && (t.HasAnswered || slices.Contains(silent, t.fleet)) {
			clusters[t.cluster()] = true
		}
	}
	if len(clusters) > 1 {
		return nil
	}
	return silent
}

func (t *target) cluster() string {
	cluster, _, _ := record.SplitName(t.fleet)
	return cluster
}

// countBallots counts the votes about each target. kube-proxy short-circuits the load balancers of a voter's own
// cluster. So an answer from there counts only if no voter elsewhere has tried, and does not show that the voter can
// reach other clusters.
func countBallots(ballots []Ballot, due []*target) []tally {
	out := slices.Repeat([]tally{{voters: len(ballots), unchecked: true}}, len(due))
	inside, mute := make([]int, len(due)), make([]int, len(due))
	for _, b := range ballots {
		reachesSome, reachesOut := map[bool]bool{}, map[bool]bool{} // by isIPv6
		for i, answered := range b.Answers {
			if family := isIPv6(due[i].name); answered {
				reachesSome[family], reachesOut[family] = true, reachesOut[family] || due[i].cluster() != b.Cluster
			}
		}
		for i, answered := range b.Answers {
			isInside := due[i].cluster() == b.Cluster
			out[i].unchecked = out[i].unchecked && isInside
			switch family := isIPv6(due[i].name); {
			case answered && isInside:
				inside[i]++
			case answered:
				out[i].answered++
			case reachesOut[family]:
				out[i].failed++
			case reachesSome[family]:
				out[i].unproven++
			default:
				mute[i]++
			}
		}
	}
	for i := range out {
		switch count := &out[i]; {
		case count.unchecked:
			count.answered = inside[i]
		case count.answered == 0 && count.failed > 0: // One voter that reaches other clusters confirms the rest.
			count.failed, count.unproven = count.failed+count.unproven+mute[i], 0
		}
	}
	return out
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
type tally struct {
	voters, answered, failed int
	unproven                 int  // the failures of voters that reach only their own cluster
	unchecked                bool // No voter outside the target's cluster has voted.
}

func (t tally) isMajority(votes int) bool { return 2*votes > t.voters }

func (t *target) update(count tally, now time.Time) {
	t.probed, t.HasAnswered = now, t.HasAnswered || count.answered > 0
	t.Unchecked = count.unchecked && count.answered > 0
	wasDead := t.State == Dead || t.State == Recovering
	t.failures, t.misses = t.failures+1, t.misses+1
	if !count.isMajority(count.failed) {
		t.failures = 0
	}
	switch {
	case t.failures > 0:
		if wasDead {
			t.State = Dead
		} else if t.failures < failuresUntilDead {
			t.State = Failing
		} else {
			t.die(now)
		}
	case count.answered > 0 && t.State == Dead:
		t.State, t.answeringSince, t.misses = Recovering, now, 0
	case count.answered > 0:
		t.misses = 0
		if !wasDead || now.Sub(t.answeringSince) >= t.recovery {
			t.State = Alive
		}
	case wasDead && count.isMajority(count.unproven):
		t.answeringSince = now
	case wasDead:
		t.State = Dead
	case t.misses < failuresUntilDead:
		t.State = Failing
	default:
		t.State = Unreachable
		t.Missed = t.Missed || t.HasAnswered || count.isMajority(count.failed+count.unproven)
	}
	t.Missed = t.Missed && (t.State == Unreachable || t.State == Failing)
}

func (t *target) die(now time.Time) {
	if now.Sub(t.died) > flapMemory {
		t.recovery = 0
	}
	t.State, t.died, t.recovery = Dead, now, min(max(minRecovery, 2*t.recovery), maxRecovery)
}
