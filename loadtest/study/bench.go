// SPDX-License-Identifier: Apache-2.0

package study

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// Bench gives a step access to the subject, and records its measurements. Its methods may be called from any goroutine.
type Bench struct {
	// Subject is the installation under test; nil for steps that need none.
	Subject *Subject
	// Seed seeds all random choices, so that a run can be repeated.
	Seed uint64

	name string // of the subject for which values are recorded
	log  *recorder
}

// For returns a copy of the bench that records for another subject. Steps that start subjects themselves use it to
// compare them.
func (b *Bench) For(name string) *Bench {
	other := *b
	other.name = name
	return &other
}

// Record adds a value to a metric (one of result.Metrics) at a size, such as {"routes": 1000}.
func (b *Bench) Record(metric string, size map[string]int, value float64) {
	b.log.record(b.name, metric, size, value)
}

// Event records that something happened, such as a fault.
func (b *Bench) Event(format string, args ...any) { b.log.event(fmt.Sprintf(format, args...)) }

// Note records what readers of the results must know, such as what could not be measured. Duplicate notes are dropped.
func (b *Bench) Note(format string, args ...any) { b.log.note(fmt.Sprintf(format, args...)) }

// Excuse returns err, unless the subject is a peer and ctx is not done. Then it records err as a note and returns nil.
func (b *Bench) Excuse(ctx context.Context, err error) error {
	return b.log.excuse(ctx, b.Subject.Name, b.Subject.Peer, err)
}

// Trial records the judgement of an injected fault.
func (b *Bench) Trial(t result.Trial) {
	b.log.mu.Lock()
	defer b.log.mu.Unlock()
	b.log.trials = append(b.log.trials, t)
}

// Progress reports how much of the step is done, from 0 to 1.
func (b *Bench) Progress(part float64) { b.log.progress(part) }

// Doing names the part of a long step that begins now, for the display of progress.
func (b *Bench) Doing(format string, args ...any) { b.log.doing(fmt.Sprintf(format, args...)) }

// recorder collects the measurements of a run.
type recorder struct {
	began time.Time

	mu     sync.Mutex
	part   float64 // completed part of the current step
	phase  string  // of the current step; see Doing
	series []result.Series
	index  map[string]int // index in series, by subject, metric and size
	events []result.Event
	notes  []string
	trials []result.Trial
}

func newRecorder(began time.Time) *recorder {
	return &recorder{began: began, index: map[string]int{}}
}

func (r *recorder) record(subject, metric string, size map[string]int, value float64) {
	at := time.Since(r.began).Seconds()
	key := fmt.Sprint(subject, "\x00", metric, "\x00", size) // fmt sorts maps
	r.mu.Lock()
	defer r.mu.Unlock()
	i, known := r.index[key]
	if !known {
		i = len(r.series)
		r.index[key] = i
		r.series = append(r.series, result.Series{Subject: subject, Metric: metric, Size: maps.Clone(size)})
	}
	r.series[i].Values = append(r.series[i].Values, value)
	r.series[i].At = append(r.series[i].At, at)
}

func (r *recorder) event(label string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, result.Event{At: time.Since(r.began).Seconds(), Label: label})
}

func (r *recorder) note(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Contains(r.notes, text) {
		r.notes = append(r.notes, text)
	}
}

func (r *recorder) excuse(ctx context.Context, subject string, peer bool, err error) error {
	if err == nil || !peer || ctx.Err() != nil {
		return err
	}
	r.note(fmt.Sprintf("%s was measured only in part: %v", subject, err))
	return nil
}

func (r *recorder) progress(part float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.part = part
}

func (r *recorder) doing(phase string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase = phase
}

func (r *recorder) done() (part float64, phase string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.part, r.phase
}

// into returns run with everything that was recorded so far. Values are only appended, so the copy can share them.
func (r *recorder) into(run result.Run) *result.Run {
	r.mu.Lock()
	defer r.mu.Unlock()
	run.Seconds = time.Since(run.Started).Seconds()
	run.Series, run.Events, run.Notes = slices.Clone(r.series), slices.Clone(r.events), slices.Clone(r.notes)
	run.Trials = slices.Clone(r.trials)
	return &run
}
