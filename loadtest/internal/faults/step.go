// SPDX-License-Identifier: Apache-2.0

// Package faults implements the fault injection study. It injects real faults into real replicas, Envoys, network links
// and disks (package machine) while the configuration keeps changing, and checks every response during the faults
// (package judge).
//
// A testbed has the API servers and several rigs, each of which is one Fleetgate installation. The rigs run the trials
// of a seeded schedule, one trial at a time per rig. A trial injects one or two kinds of faults, which the files
// kinds_*.go define.
package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// Step implements the `faults` step of a study. Its fields are the step's settings.
type Step struct {
	Count int      // the number of faults to inject; a pair counts as two
	Rigs  int      // the number of rigs that run concurrently
	Kinds []string // the kinds of faults to choose from; empty means all kinds
	// Trials, if not empty, selects the trials to run by their numbers. The seed and the other fields determine the
	// schedule that the numbers refer to.
	Trials   []int
	Program  string // the fleetgate binary to test; "" means the binary next to this program
	Previous string // the binary to upgrade from; "" means the previous release, built from Git history
	Optional bool   // if this computer cannot inject faults, end with a note instead of an error
}

// meanFaultDuration is the mean time that a trial takes for each fault.
const meanFaultDuration = 25 * time.Second

// Estimate implements study.Step.
func (s *Step) Estimate() time.Duration {
	return 30*time.Second + time.Duration(s.Count)*meanFaultDuration/time.Duration(max(1, s.Rigs))
}

// Run implements study.Step.
func (s *Step) Run(ctx context.Context, b *study.Bench) error {
	plans, err := s.selectPlans(b.Seed)
	if err != nil {
		return err
	}
	if err := machine.CheckSupport(); errors.Is(err, machine.ErrUnsupported) && s.Optional {
		b.Note("No fault was injected: %v.", err)
		_, _ = fmt.Fprintln(os.Stderr, "faults: SKIPPED:", err)
		return nil
	} else if err != nil {
		return err
	}
	programs, err := findPrograms(ctx, s.Program, s.Previous, plans)
	if err != nil {
		return err
	}
	b.Note("%s%s.", programNote, programs.version)
	site, err := newTestbed(ctx, programs, defaultLimits, b.Seed, plans)
	if err != nil {
		return err
	}
	done, failed, used := 0, 0, readCPUUsage()
	site.run(ctx, plans, max(1, s.Rigs), func(t result.Trial, logs string) {
		done++
		if len(t.Failures) > 0 {
			failed++
		}
		recordTrial(b, t)
		printTrial(os.Stderr, t, logs)
		b.Progress(float64(done) / float64(len(plans)))
	})
	b.For(result.Fleetgate).Record(loadMetric, nil, busyCoresSince(used))
	site.close()
	if failed > 0 {
		return fmt.Errorf("%d of %d trials have failed; repeat one with --set trials=[NUMBER]", failed, done)
	}
	return nil
}

const programNote, loadMetric = "The control plane is ", "fault-load"

func (s *Step) selectPlans(seed uint64) ([]trialPlan, error) {
	kinds, err := kindsNamed(s.Kinds)
	if err != nil {
		return nil, err
	}
	plans := slices.DeleteFunc(scheduleTrials(seed, kinds, s.Count), func(p trialPlan) bool {
		return len(s.Trials) > 0 && !slices.Contains(s.Trials, p.number)
	})
	return plans, expect(len(plans) > 0, "the schedule has no such trials: raise count")
}

func recordTrial(b *study.Bench, t result.Trial) {
	b.Trial(t)
	bench, size := b.For(result.Fleetgate), map[string]int{"faults": len(t.Faults)}
	bench.Record("fault-wait", size, t.Wait)
	bench.Record("fault-healed", size, t.Healed)
	bench.Record("fault-failures", size, float64(len(t.Failures)))
}

// printTrial prints a summary line for a trial, and a line for each failure.
func printTrial(w io.Writer, t result.Trial, logs string) {
	verdict, details := "ok  ", ""
	if len(t.Failures) > 0 {
		verdict, details = "FAIL", fmt.Sprintf("     %s\n     logs: %s\n", strings.Join(t.Failures, "\n     "), logs)
	}
	if t.Lost > 0 {
		details = fmt.Sprintf("     unanswered: %v\n%s", t.LostBy, details)
	}
	_, _ = fmt.Fprintf(w, "\r%s trial %d, %d replicas, %s: lasted %.1f s, changes took %.1f s, well after %.1f s; "+
		"%d moves, %d leaders, %d lists\n%s", verdict, t.Number, t.Replicas, faultNames(t), t.Lasted, t.Wait, t.Healed,
		sumCounts(t.Moves), t.Leaders, sumCounts(t.Lists), details)
}

func sumCounts(counts map[string]int) (sum int) {
	for _, n := range counts {
		sum += n
	}
	return sum
}

func faultNames(t result.Trial) string {
	var names []string
	for _, f := range t.Faults {
		if f.Leader {
			f.Kind += " (leader)"
		}
		if f.Drawn != "" {
			f.Kind += " (" + f.Drawn + ")"
		}
		names = append(names, f.Kind)
	}
	return strings.Join(names, " + ")
}
