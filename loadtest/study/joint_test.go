// SPDX-License-Identifier: Apache-2.0

package study

import (
	"context"
	"slices"
	"testing"
	"time"
)

// jointStep records how many subjects each call gets.
type jointStep struct{ calls []int }

func (*jointStep) Estimate() time.Duration { return 0 }

func (c *jointStep) Run(ctx context.Context, b *Bench) error { return c.RunJointly(ctx, []*Bench{b}) }

func (c *jointStep) RunJointly(_ context.Context, all []*Bench) error {
	c.calls = append(c.calls, len(all))
	return nil
}

func TestAJointStepGetsAllSubjectsOnlyIfItIsAlone(t *testing.T) {
	for steps, want := range map[int][]int{1: {2}, 2: {1, 1, 1, 1}} {
		c := &jointStep{}
		run, err := Run(t.Context(), Study{Needs: Gateway, Steps: slices.Repeat([]Planned{{Step: c}}, steps)},
			Options{Subjects: []*Subject{{Name: "a", Version: "1"}, {Name: "b", Version: "2", Peer: true}}})
		if err != nil || !slices.Equal(c.calls, want) || len(run.Versions) != 2 {
			t.Errorf("%d steps: the calls got %v subjects, want %v; versions %v, %v", steps, c.calls, want,
				run.Versions, err)
		}
	}
}
