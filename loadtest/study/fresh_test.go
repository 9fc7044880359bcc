// SPDX-License-Identifier: Apache-2.0

package study

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// starters returns Fleetgate and a peer, which write their starts and stops to log. The peer's start returns broken.
func starters(log *[]string, broken error) []Starter {
	starter := func(name string, peer bool, err error) Starter {
		return Starter{Name: name, Peer: peer, Start: func(context.Context) (*Subject, func() error, error) {
			*log = append(*log, "start "+name)
			return &Subject{Name: name, Peer: peer}, func() error { *log = append(*log, "stop "+name); return nil }, err
		}}
	}
	return []Starter{starter("ours", false, nil), starter("theirs", true, broken)}
}

func TestFreshSubjectsNeverRunTogether(t *testing.T) {
	for name, c := range map[string]struct {
		study     string
		broken    error
		log, note string
		series    int
		fails     bool
	}{
		"both":         {study: "steps: [anew]", log: "start ours, stop ours, start theirs, stop theirs", series: 2},
		"alone":        {study: "alone: true\nsteps: [anew]", log: "start ours, stop ours", series: 1},
		"a step fails": {study: "steps: [anew: {fails: true}]", log: "start ours, stop ours", series: 1, fails: true},
		"the peer does not start": {study: "steps: [anew]", broken: errors.New("no chart"),
			log: "start ours, stop ours, start theirs", note: "theirs was measured only in part: no chart", series: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log []string
				run, err := Run(t.Context(), parse(t, c.study), Options{Fresh: starters(&log, c.broken)})
				if strings.Join(log, ", ") != c.log || strings.Join(run.Notes, "") != c.note ||
					len(run.Series) != c.series || (err != nil) != c.fails {
					t.Errorf("%v, %q, %+v", err, log, run)
				}
			})
		})
	}
}

func TestAFreshStudyNeedsLocalClusters(t *testing.T) {
	_, err := Run(t.Context(), parse(t, "steps: [anew]"), Options{Subjects: []*Subject{{Name: "ours"}}})
	if err == nil || !strings.Contains(err.Error(), "pass --local") {
		t.Error(err)
	}
}

func TestMeasurementsAreSavedDuringAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var saved []int
		run, err := Run(t.Context(), parse(t, "steps: [count: {to: 3, every: 7s}]"), Options{Save: func(r *result.Run) {
			if r.Partial != "unfinished" {
				t.Errorf("a run in progress is saved as %q", r.Partial)
			}
			saved = append(saved, len(r.Series[0].Values))
		}})
		if err != nil || run.Partial != "" || !slices.Equal(saved, []int{1, 2, 3}) {
			t.Errorf("%v, %q, saved %v values", err, run.Partial, saved)
		}
	})
}
