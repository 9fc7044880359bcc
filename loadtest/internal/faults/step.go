// SPDX-License-Identifier: Apache-2.0

// Package faults implements the study of that name. It injects real faults into real replicas, Envoys, links and disks
// (package machine), under steady changes, and has every answer judged while they last (package judge).
//
// A site has the API servers, and several rigs. Each rig runs one trial after another of a seeded schedule. A trial
// injects one or two kinds of faults, which the files kinds_*.go describe.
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

// Step is the step `faults` of studies.
type Step struct {
	Count int      // of faults; a pair counts as two
	Rigs  int      // that run side by side
	Kinds []string // to draw from; none = all
	// Trials are the numbers of the only trials to run, of the schedule that the seed and the other fields give.
	Trials   []int
	Program  string // the fleetgate to test; "" = the one beside this program
	Previous string // the one from which upgrades begin; "" = the previous release, built from the history
	Optional bool   // on a computer that cannot inject faults, the step ends with a note instead of an error
}

// trialTakes is the mean duration of a trial's fault.
const trialTakes = 25 * time.Second

// Estimate implements study.Step.
func (s *Step) Estimate() time.Duration {
	return 30*time.Second + time.Duration(s.Count)*trialTakes/time.Duration(max(1, s.Rigs))
}

// Run implements study.Step.
func (s *Step) Run(ctx context.Context, b *study.Bench) error {
	plans, err := s.plans(b.Seed)
	if err != nil {
		return err
	}
	if err := machine.Try(); errors.Is(err, machine.ErrUnsupported) && s.Optional {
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
	site, err := newSite(ctx, programs, timed, b.Seed, plans)
	if err != nil {
		return err
	}
	done, failed, used := 0, 0, readUsage()
	site.run(ctx, plans, max(1, s.Rigs), func(t result.Trial, logs string) {
		done++
		if len(t.Failures) > 0 {
			failed++
		}
		record(b, t)
		describe(os.Stderr, t, logs)
		b.Progress(float64(done) / float64(len(plans)))
	})
	b.For(result.Fleetgate).Record(loadMetric, nil, coresSince(used))
	site.close()
	if failed > 0 {
		return fmt.Errorf("%d of %d trials have failed; repeat one with --set trials=[NUMBER]", failed, done)
	}
	return nil
}

const programNote, loadMetric = "The control plane is ", "fault-load"

func (s *Step) plans(seed uint64) ([]plan, error) {
	kinds, err := kindsNamed(s.Kinds)
	if err != nil {
		return nil, err
	}
	plans := slices.DeleteFunc(schedule(seed, kinds, s.Count), func(p plan) bool {
		return len(s.Trials) > 0 && !slices.Contains(s.Trials, p.number)
	})
	return plans, expect(len(plans) > 0, "the schedule has no such trials: raise count")
}

func record(b *study.Bench, t result.Trial) {
	b.Trial(t)
	bench, size := b.For(result.Fleetgate), map[string]int{"faults": len(t.Faults)}
	bench.Record("fault-wait", size, t.Wait)
	bench.Record("fault-healed", size, t.Healed)
	bench.Record("fault-failures", size, float64(len(t.Failures)))
}

// describe prints a line for a trial, and one for each of its failures.
func describe(w io.Writer, t result.Trial, logs string) {
	verdict, details := "ok  ", ""
	if len(t.Failures) > 0 {
		verdict, details = "FAIL", fmt.Sprintf("     %s\n     logs: %s\n", strings.Join(t.Failures, "\n     "), logs)
	}
	_, _ = fmt.Fprintf(w, "\r%s trial %d, %d replicas, %s: lasted %.1f s, changes took %.1f s, well after %.1f s; "+
		"%d moves, %d leaders, %d lists\n%s", verdict, t.Number, t.Replicas, faultsOf(t), t.Lasted, t.Wait, t.Healed,
		total(t.Moves), t.Leaders, total(t.Lists), details)
}

func total(byCluster map[string]int) (sum int) {
	for _, n := range byCluster {
		sum += n
	}
	return sum
}

func faultsOf(t result.Trial) string {
	var names []string
	for _, f := range t.Faults {
		if f.Leader {
			f.Kind += " (leader)"
		}
		names = append(names, f.Kind)
	}
	return strings.Join(names, " + ")
}
