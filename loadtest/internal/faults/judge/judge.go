// SPDX-License-Identifier: Apache-2.0

// Package judge decides whether the answers of Envoys are right, given what was written to the cluster and when.
//
// Each tenant has four settings, whose versions only grow. An answer shows that a setting's version at an Envoy lies
// in a range. The judge keeps the highest version that each Envoy has shown, also across its restarts. A range below
// that is a step back. A range below a version that was written too long ago is a late change.
package judge

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// Setting is something of a tenant that changes.
type Setting int

// The settings. Each begins at version 1.
const (
	Route     Setting = iota // its version is in a header of the response
	Endpoint                 // version v leads to backend v % Backends
	Passwords                // version v has revoked the users below v
	Policy                   // the route of the request Door has a policy if the version plus the tenant is even
)

// Settings lists all settings.
var Settings = []Setting{Route, Endpoint, Passwords, Policy}

// Backends is the number of backends through which an endpoint cycles.
const Backends = 8

func (s Setting) String() string { return [...]string{"route", "endpoint", "passwords", "policy"}[s] }

// Fact is one setting of one tenant.
type Fact struct {
	Tenant  int
	Setting Setting
}

func (f Fact) String() string { return fmt.Sprintf("the %s of tenant %d", f.Setting, f.Tenant) }

// Closed reports whether a version of a tenant's Policy asks for a password.
func Closed(tenant, version int) bool { return (tenant+version)%2 == 0 }

// Rule is a promise that can be broken.
type Rule string

// The rules.
const (
	WrongAnswer  Rule = "wrong answer"
	OpenRoute    Rule = "open route"
	RevokedWorks Rule = "revoked password works"
	WentBack     Rule = "went back"
	EndpointBack Rule = "endpoint went back" // WentBack includes it
	Lost         Rule = "request lost"
	Refused      Rule = "protected route refuses all" // Lost includes it
	Late         Rule = "late change"
	Unnamed      Rule = "cause not named"
	NotHealed    Rule = "not healed"
	NotPaused    Rule = "change during a pause"
	Spread       Rule = "fault has spread"
	NeedlessMove Rule = "needless move"
)

// Verdict is the judgement of a period.
type Verdict struct {
	Violations []string // the first of each rule and place
	Requests   int
	Lost       int           // requests without an answer, excused or not
	Wait       time.Duration // the longest that a change took, without the time in which it was excused
}

// Judge may be used by several goroutines. The requests to one Envoy must be sent one after another.
type Judge struct {
	limit time.Duration

	mu      sync.Mutex
	written map[Fact][]time.Time // when each version was written; zero while that is in progress
	envoys  map[string]*envoy
	holds   map[Setting]*excuse // from Late, at all Envoys
	ceiling Mark                // the highest versions that may show during a pause
	verdict Verdict
	seen    map[string]bool // rules and places that the verdict has
}

type envoy struct {
	name    string
	floor   map[Fact]int
	excuses map[Rule]*excuse
}

type excuse struct {
	open  int
	ended time.Time
}

// New returns a judge of Envoys that serve version 1 of all settings. A change is late after limit; 0 = never.
func New(tenants int, envoys []string, limit time.Duration) *Judge {
	j := &Judge{limit: limit, written: map[Fact][]time.Time{}, envoys: map[string]*envoy{}, seen: map[string]bool{},
		holds: map[Setting]*excuse{Route: {}, Endpoint: {}, Passwords: {}, Policy: {}}}
	for _, name := range envoys {
		j.envoys[name] = &envoy{name: name, floor: map[Fact]int{},
			excuses: map[Rule]*excuse{Lost: {}, Refused: {}, Late: {}, WentBack: {}, EndpointBack: {}}}
	}
	for tenant := range tenants {
		for _, s := range Settings {
			f := Fact{tenant, s}
			j.written[f] = make([]time.Time, 2)
			for _, e := range j.envoys {
				e.floor[f] = 1
			}
		}
	}
	return j
}

func (j *Judge) newest(f Fact) int { return len(j.written[f]) - 1 }

// Begin returns the next version of a fact, which the caller must write, and then report to Written. It returns false
// if answers could not tell that version from an earlier one that an Envoy may still have.
func (j *Judge) Begin(f Fact) (version int, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ahead := map[Setting]int{Policy: 1, Endpoint: Backends / 2}[f.Setting]
	for _, e := range j.envoys {
		if ahead > 0 && j.newest(f)-e.floor[f] >= ahead {
			return 0, false
		}
	}
	j.written[f] = append(j.written[f], time.Time{})
	return j.newest(f), true
}

// Written records when the write of a version returned.
func (j *Judge) Written(f Fact, version int, at time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.written[f][version] = at
}

// Mark is a version of each fact.
type Mark map[Fact]int

// Mark returns the newest versions.
func (j *Judge) Mark() Mark {
	j.mu.Lock()
	defer j.mu.Unlock()
	m := Mark{}
	for f := range j.written {
		m[f] = j.newest(f)
	}
	return m
}

// Lacking describes a version of a mark that an Envoy has not shown, and is "" if there is none. It leaves out the
// Envoys and the settings whose changes may be late.
func (j *Judge) Lacking(m Mark) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.envoys {
		for f, version := range m {
			if e.floor[f] < version && e.excuses[Late].open == 0 && j.holds[f.Setting].open == 0 {
				return fmt.Sprintf("Envoy %s lacks version %d of %s", e.name, version, f)
			}
		}
	}
	return ""
}

// Has reports whether an Envoy has shown all versions of a mark.
func (j *Judge) Has(envoy string, m Mark) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for f, version := range m {
		if j.envoys[envoy].floor[f] < version {
			return false
		}
	}
	return true
}

// Excuse suspends the rule Lost, Refused, Late, WentBack or EndpointBack for an Envoy, until end is called.
func (j *Judge) Excuse(envoy string, rule Rule) (end func(time.Time)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.open(j.envoys[envoy].excuses[rule])
}

// Hold suspends the rule Late for some settings at all Envoys, until end is called. All others must still arrive.
func (j *Judge) Hold(settings ...Setting) (end func(time.Time)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var held []*excuse
	for _, s := range settings {
		held = append(held, j.holds[s])
	}
	return j.open(held...)
}

func (j *Judge) open(excuses ...*excuse) (end func(time.Time)) {
	for _, x := range excuses {
		x.open++
	}
	return func(at time.Time) {
		j.mu.Lock()
		defer j.mu.Unlock()
		for _, x := range excuses {
			x.open--
			x.ended = at
		}
	}
}

// Freeze forbids Envoys to show later versions of some settings than those written so far, until thaw is called.
func (j *Judge) Freeze(settings ...Setting) (thaw func()) {
	ceiling := j.Mark()
	maps.DeleteFunc(ceiling, func(f Fact, _ int) bool { return !slices.Contains(settings, f.Setting) })
	set := func(m Mark) {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.ceiling = m
	}
	set(ceiling)
	return func() { set(nil) }
}

// Within judges the slowest change since the last verdict by a tighter limit, unless the judge has no limit at all.
func (j *Judge) Within(now time.Time, limit time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.limit > 0 && j.verdict.Wait > limit {
		j.violate(now, Late, "the slowest", "it has taken %.1f s, want at most %v", j.verdict.Wait.Seconds(), limit)
	}
}

func (x *excuse) covers(at time.Time) bool { return x.open > 0 || at.Before(x.ended) }

func (e *envoy) excused(rule Rule, sent time.Time) bool { return e.excuses[rule].covers(sent) }

// Violate records that a rule was broken at a place, such as an Envoy.
func (j *Judge) Violate(at time.Time, rule Rule, place, format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.violate(at, rule, place, format, args...)
}

func (j *Judge) violate(at time.Time, rule Rule, place, format string, args ...any) {
	if key := string(rule) + ": " + place; !j.seen[key] {
		j.seen[key] = true
		j.verdict.Violations = append(j.verdict.Violations,
			fmt.Sprintf("%s: %s (%s)", key, fmt.Sprintf(format, args...), at.UTC().Format("15:04:05.000")))
	}
}

// Broken reports whether a rule was broken since the last verdict.
func (j *Judge) Broken() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.seen) > 0
}

// ForgetWaits leaves the changes so far out of the next verdict's Wait. If they were late, that still counts.
func (j *Judge) ForgetWaits() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.verdict.Wait = 0
}

// Verdict returns the judgement of the time since the last call.
func (j *Judge) Verdict() Verdict {
	j.mu.Lock()
	defer j.mu.Unlock()
	v := j.verdict
	j.verdict, j.seen = Verdict{}, map[string]bool{}
	return v
}

// observe judges that an answer shows a version of a fact between low and high.
func (j *Judge) observe(e *envoy, f Fact, low, high int, a Answer) {
	place := "Envoy " + e.name
	if ceiling, frozen := j.ceiling[f]; frozen && low > ceiling {
		j.violate(a.Sent, NotPaused, place, "it has version %d of %s, but the pause began at %d", low, f, ceiling)
	}
	switch floor := e.floor[f]; {
	case low > j.newest(f):
		j.violate(a.Sent, WrongAnswer, place, "it has version %d of %s, which was never written", low, f)
		return
	case high < floor && (e.excused(WentBack, a.Sent) || f.Setting == Endpoint && e.excused(EndpointBack, a.Sent)):
		e.floor[f] = max(1, high)
	case high < floor:
		j.violate(a.Sent, stepBack(f, high), place, "it has version %d of %s or an older one, after %d", high, f, floor)
	case low > floor:
		j.awaited(e, f, floor+1, a.Sent)
		e.floor[f] = low
	}
	if high < j.newest(f) {
		j.awaited(e, f, high+1, a.Sent)
	}
}

// stepBack returns the rule that a return to a version breaks.
func stepBack(f Fact, version int) Rule {
	switch {
	case f.Setting == Passwords:
		return RevokedWorks
	case f.Setting == Endpoint:
		return EndpointBack
	case f.Setting == Policy && !Closed(f.Tenant, version):
		return OpenRoute
	}
	return WentBack
}

// awaited judges that an Envoy has not shown a version before now.
func (j *Judge) awaited(e *envoy, f Fact, version int, now time.Time) {
	written := j.written[f][version]
	hold := j.holds[f.Setting]
	if written.IsZero() || e.excused(Late, now) || hold.covers(now) {
		return
	}
	waited := now.Sub(slices.MaxFunc([]time.Time{written, e.excuses[Late].ended, hold.ended}, time.Time.Compare))
	j.verdict.Wait = max(j.verdict.Wait, waited)
	if j.limit > 0 && waited > j.limit {
		j.violate(now, Late, "Envoy "+e.name, "it has waited %.1f s for version %d of %s", waited.Seconds(), version, f)
	}
}
