// SPDX-License-Identifier: Apache-2.0

// Package study parses and runs studies. A study is a short YAML file with the question that it answers, in one
// sentence, and steps.
//
//	about: How long until a new route answers?
//	steps:
//	- new-routes: {count: 3000, every: 5ms}
//	quick:
//	- new-routes: {count: 100, every: 5ms}
//
// This package does not implement any steps. Callers pass the available Kinds to Parse.
package study

import (
	"context"
	"time"
)

// Study is a parsed study file.
type Study struct {
	Name  string // of the file, without its extension
	About string // the question that the study answers, in one sentence
	Steps []Planned
	Quick []Planned // a short form that takes a minute or two
	Needs Need      // the highest need of its steps
	Alone bool      // peers are not measured
}

// Planned is a step of a study, with the name of its kind.
type Planned struct {
	Kind string
	Step Step
}

// Step is one step of a study. It is a pointer to a struct whose fields can be set in a study file.
type Step interface {
	// Estimate returns roughly how long the step takes per subject.
	Estimate() time.Duration
	// Run executes the step and records its measurements. If ctx is cancelled, Run returns promptly, and the values
	// recorded until then are kept.
	Run(ctx context.Context, b *Bench) error
}

// Kind is a kind of step.
type Kind struct {
	// About says what the step does, and what its fields mean. Their names are in backquotes.
	About string
	// Needs is what the step requires.
	Needs Need
	// New returns a step with default settings.
	New func() Step
}

// Kinds maps names to kinds of steps. Study files use these names: lower case, with hyphens between words.
type Kinds map[string]Kind

// Need is what a step requires. Each need includes those before it.
type Need int

// The needs, from the least to the most.
const (
	Nothing Need = iota // the step starts everything that it measures; it runs once, without a subject
	Gateway             // a Gateway, and permission to create routes for it; the step runs for each subject
	Local               // an installation on a local Kubernetes cluster into which the step may inject faults
	Fresh               // a new local cluster for each subject, with nothing else in it; it is discarded afterwards
)

func (n Need) String() string {
	return [...]string{"nothing", "a Gateway", "a local installation in which it may inject faults",
		"a new local cluster for each subject"}[n]
}

// plan returns the steps of the quick or the full form.
func (s Study) plan(quick bool) []Planned {
	if quick {
		return s.Quick
	}
	return s.Steps
}

// Estimate returns roughly how long the study takes per subject.
func (s Study) Estimate(quick bool) time.Duration {
	var sum time.Duration
	for _, p := range s.plan(quick) {
		sum += p.Step.Estimate()
	}
	return sum
}
