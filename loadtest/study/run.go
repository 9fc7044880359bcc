// SPDX-License-Identifier: Apache-2.0

package study

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// Options configures a run.
type Options struct {
	Quick    bool
	Seed     uint64
	Subjects []*Subject // measured one after another; unused by studies that need no subject
	Fresh    []Starter  // instead of Subjects, for studies that need Fresh
	// Progress is called every second. May be nil.
	Progress func(Progress)
	// Save is called every few seconds and after each step with the measurements so far, so that they survive if the
	// process is killed. May be nil.
	Save func(*result.Run)
}

// Progress describes the progress of a run.
type Progress struct {
	Subject string // "" if the study needs none
	Step    string
	Left    time.Duration // estimated time until the end of the whole run
	Overdue bool          // the step has outlasted its estimate and its pace is unknown, so Left is too short
}

// Run runs a study and returns the measurements. If the run is interrupted or fails, Run returns both the error and
// what was measured until then, with the reason in Partial.
func Run(ctx context.Context, s Study, o Options) (*result.Run, error) {
	if len(s.plan(o.Quick)) == 0 {
		return nil, fmt.Errorf("%s has no quick form: add `quick:` to the study, or run it in full", s.Name)
	}
	starters, err := s.starters(o)
	if err != nil {
		return nil, err
	}
	run := result.Run{Study: s.Name, About: s.About, Quick: o.Quick, Started: time.Now().UTC(), Seed: o.Seed,
		Versions: map[string]string{}}
	r := &runner{study: s, options: o, run: run, log: newRecorder(run.Started),
		total: s.Estimate(o.Quick) * time.Duration(len(starters))}
	err = r.measureAll(ctx, starters)
	if err != nil {
		run.Partial = err.Error()
		if ctx.Err() != nil {
			run.Partial = "interrupted"
		}
	}
	return r.log.into(run), err
}

// starters returns what the study measures, in order.
func (s Study) starters(o Options) ([]Starter, error) {
	var all []Starter
	switch s.Needs {
	case Nothing:
		return []Starter{running(nil)}, nil
	case Fresh:
		if all = slices.Clone(o.Fresh); len(all) == 0 {
			return nil, fmt.Errorf("%s needs %s: pass --local", s.Name, s.Needs)
		}
	default:
		for _, subject := range o.Subjects {
			if s.Needs == Local && subject.Local == nil {
				return nil, fmt.Errorf("%s needs %s: pass --local", s.Name, s.Needs)
			}
			all = append(all, running(subject))
		}
	}
	if all = slices.DeleteFunc(all, func(of Starter) bool { return s.Alone && of.Peer }); len(all) == 0 {
		return nil, fmt.Errorf("%s needs %s", s.Name, s.Needs)
	}
	return all, nil
}

// running returns the Starter of a subject that runs already, or of none.
func running(subject *Subject) Starter {
	s := Starter{Start: func(context.Context) (*Subject, func() error, error) {
		return subject, func() error { return nil }, nil
	}}
	if subject != nil {
		s.Name, s.Peer = subject.Name, subject.Peer
	}
	return s
}

// runner is the state of one run.
type runner struct {
	study   Study
	options Options
	run     result.Run // without the measurements, which are in log
	log     *recorder
	past    time.Duration // the sum of the estimates of the completed steps
	total   time.Duration
}

// cleaning is how long the removal of a subject's objects may take.
const cleaning = 5 * time.Minute

func (r *runner) measureAll(ctx context.Context, starters []Starter) error {
	if r.study.IsJoint(r.options.Quick) && len(starters) > 1 {
		only := r.study.plan(r.options.Quick)[0]
		return r.measureJointly(ctx, starters, only, only.Step.(Joint))
	}
	for _, starter := range starters {
		if err := r.log.excuse(ctx, starter.Name, starter.Peer, r.measure(ctx, starter)); err != nil {
			return err
		}
	}
	return nil
}

// benchOf returns the bench of a subject, which may be nil, and records its version.
func (r *runner) benchOf(subject *Subject) *Bench {
	b := &Bench{Subject: subject, Seed: r.options.Seed, log: r.log}
	if subject != nil {
		b.name = subject.Name
		if subject.Version != "" {
			r.run.Versions[subject.Name] = subject.Version
		}
	}
	return b
}

func (r *runner) measure(ctx context.Context, starter Starter) (err error) {
	subject, discard, err := starter.Start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, discard()) }()
	b := r.benchOf(subject)
	if subject != nil {
		defer func() { err = errors.Join(err, r.clean(ctx, subject)) }()
	}
	for _, p := range r.study.plan(r.options.Quick) {
		r.log.progress(0)
		r.log.doing("")
		stop := r.report(b.name, p.Kind, p.Step.Estimate())
		err := p.Step.Run(ctx, b)
		stop()
		r.save()
		if err = errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("%s: %w", p.Kind, err)
		}
		r.past += p.Step.Estimate()
	}
	return nil
}

// clean deletes the objects that the steps created, even after an interrupt.
func (r *runner) clean(ctx context.Context, subject *Subject) error {
	if subject.Load == nil || r.study.Needs == Fresh {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleaning)
	defer cancel()
	if r.options.Progress != nil {
		r.options.Progress(Progress{Subject: subject.Name, Step: "cleaning up", Left: r.total - r.past})
	}
	return subject.Load.Clean(ctx)
}

func (r *runner) save() {
	if r.options.Save != nil {
		run := r.log.into(r.run)
		run.Partial = "unfinished"
		r.options.Save(run)
	}
}

// saveEvery is the number of seconds between calls of Save during a step.
const saveEvery = 10

// report calls Progress every second and at the end, and Save now and then, until stop is called.
func (r *runner) report(subject, kind string, estimate time.Duration) (stop func()) {
	began, tick, end, ended := time.Now(), time.NewTicker(time.Second), make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for seconds := 1; ; seconds++ {
			part, _ := r.log.done()
			r.tell(subject, kind, estimate, time.Since(began), part)
			if seconds%saveEvery == 0 {
				r.save()
			}
			select {
			case <-tick.C:
			case <-end:
				return
			}
		}
	}()
	return func() {
		tick.Stop()
		close(end)
		<-ended
		r.tell(subject, kind, estimate, estimate, 1)
	}
}

func (r *runner) tell(subject, kind string, estimate, elapsed time.Duration, part float64) {
	if r.options.Progress == nil {
		return
	}
	_, phase := r.log.done()
	rest, known := left(estimate, elapsed, part)
	r.options.Progress(Progress{Subject: subject, Step: cmp.Or(phase, kind), Left: r.total - r.past - estimate + rest,
		Overdue: !known})
}

// left estimates the remaining time of a step. At first, the step's own estimate determines the result; as the step
// progresses, its measured pace gains weight. Once the estimate has passed, only the pace counts. A step has no pace if
// it reports no progress, or keeps running after it has reported completion.
func left(estimate, elapsed time.Duration, done float64) (rest time.Duration, known bool) {
	byPlan := max(0, estimate-elapsed)
	if done <= 0 || done >= 1 {
		return byPlan, elapsed <= estimate
	}
	byPace := float64(elapsed) * (1 - done) / done
	weight := max(done, min(1, float64(elapsed)/float64(max(1, estimate))))
	return time.Duration(weight*byPace + (1-weight)*float64(byPlan)), true
}
