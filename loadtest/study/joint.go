// SPDX-License-Identifier: Apache-2.0

package study

import (
	"context"
	"errors"
	"fmt"
)

// Joint is a Step that can measure several subjects at the same time, so that a slow period of the machine affects them
// equally. The runner passes it all subjects at once if it is the only step of its study.
type Joint interface {
	Step
	// RunJointly is like Run, with a bench for each subject.
	RunJointly(ctx context.Context, all []*Bench) error
}

// IsJoint reports whether the study, or its quick form, measures all subjects at once.
func (s Study) IsJoint(quick bool) bool {
	plan := s.plan(quick)
	if len(plan) != 1 || s.Needs != Gateway {
		return false
	}
	_, joint := plan[0].Step.(Joint)
	return joint
}

// measureJointly runs the only step of a study on all subjects at once. The subjects must already be running.
func (r *runner) measureJointly(ctx context.Context, starters []Starter, p Planned, step Joint) (err error) {
	var all []*Bench
	for _, starter := range starters {
		subject, _, failed := starter.Start(ctx)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, r.clean(ctx, subject)) }()
		all = append(all, r.benchOf(subject))
	}
	defer r.report("", p.Kind, r.total)()
	if err := errors.Join(step.RunJointly(ctx, all), ctx.Err()); err != nil {
		return fmt.Errorf("%s: %w", p.Kind, err)
	}
	return nil
}
