// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// harnessError is the rule that a trial violates if the test harness itself could not carry out the plan.
const harnessError judge.Rule = "error of the harness"

// trial is the run of one plan on a rig.
type trial struct {
	*rig
	ctx            context.Context
	plan           trialPlan
	random         *rand.Rand
	faults         []*fault
	undo           []func() error // functions that end the faults, called in reverse order
	endExemptions  []func(time.Time)
	beforeRecovery []func() // steps to run once the faults have ended and the replicas are ready
	afterRecovery  []func() // steps to run once the rig is healthy again
}

// fault is one of the faults of a trial.
type fault struct {
	*trial
	kind           *kind
	victim         *replica // nil if the kind has no victim
	victimLeads    bool     // the victim is the leader
	began          time.Time
	statusReplica  *replica // the replica that runs fleetgate status; nil means a replica without a fault
	finding        string
	draws          *rand.Rand // the source of its parameters
	drawn          string     // the parameters of a kind that has some
	injectPrepared func()     // set by kind.prepare
}

func (f *fault) victimName() string {
	if f.victim == nil {
		return ""
	}
	return f.victim.name
}

// abortSignal is the panic value with which must and await abort a trial, as Fatal aborts a test.
type abortSignal struct{}

// runAbortable runs a part of a trial, and reports whether the part finished without being aborted.
func runAbortable(part func()) (finished bool) {
	defer func() {
		if v := recover(); v != nil && v != (abortSignal{}) {
			panic(v)
		}
	}()
	part()
	return true
}

func (t *trial) failOnError(rule judge.Rule, place string, err error) {
	if err != nil {
		t.judge.AddViolation(time.Now(), rule, place, "%v", err)
		panic(abortSignal{})
	}
}

// must aborts the trial with a harnessError if err is not nil.
func (t *trial) must(err error) { t.failOnError(harnessError, "a step", err) }

// await polls check until it succeeds. The trial fails if Fleetgate takes too long.
func (t *trial) await(what string, check func() error) {
	t.awaitWithin(time.Now(), t.limits.heal, judge.NotHealed, what, check)
}

// confirmEffect polls check until it observes the effect of a fault, and aborts the trial if that takes too long.
func (t *trial) confirmEffect(what string, check func() error) {
	t.failOnError(harnessError, what, t.pollAbortably(t.limits.heal, what, check))
}

// awaitWithin polls check until it succeeds. If check still fails after the limit, the rule is violated. Polling then
// continues for the overtime, so that the violation distinguishes a delay from a stall. A stall aborts the trial.
func (t *trial) awaitWithin(since time.Time, limit time.Duration, rule judge.Rule, what string, check func() error) {
	var late error
	err := t.pollAbortably(time.Until(since.Add(limit+t.limits.overtime)), what, func() error {
		overdue := time.Since(since) > limit
		err := check()
		if overdue && err != nil {
			late = err
		}
		return err
	})
	took := time.Since(since).Seconds()
	if err != nil {
		t.failOnError(rule, what, fmt.Errorf("still after %.1f s: %w", took, err))
	} else if late != nil {
		t.judge.AddViolation(time.Now(), rule, what, "it took %.1f s, want at most %v: %v", took, limit, late)
	}
}

// pollAbortably is like poll, but aborts the trial as soon as any rule other than a time limit is violated.
func (t *trial) pollAbortably(limit time.Duration, what string, check func() error) error {
	began := time.Now()
	var last error
	defer func() {
		t.log.Info("waited", "for", what, "took", time.Since(began).Round(pollInterval), "because", last)
	}()
	return poll(t.ctx, limit, func() error {
		if t.judge.HasViolationsBesides(judge.LateChange, judge.MissingFinding, judge.NotHealed, judge.LateRepair,
			judge.WrongStatus) {
			panic(abortSignal{})
		}
		err := check()
		last = cmp.Or(err, last)
		return err
	})
}

// expect returns nil if a condition holds, and a formatted error otherwise.
func expect(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// undoAtEnd registers end to be called when the faults end, and aborts the trial if err is not nil. Its parameters
// match the results of the functions that inject a lasting fault.
func (t *trial) undoAtEnd(end func() error, err error) {
	if end != nil {
		t.undo = append(t.undo, end)
	}
	t.must(err)
}

// run injects the faults of a plan, ends them, and returns the trial's result.
func (r *rig) run(ctx context.Context, p trialPlan) result.Trial {
	t := &trial{rig: r, ctx: ctx, plan: p, random: rand.New(rand.NewPCG(r.seed, uint64(p.number)))}
	began, used, counting := time.Now(), readCPUUsage(), false
	injected := runAbortable(func() {
		if !r.logsTrimmed && p.hasKind(func(k *kind) bool { return k.needsSnapshot }) {
			t.trimLogs()
		}
		t.prepareFaults()
		t.chooseVictims()
		if p.hitsOneCluster() { // Churn caused by earlier trials must not count against this trial.
			t.await("rest", r.churn.checkSettled)
			r.judge.ResetCounts()
		}
		r.churn.takeCounts()
		began, counting = time.Now(), true
		t.inject()
		t.holdFaults()
	})
	ended := time.Now()
	if t.endFaults() && injected {
		runAbortable(t.awaitRecovery)
	}
	out := p.initialResult()
	if counting {
		c := t.judgeChurn()
		out.Leaders, out.Moves, out.Lists = c.LeaderChanges, c.Moves, c.Lists
	}
	v := r.judge.TakeVerdict()
	out.Cores = math.Round(100*busyCoresSince(used)) / 100
	out.Lasted, out.Healed = roundedSeconds(ended.Sub(began)), roundedSeconds(time.Since(ended))
	out.Wait, out.Requests, out.Lost, out.LostBy = roundedSeconds(v.LongestWait), v.Requests, sumCounts(v.Lost), v.Lost
	for _, text := range v.Violations {
		out.Failures = append(out.Failures, strings.ReplaceAll(text, r.testbed.dir, ""))
	}
	for i, f := range t.faults {
		out.Faults[i].Drawn = f.drawn
		out.Faults[i].Leader, out.Faults[i].Finding = f.victimLeads, strings.ReplaceAll(f.finding, r.testbed.dir, "")
	}
	return out
}

func (t *trial) prepareFaults() {
	for i, k := range t.plan.kinds {
		f := &fault{trial: t, kind: k, draws: parameterSource(t.seed, t.plan.number, i)}
		t.faults = append(t.faults, f)
		if k.prepare != nil {
			k.prepare(f)
		}
	}
}

// judgeChurn checks and returns the churn that was counted since the first fault was injected.
func (t *trial) judgeChurn() judge.Churn {
	c := t.churn.takeCounts()
	if t.plan.hitsOneCluster() {
		t.judge.CheckContained(time.Now(), c, clusterName)
	}
	if t.plan.kinds[0].harmless {
		t.judge.CheckLongestWait(time.Now(), harmlessChangeLimit)
		t.judge.CheckNoMoves(time.Now(), c, clusterName)
	}
	return c
}

// initialResult returns a trial result with only the fields that the plan determines.
func (p trialPlan) initialResult() result.Trial {
	t := result.Trial{Number: p.number, Replicas: p.replicas, Edges: p.edges()}
	for _, k := range p.kinds {
		t.Faults = append(t.Faults, result.Fault{Kind: k.name})
	}
	return t
}

func roundedSeconds(d time.Duration) float64 { return d.Round(100 * time.Millisecond).Seconds() }

// suspendRule suspends a rule for the given Envoys until the faults end.
func (t *trial) suspendRule(rule judge.Rule, envoys ...*envoy) {
	for _, e := range envoys {
		t.endExemptions = append(t.endExemptions, t.judge.SuspendRule(e.name, rule))
	}
}

// inject starts the trial's faults. After each fault, it changes all settings of all tenants.
func (t *trial) inject() {
	if t.plan.losesMajority() {
		t.endExemptions = append(t.endExemptions, t.judge.AllowLate(allButEndpoints...))
	}
	for i, f := range t.faults {
		if i > 0 {
			pause(t.ctx, t.plan.gap)
		}
		for _, x := range f.kind.exemptions {
			t.suspendRule(x.rule, x.envoys(t.rig)...)
		}
		t.log.Info("injecting", "trial", t.plan.number, "kind", f.kind.name, "victim", f.victimName(), "leads",
			f.victimLeads)
		if f.injectPrepared != nil {
			f.injectPrepared()
		} else {
			f.kind.inject(f)
		}
		f.began = time.Now()
		t.changeSettings(judge.Settings...)
	}
}

func (t *trial) changeSettings(settings ...judge.Setting) {
	t.must(t.tenants.changeAll(t.ctx, settings...))
}

// awaitChanges waits until all changes so far have reached all Envoys, except where late changes are currently allowed.
// The judge reports those that are late.
func (t *trial) awaitChanges() {
	mark := t.judge.NewestVersions()
	t.failOnError(judge.NotHealed, "changes", t.pollAbortably(t.limits.heal, "changes", func() error {
		lacking := t.judge.DescribeMissing(mark)
		return expect(lacking == "", "%s", lacking)
	}))
}

// holdFaults keeps the faults active until the pending changes have arrived, the expected findings have appeared, and
// the planned time has passed.
func (t *trial) holdFaults() {
	t.awaitChanges()
	for _, f := range t.faults {
		if f.kind.findingPattern != "" {
			f.awaitFinding()
		}
	}
	for end := t.faults[0].began.Add(t.plan.minDuration); time.Now().Before(end) && !t.judge.HasViolationsBesides(); {
		if !pause(t.ctx, min(time.Until(end), 10*time.Second)) {
			return
		}
		if time.Now().Before(end) {
			t.changeSettings(judge.Settings...)
		}
	}
}

// awaitFinding waits until fleetgate status reports the fault.
func (f *fault) awaitFinding() {
	pattern := strings.NewReplacer("POD", f.a.pod, "VICTIM", f.victimName()).Replace(f.kind.findingPattern)
	// Without a majority there is no leader, and only a leader has the reports of other replicas.
	if f.plan.losesMajority() {
		pattern += "|" + noLeaderPattern
	}
	names, at := regexp.MustCompile(pattern), f.statusReplica
	if at == nil {
		at = f.nonVictims()[0]
	}
	f.awaitWithin(f.began, f.limits.finding+f.kind.detectionDelay, judge.MissingFinding, f.kind.name, func() error {
		findings, err := f.statusFindings(f.ctx, at)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(findings, names.MatchString); i >= 0 {
			f.finding = findings[i]
			return nil
		}
		return fmt.Errorf("no finding matches %q: %.300q", pattern, findings)
	})
}

// endFaults tries to end every fault, even after a failure, and reports whether all faults were ended.
func (t *trial) endFaults() bool {
	t.log.Info("ending the faults")
	all := true
	for _, undo := range slices.Backward(t.undo) {
		all = runAbortable(func() { t.must(undo()) }) && all
	}
	for _, end := range t.endExemptions {
		end(time.Now())
	}
	t.undo, t.endExemptions = nil, nil
	return all
}

// awaitRecovery waits until the rig is healthy again, and then checks that the faults have left no damage.
func (t *trial) awaitRecovery() {
	defer t.endFaults() // The afterRecovery steps may inject more faults.
	t.awaitReady(t.replicas...)
	for _, step := range t.beforeRecovery {
		step()
	}
	t.awaitHealthy()
	if len(t.afterRecovery) > 0 {
		for _, step := range t.afterRecovery {
			step()
		}
		t.awaitHealthy()
	}
	for _, e := range t.envoys() {
		t.failOnError(judge.RequestLost, "Envoy "+e.name, e.sendAllProbes(t.ctx))
	}
	t.compareStatuses()
	t.await("the history", func() error { return t.judgeHistory(t.ctx) })
}

func (t *trial) awaitHealthy() {
	t.awaitReady(t.replicas...)
	t.changeSettings(judge.Route)
	t.awaitChanges()
	t.await("the group", func() error { return t.checkHealthy(t.ctx) })
}

func (t *trial) awaitReady(replicas ...*replica) {
	t.await("readiness", func() error { return checkAllReady(t.ctx, replicas) })
}

// forEachReplica calls do for each of the given replicas, and aborts the trial if any call fails.
func (t *trial) forEachReplica(replicas []*replica, do func(*replica) error) {
	var err error
	for _, p := range replicas {
		err = errors.Join(err, do(p))
	}
	t.must(err)
}
