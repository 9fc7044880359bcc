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

// notInjected fails a trial in which the harness could not do what it had planned.
const notInjected judge.Rule = "error of the harness"

// trial is the run of one plan on a rig.
type trial struct {
	*rig
	ctx    context.Context
	plan   plan
	random *rand.Rand
	faults []*fault
	undo   []func() error // ends the faults, last first
	ends   []func(time.Time)
	after  []func() // run once all is well again
}

// fault is one of the faults of a trial.
type fault struct {
	*trial
	kind    *kind
	victim  *replica // of a kind that has one
	leads   bool     // the victim is the leader
	began   time.Time
	witness *replica // where status is run; nil = at a replica without a fault
	finding string
}

func (f *fault) victimName() string {
	if f.victim == nil {
		return ""
	}
	return f.victim.name
}

// abandoned is the value with which must and await leave a trial, as a test's Fatal does.
type abandoned struct{}

// attempt runs a part of a trial, and reports whether it has come to its end.
func attempt(part func()) (finished bool) {
	defer func() {
		if v := recover(); v != nil && v != (abandoned{}) {
			panic(v)
		}
	}()
	part()
	return true
}

func (t *trial) fail(rule judge.Rule, place string, err error) {
	if err != nil {
		t.judge.Violate(time.Now(), rule, place, "%v", err)
		panic(abandoned{})
	}
}

// must abandons the trial if a step of the harness has failed.
func (t *trial) must(err error) { t.fail(notInjected, "a step", err) }

// await abandons the trial unless Fleetgate makes a check succeed in time. It gives up once another rule is broken.
func (t *trial) await(what string, check func() error) {
	t.awaitFor(t.limits.heal, judge.NotHealed, what, check)
}

// confirm abandons the trial unless a check finds the effect of a fault.
func (t *trial) confirm(what string, check func() error) {
	t.awaitFor(t.limits.heal, notInjected, what, check)
}

func (t *trial) awaitFor(limit time.Duration, rule judge.Rule, what string, check func() error) {
	began := time.Now()
	var last error
	defer func() { t.log.Info("waited", "for", what, "took", time.Since(began).Round(tick), "because", last) }()
	t.fail(rule, what, poll(t.ctx, limit, func() error {
		if t.judge.Broken() {
			panic(abandoned{})
		}
		err := check()
		last = cmp.Or(err, last)
		return err
	}))
}

// expect returns an error with a message unless a condition holds.
func expect(holds bool, format string, args ...any) error {
	if holds {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// untilEnd takes the results of an injection that lasts: the function that ends it, and its error.
func (t *trial) untilEnd(end func() error, err error) {
	if end != nil {
		t.undo = append(t.undo, end)
	}
	t.must(err)
}

// run injects the faults of a plan, ends them, and returns the judgement.
func (r *rig) run(ctx context.Context, p plan) result.Trial {
	t := &trial{rig: r, ctx: ctx, plan: p, random: rand.New(rand.NewPCG(r.seed, uint64(p.number)))}
	began, used, counting := time.Now(), readUsage(), false
	injected := attempt(func() {
		if !r.trimmed && p.any(func(k *kind) bool { return k.snapshot }) {
			t.trimLogs()
		}
		t.chooseVictims()
		if p.hitsOneCluster() { // what earlier trials have set off must not count
			t.await("rest", r.churn.calm)
			r.judge.ForgetWaits()
		}
		r.churn.take()
		began, counting = time.Now(), true
		t.inject()
		t.endure()
	})
	ended := time.Now()
	if t.endFaults() && injected {
		attempt(t.recover)
	}
	out := p.result()
	if counting {
		c := t.judgeChurn()
		out.Leaders, out.Moves, out.Lists = c.Leaders, c.Moves, c.Lists
	}
	v := r.judge.Verdict()
	out.Cores = math.Round(100*coresSince(used)) / 100
	out.Lasted, out.Healed = seconds(ended.Sub(began)), seconds(time.Since(ended))
	out.Wait, out.Requests, out.Lost = seconds(v.Wait), v.Requests, v.Lost
	for _, text := range v.Violations {
		out.Failures = append(out.Failures, strings.ReplaceAll(text, r.site.dir, ""))
	}
	for i, f := range t.faults {
		out.Faults[i].Leader, out.Faults[i].Finding = f.leads, strings.ReplaceAll(f.finding, r.site.dir, "")
	}
	return out
}

// judgeChurn judges and returns what was counted since the first injection.
func (t *trial) judgeChurn() judge.Churn {
	c := t.churn.take()
	if t.plan.hitsOneCluster() {
		t.judge.Contained(time.Now(), c, clusterName)
	}
	if t.plan.kinds[0].harmless {
		t.judge.Within(time.Now(), promptly)
		t.judge.Unmoved(time.Now(), c, clusterName)
	}
	return c
}

// result returns the part of a trial's result that its plan decides.
func (p plan) result() result.Trial {
	t := result.Trial{Number: p.number, Replicas: p.replicas}
	for _, k := range p.kinds {
		t.Faults = append(t.Faults, result.Fault{Kind: k.name})
	}
	return t
}

func seconds(d time.Duration) float64 { return d.Round(100 * time.Millisecond).Seconds() }

// excuse suspends a rule for Envoys until the faults end.
func (t *trial) excuse(rule judge.Rule, envoys ...*envoy) {
	for _, e := range envoys {
		t.ends = append(t.ends, t.judge.Excuse(e.name, rule))
	}
}

// inject begins the faults. After each, it changes all settings of all tenants.
func (t *trial) inject() {
	if t.plan.losesMajority() {
		t.excuse(judge.Late, t.envoys()...)
	}
	for i, f := range t.faults {
		if i > 0 {
			pause(t.ctx, t.plan.gap)
		}
		for _, x := range f.kind.excuses {
			t.excuse(x.rule, x.envoys(t.rig)...)
		}
		t.log.Info("injecting", "trial", t.plan.number, "kind", f.kind.name, "victim", f.victimName(), "leads", f.leads)
		f.kind.inject(f)
		f.began = time.Now()
		t.change(judge.Settings...)
	}
}

func (t *trial) change(settings ...judge.Setting) { t.must(t.tenants.changeAll(t.ctx, settings...)) }

// awaitChanges waits until all changes so far have reached the Envoys at which they may not be late.
func (t *trial) awaitChanges() {
	mark := t.judge.Mark()
	t.await("changes", func() error {
		lacking := t.judge.Lacking(mark)
		return expect(lacking == "", "%s", lacking)
	})
}

// endure lets the faults last until they are judged, and for the planned time.
func (t *trial) endure() {
	t.awaitChanges()
	for _, f := range t.faults {
		if f.kind.named != "" {
			f.awaitFinding()
		}
	}
	for end := t.faults[0].began.Add(t.plan.lasts); time.Now().Before(end) && !t.judge.Broken(); {
		if !pause(t.ctx, min(time.Until(end), 10*time.Second)) {
			return
		}
		if time.Now().Before(end) {
			t.change(judge.Settings...)
		}
	}
}

// awaitFinding waits until status names the fault.
func (f *fault) awaitFinding() {
	pattern := strings.NewReplacer("POD", f.a.pod, "VICTIM", f.victimName()).Replace(f.kind.named)
	if f.plan.losesMajority() { // only a leader has the reports of others
		pattern += "|" + noLeader
	}
	names, at := regexp.MustCompile(pattern), f.witness
	if at == nil {
		at = f.others()[0]
	}
	limit := time.Until(f.began.Add(f.limits.finding + f.kind.detection))
	f.awaitFor(limit, judge.Unnamed, f.kind.name, func() error {
		findings, err := f.status(f.ctx, at)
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

// endFaults ends all faults, even if some cannot be ended, and reports whether all were.
func (t *trial) endFaults() bool {
	t.log.Info("ending the faults")
	all := true
	for _, undo := range slices.Backward(t.undo) {
		all = attempt(func() { t.must(undo()) }) && all
	}
	for _, end := range t.ends {
		end(time.Now())
	}
	t.undo, t.ends = nil, nil
	return all
}

// recover waits until all is well, and judges what has remained.
func (t *trial) recover() {
	defer t.endFaults() // those that the later steps inject
	t.awaitWell()
	if len(t.after) > 0 {
		for _, step := range t.after {
			step()
		}
		t.awaitWell()
	}
	for _, e := range t.envoys() {
		t.fail(judge.Lost, "Envoy "+e.name, e.sweep(t.ctx))
	}
	t.await("the history", func() error { return t.judgeHistory(t.ctx) })
}

func (t *trial) awaitWell() {
	t.awaitReady(t.replicas...)
	t.change(judge.Route)
	t.awaitChanges()
	t.await("the group", func() error { return t.well(t.ctx) })
}

func (t *trial) awaitReady(replicas ...*replica) {
	t.await("readiness", func() error { return allReady(t.ctx, replicas) })
}

// each calls a function for some replicas, and abandons the trial if it fails.
func (t *trial) each(replicas []*replica, do func(*replica) error) {
	var err error
	for _, p := range replicas {
		err = errors.Join(err, do(p))
	}
	t.must(err)
}
