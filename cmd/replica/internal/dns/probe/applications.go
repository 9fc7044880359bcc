// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"
)

// RequestsPerRound limits the requests of each voter in one Interval. None is sent twice in a round.
const RequestsPerRound = 300

// steadyRounds is the number of consecutive rounds without a failed probe that a relapsed application needs to count as
// recovering. Otherwise applications that fail only some requests would flap in DNS.
const steadyRounds = 5

// Applications keeps the health of the applications of hostnames, for each address. The zero value is ready for use,
// and safe for concurrent use.
type Applications struct {
	mu      sync.Mutex
	hosts   map[string]*application
	changed []string
}

type application struct {
	hostname, tenant string
	suspect          bool // Requests of its clients fail.
	instances        []*instance
}

// An instance is an application at one address.
type instance struct {
	target
	request Request
	awaited bool
	last    Result // the result that led to the state, unless that is Alive

	passRate, errorRate float64 // recent probes per second that the backend passed and failed

	relapsed bool // It has died again, while it was recovering or within flapMemory.
	steady   int  // up to steadyRounds
}

// state returns the state that counts for DNS.
func (in *instance) state() State {
	if in.State == Recovering && in.relapsed && in.steady < steadyRounds {
		return Dead
	}
	return in.State
}

// judge applies the votes of a round.
func (in *instance) judge(count tally, worst Result, now time.Time) {
	before, period := in.State, max(Interval, now.Sub(in.probed)).Seconds()
	in.passRate, in.errorRate = float64(count.answered+count.failed)/period, 0
	if worst == NoResponse || worst >= http.StatusInternalServerError {
		in.passRate, in.errorRate = float64(count.answered)/period, float64(count.failed)/period
	}
	if !in.HasAnswered && count.answered > count.failed {
		in.State = Unprobed // An application that has been starting does not flap.
	}
	in.update(count, now)
	// An application that has failed may shed load, which is no sign of recovery.
	isOverloaded := worst == http.StatusTooManyRequests && (before == Dead || before == Recovering)
	switch {
	case count.answered == 0 && worst.isRefusal() && !isOverloaded:
		in.State = Unreachable
	case in.State == Dead && before != Dead:
		in.relapsed, in.steady = before == Recovering || in.recovery > minRecovery, 0
	case in.steady == steadyRounds:
	case count.answered > 0 && count.failed == 0:
		in.steady++
	default:
		in.steady = 0
	}
}

func (a *application) find(r Request) *instance {
	for i := 0; a != nil && i < len(a.instances); i++ {
		if a.instances[i].request == r {
			return a.instances[i]
		}
	}
	return nil
}

// Set replaces the probe requests for a hostname. A request maps to true if its address waits for the result.
func (m *Applications) Set(hostname, tenant string, requests map[Request]bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(requests) == 0 {
		delete(m.hosts, hostname)
		return
	}
	if m.hosts == nil {
		m.hosts = map[string]*application{}
	}
	a := cmp.Or(m.hosts[hostname], &application{hostname: hostname})
	all := make([]*instance, 0, len(requests))
	for r, awaited := range requests {
		in := a.find(r)
		if in == nil {
			in = &instance{request: r}
		}
		in.awaited, all = awaited, append(all, in)
	}
	a.tenant, a.instances, m.hosts[hostname] = tenant, all, a
}

// Health returns the state of a hostname's application for a request, and the result that has led to it.
func (m *Applications) Health(hostname string, r Request) (State, Result) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if in := m.hosts[hostname].find(r); in != nil {
		return in.state(), in.last
	}
	return Unprobed, 0
}

// Rates returns how many times per second a request recently got a status below 500, and how many times it got a higher
// status or no response.
func (m *Applications) Rates(hostname string, r Request) (passes, errors float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	in := cmp.Or(m.hosts[hostname].find(r), &instance{})
	return in.passRate, in.errorRate
}

// Suspect schedules an early probe of a hostname, if it has a probe.
func (m *Applications) Suspect(hostname string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.hosts[hostname]; a != nil {
		a.suspect = true
	}
}

// TakeChanged returns the hostnames whose health has changed since the last call.
func (m *Applications) TakeChanged() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := m.changed
	m.changed = nil
	return out
}

// Round sends the requests that are due.
func (m *Applications) Round(ctx context.Context, voters Voters, now time.Time) {
	due := m.due()
	if len(due) == 0 {
		return
	}
	instances := slices.Collect(maps.Keys(due))
	requests := make([]Request, len(instances))
	for i, in := range instances {
		requests[i] = in.request
	}
	votes := voters.Request(ctx, requests)
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, in := range instances {
		before := in.state()
		count, worst := countResults(votes, i)
		in.judge(count, worst, now)
		if in.state() != before {
			in.last, m.changed = worst, append(m.changed, due[in].hostname)
		}
	}
	// After an outage of all instances, each may return at once. Otherwise the first would get all clients for a while.
	for in, a := range due {
		if !in.relapsed && !slices.ContainsFunc(a.instances, func(other *instance) bool { return other.State != Dead }) {
			in.HasAnswered = false
		}
	}
}

// countResults counts the votes about one request. worst is a failing result, or else one that does not pass.
func countResults(votes [][]Result, request int) (count tally, worst Result) {
	count.voters = len(votes)
	for _, results := range votes {
		switch {
		case results == nil:
		case results[request].passes():
			count.answered++
		case results[request].fails():
			count.failed, worst = count.failed+1, results[request]
		case count.failed == 0:
			count.unproven, worst = count.unproven+1, results[request]
		}
	}
	return count, worst
}

// A turn holds the instances of one application that are probed together.
type turn struct {
	*application
	picked  []*instance
	urgency int
	oldest  time.Time // the oldest last probe of the picked instances
	ordinal int       // among the turns of its tenant
}

// due returns the instances for the next round. Up to three quarters of a round go to instances whose state may be
// about to change.
func (m *Applications) due() map[*instance]*application {
	m.mu.Lock()
	defer m.mu.Unlock()
	var urgent, routine []turn
	for _, a := range m.hosts {
		routine = append(routine, turn{application: a, picked: a.instances})
		if t := a.urgentTurn(); len(t.picked) > 0 {
			urgent = append(urgent, t)
		}
	}
	out := map[*instance]*application{}
	fill(out, urgent, RequestsPerRound*3/4)
	fill(out, routine, RequestsPerRound)
	return out
}

// urgentTurn includes all instances while one of them begins to fail, so that none takes over based on an old result.
func (a *application) urgentTurn() turn {
	out := turn{application: a}
	for _, in := range a.instances {
		switch {
		case a.suspect || in.State == Failing:
			return turn{application: a, picked: a.instances, urgency: 1}
		case in.State == Dead, in.State == Recovering, in.State == Unprobed && in.awaited:
			out.picked = append(out.picked, in)
		}
	}
	return out
}

// fill adds turns to a round up to a limit. Tenants alternate, so one with many hostnames does not delay the others.
func fill(round map[*instance]*application, turns []turn, limit int) {
	byAge := func(a, b *instance) int { return a.probed.Compare(b.probed) }
	for i := range turns {
		turns[i].oldest = slices.MinFunc(turns[i].picked, byAge).probed
	}
	slices.SortFunc(turns, func(a, b turn) int {
		return cmp.Or(b.urgency-a.urgency, a.oldest.Compare(b.oldest), cmp.Compare(a.hostname, b.hostname))
	})
	taken := map[string]int{}
	for i := range turns {
		turns[i].ordinal = taken[turns[i].tenant]
		taken[turns[i].tenant]++
	}
	slices.SortStableFunc(turns, func(a, b turn) int { return a.ordinal - b.ordinal })
	for _, t := range turns {
		for _, in := range slices.SortedFunc(slices.Values(t.picked), byAge) {
			if len(round) >= limit {
				return
			}
			round[in] = t.application
		}
		t.suspect = false
	}
}
