// SPDX-License-Identifier: Apache-2.0

// Package judge decides whether the responses of Envoys are correct, given what was written to the cluster and when.
//
// Each tenant has four settings, whose versions only increase. A response shows that an Envoy's version of a setting
// lies in a certain range. The judge remembers the highest version that each Envoy has served, even across restarts of
// that Envoy. A range below the remembered version is a regression. A range below a version that was written too long
// ago is a late change.
package judge

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// Setting is a part of a tenant's configuration that changes during a trial.
type Setting int

// These are the settings. Each starts at version 1.
const (
	Route     Setting = iota // a response header shows the version
	Endpoint                 // version v routes to backend v % BackendCount
	Passwords                // version v revokes the users with numbers below v
	Policy                   // the route of ProbeToggledRoute has a policy if version+tenant is even
	// Deletions is the argument of AllowLate for all deletions that have a Witness. It has no versions.
	Deletions
	// PolicyRemovals is the argument of AllowLate for the versions of Policy that require no password.
	PolicyRemovals
)

// Settings lists all settings that have versions.
var Settings = []Setting{Route, Endpoint, Passwords, Policy}

// BackendCount is the number of backends that a tenant's endpoint cycles through.
const BackendCount = 8

func (s Setting) String() string {
	return [...]string{"route", "endpoint", "passwords", "policy", "deletions", "policy removals"}[s]
}

// TenantSetting identifies one setting of one tenant.
type TenantSetting struct {
	Tenant  int
	Setting Setting
}

func (f TenantSetting) String() string {
	return fmt.Sprintf("the %s of tenant %d", f.Setting, f.Tenant)
}

// RequiresPassword reports whether the given version of a tenant's Policy setting requires a password.
func RequiresPassword(tenant, version int) bool { return (tenant+version)%2 == 0 }

// Rule is a guarantee of Fleetgate that the judge checks. Its value describes the violation.
type Rule string

// These are the rules, named after their violations.
const (
	WrongAnswer          Rule = "wrong answer"
	OpenRoute            Rule = "open route"
	RevokedPasswordWorks Rule = "revoked password works"
	VersionRegressed     Rule = "went back"
	EndpointRegressed    Rule = "endpoint went back" // suspending VersionRegressed suspends this rule too
	RequestLost          Rule = "request lost"       // suspending it excuses only refused and reset connections
	RequestTimedOut      Rule = "request timed out"
	ValidUserDenied      Rule = "protected route refuses all"
	LateChange           Rule = "late change"
	MissingFinding       Rule = "cause not named"
	NotHealed            Rule = "not healed"
	LateRepair           Rule = "late repair"
	WrongStatus          Rule = "wrong status"
	ChangeDuringPause    Rule = "change during a pause"
	FaultSpread          Rule = "fault has spread"
	NeedlessMove         Rule = "needless move"
	APIFlooded           Rule = "API server flooded"
)

// Verdict is the judge's result for a period of time.
type Verdict struct {
	Violations []string // for each rule and place, the first violation, or the slowest of the late changes
	Requests   int
	Lost       map[string]int // the requests that were not served, by cause, even if they were excused
	// the longest that a change took, not counting time in which it was allowed to be late
	LongestWait time.Duration
}

// Judge tracks the written versions, checks responses against them, and collects violations. It is safe for concurrent
// use, but the requests to each Envoy must be sent one at a time.
type Judge struct {
	changeLimit time.Duration

	mu             sync.Mutex
	writeTimes     map[TenantSetting][]time.Time // the write time of each version; zero during the write
	envoys         map[string]*envoyState
	lateExemptions map[Setting]*exemption // suspensions of LateChange that apply to all Envoys
	maxVersions    Versions               // the highest versions that may be served during a pause
	witnesses      []*Witness
	deletedObjects map[[2]string]bool // the resource and the name that NoteDeleted got
	verdict        Verdict
	reported       map[violationKey]*violation
}

type violationKey struct {
	rule  Rule
	place string
}

type violation struct {
	index  int           // in Verdict.Violations
	waited time.Duration // of a late change
}

type envoyState struct {
	name         string
	seenVersions map[TenantSetting]int
	exemptions   map[Rule]*exemption
}

type exemption struct {
	active int
	ended  time.Time
}

// New returns a judge for Envoys that initially serve version 1 of all settings. A change is late if it takes longer
// than limit. A limit of 0 means that no change is late.
func New(tenants int, envoys []string, limit time.Duration) *Judge {
	j := &Judge{changeLimit: limit, writeTimes: map[TenantSetting][]time.Time{}, envoys: map[string]*envoyState{},
		reported: map[violationKey]*violation{}, deletedObjects: map[[2]string]bool{},
		lateExemptions: map[Setting]*exemption{Route: {}, Endpoint: {}, Passwords: {}, Policy: {}, Deletions: {},
			PolicyRemovals: {}}}
	for _, name := range envoys {
		j.envoys[name] = &envoyState{name: name, seenVersions: map[TenantSetting]int{},
			exemptions: map[Rule]*exemption{RequestLost: {}, ValidUserDenied: {}, LateChange: {}, VersionRegressed: {},
				EndpointRegressed: {}, RequestTimedOut: {}}}
	}
	for tenant := range tenants {
		for _, s := range Settings {
			f := TenantSetting{tenant, s}
			j.writeTimes[f] = make([]time.Time, 2)
			for _, e := range j.envoys {
				e.seenVersions[f] = 1
			}
		}
	}
	return j
}

func (j *Judge) newestVersion(f TenantSetting) int { return len(j.writeTimes[f]) - 1 }

// BeginWrite returns the next version of a setting. The caller must write that version, and then call EndWrite. ok is
// false if responses could not distinguish the new version from an earlier version that an Envoy may still serve.
func (j *Judge) BeginWrite(f TenantSetting) (version int, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ahead := map[Setting]int{Policy: 1, Endpoint: BackendCount / 2}[f.Setting]
	for _, e := range j.envoys {
		if ahead > 0 && j.newestVersion(f)-e.seenVersions[f] >= ahead {
			return 0, false
		}
	}
	j.writeTimes[f] = append(j.writeTimes[f], time.Time{})
	return j.newestVersion(f), true
}

// EndWrite records the time at which the write of a version returned.
func (j *Judge) EndWrite(f TenantSetting, version int, at time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.writeTimes[f][version] = at
}

// Versions maps each setting of each tenant to a version.
type Versions map[TenantSetting]int

// NewestVersions returns the newest version of every setting.
func (j *Judge) NewestVersions() Versions {
	j.mu.Lock()
	defer j.mu.Unlock()
	m := Versions{}
	for f := range j.writeTimes {
		m[f] = j.newestVersion(f)
	}
	return m
}

// DescribeMissing describes a version in m or a deletion that some Envoy has not served yet, or returns "" if there is
// none. It ignores Envoys and settings whose changes are currently allowed to be late.
func (j *Judge) DescribeMissing(m Versions) string {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, e := range j.envoys {
		for f, version := range m {
			if e.seenVersions[f] < version && e.exemptions[LateChange].active == 0 &&
				!slices.ContainsFunc(j.changeOf(f, version).holds, func(x *exemption) bool { return x.active > 0 }) {
				return fmt.Sprintf("Envoy %s lacks version %d of %s", e.name, version, f)
			}
		}
		if missing := j.describeMissingDeletion(e); missing != "" {
			return missing
		}
	}
	return ""
}

// HasVersions reports whether an Envoy has served all versions in m, or later versions.
func (j *Judge) HasVersions(envoy string, m Versions) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for f, version := range m {
		if j.envoys[envoy].seenVersions[f] < version {
			return false
		}
	}
	return true
}

// SuspendRule suspends a rule for one Envoy until end is called. The rule must be RequestLost, RequestTimedOut,
// ValidUserDenied, LateChange, VersionRegressed or EndpointRegressed.
func (j *Judge) SuspendRule(envoy string, rule Rule) (end func(time.Time)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.activate(j.envoys[envoy].exemptions[rule])
}

// AllowLate suspends the LateChange rule for the given settings at all Envoys, until end is called. Changes to other
// settings must still arrive in time.
func (j *Judge) AllowLate(settings ...Setting) (end func(time.Time)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var held []*exemption
	for _, s := range settings {
		held = append(held, j.lateExemptions[s])
	}
	return j.activate(held...)
}

func (j *Judge) activate(excuses ...*exemption) (end func(time.Time)) {
	for _, x := range excuses {
		x.active++
	}
	return func(at time.Time) {
		j.mu.Lock()
		defer j.mu.Unlock()
		for _, x := range excuses {
			x.active--
			x.ended = at
		}
	}
}

// FreezeVersions forbids Envoys to serve any version of the given settings that is written from now on, until thaw is
// called.
func (j *Judge) FreezeVersions(settings ...Setting) (thaw func()) {
	ceiling := j.NewestVersions()
	maps.DeleteFunc(ceiling, func(f TenantSetting, _ int) bool { return !slices.Contains(settings, f.Setting) })
	set := func(m Versions) {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.maxVersions = m
	}
	set(ceiling)
	return func() { set(nil) }
}

// CheckLongestWait checks the slowest change since the last verdict against a stricter limit. It does nothing if the
// judge was created without a limit.
func (j *Judge) CheckLongestWait(now time.Time, limit time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.changeLimit > 0 && j.verdict.LongestWait > limit {
		j.addViolationLocked(now, LateChange, "the slowest", "it has taken %.1f s, want at most %v",
			j.verdict.LongestWait.Seconds(), limit)
	}
}

func (x *exemption) covers(at time.Time) bool { return x.active > 0 || at.Before(x.ended) }

func (e *envoyState) isExempt(rule Rule, sent time.Time) bool { return e.exemptions[rule].covers(sent) }

// AddViolation records that a rule was violated at a place, such as an Envoy.
func (j *Judge) AddViolation(at time.Time, rule Rule, place, format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.addViolationLocked(at, rule, place, format, args...)
}

func (j *Judge) addViolationLocked(at time.Time, rule Rule, place, format string, args ...any) {
	if key := (violationKey{rule, place}); j.reported[key] == nil {
		j.reported[key] = &violation{index: len(j.verdict.Violations)}
		j.verdict.Violations = append(j.verdict.Violations, key.describe(at, fmt.Sprintf(format, args...)))
	}
}

func (k violationKey) describe(at time.Time, text string) string {
	return fmt.Sprintf("%s: %s: %s (%s)", k.rule, k.place, text, at.UTC().Format("15:04:05.000"))
}

// HasViolationsBesides reports whether any rule other than the given ones was violated since the last verdict.
func (j *Judge) HasViolationsBesides(rules ...Rule) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	for key := range j.reported {
		if !slices.Contains(rules, key.rule) {
			return true
		}
	}
	return false
}

// ResetCounts excludes the requests and the changes so far from the next verdict. Their violations remain.
func (j *Judge) ResetCounts() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.verdict = Verdict{Violations: j.verdict.Violations}
}

// TakeVerdict returns the verdict for the time since the last call, and starts a new period.
func (j *Judge) TakeVerdict() Verdict {
	j.mu.Lock()
	defer j.mu.Unlock()
	v := j.verdict
	j.verdict, j.reported = Verdict{}, map[violationKey]*violation{}
	return v
}

// observeVersion checks a response which shows that an Envoy's version of a setting is between low and high, inclusive.
func (j *Judge) observeVersion(e *envoyState, f TenantSetting, low, high int, a Answer) {
	place := "Envoy " + e.name
	if ceiling, frozen := j.maxVersions[f]; frozen && low > ceiling {
		j.addViolationLocked(a.Sent, ChangeDuringPause, place, "it has version %d of %s, but the pause began at %d", low, f,
			ceiling)
	}
	switch floor := e.seenVersions[f]; {
	case low > j.newestVersion(f):
		j.addViolationLocked(a.Sent, WrongAnswer, place, "it has version %d of %s, which was never written", low, f)
		return
	case high < floor && (e.isExempt(VersionRegressed, a.Sent) ||
		f.Setting == Endpoint && e.isExempt(EndpointRegressed, a.Sent)):
		e.seenVersions[f] = max(1, high)
	case high < floor:
		j.addViolationLocked(a.Sent, regressionRule(f, high), place, "it has version %d of %s or an older one, after %d",
			high, f, floor)
	case low > floor:
		j.recordWait(e, j.changeOf(f, floor+1), a.Sent, true)
		e.seenVersions[f] = low
	}
	if high < j.newestVersion(f) {
		j.recordWait(e, j.changeOf(f, high+1), a.Sent, false)
	}
}

// regressionRule returns the rule that is violated when a setting goes back to the given version.
func regressionRule(f TenantSetting, version int) Rule {
	switch {
	case f.Setting == Passwords:
		return RevokedPasswordWorks
	case f.Setting == Endpoint:
		return EndpointRegressed
	case f.Setting == Policy && !RequiresPassword(f.Tenant, version):
		return OpenRoute
	}
	return VersionRegressed
}

// change is a write that every Envoy must follow.
type change struct {
	name    string
	written time.Time    // zero during the write
	holds   []*exemption // allow the change to be late at all Envoys
}

func (j *Judge) changeOf(f TenantSetting, version int) change {
	holds := []*exemption{j.lateExemptions[f.Setting]}
	if f.Setting == Policy && !RequiresPassword(f.Tenant, version) {
		holds = append(holds, j.lateExemptions[PolicyRemovals])
	}
	return change{fmt.Sprintf("version %d of %s", version, f), j.writeTimes[f][version], holds}
}

// recordWait records that an Envoy had not served a change before now, and adds a violation if the change is late. The
// violation reports the Envoy's longest wait, which distinguishes a slow change from one that never arrived.
func (j *Judge) recordWait(e *envoyState, c change, now time.Time, arrived bool) {
	if c.written.IsZero() {
		return
	}
	waited := now.Sub(c.written)
	for _, x := range append(c.holds, e.exemptions[LateChange]) {
		if x.covers(now) {
			return
		}
		waited = min(waited, now.Sub(x.ended))
	}
	j.verdict.LongestWait = max(j.verdict.LongestWait, waited)
	if j.changeLimit == 0 || waited <= j.changeLimit {
		return
	}
	text := fmt.Sprintf("%s was still missing after %.1f s", c.name, waited.Seconds())
	if arrived {
		text = fmt.Sprintf("%s arrived after %.1f s", c.name, waited.Seconds())
	}
	key := violationKey{LateChange, "Envoy " + e.name}
	j.addViolationLocked(now, key.rule, key.place, "%s", text)
	if v := j.reported[key]; waited >= v.waited {
		v.waited, j.verdict.Violations[v.index] = waited, key.describe(now, text)
	}
}
