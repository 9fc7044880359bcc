// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// slowStep takes much longer than it estimates.
type slowStep struct{ Takes time.Duration }

func (*slowStep) Estimate() time.Duration { return 2 * time.Second }

func (s *slowStep) Run(ctx context.Context, _ *study.Bench) error {
	select {
	case <-time.After(s.Takes):
	case <-ctx.Done():
	}
	return nil
}

func TestASlowStudyRunsToItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		r := runFlags{out: t.TempDir(), progress: &said}
		s := study.Study{Name: "mine", Steps: []study.Planned{{Kind: "slow", Step: &slowStep{6 * time.Minute}}}}
		if err := r.measure(t.Context(), s, nil); err != nil {
			t.Fatal(err)
		}
		run, err := result.Read(filepath.Join(r.out, "mine"))
		if err != nil || run.Partial != "" || run.Seconds != 360 {
			t.Fatalf("%v, %+v", err, run)
		}
		if !slices.Equal(run.Steps, []string{"slow: {takes: 6m0s}"}) {
			t.Errorf("the recorded steps are %q", run.Steps)
		}
		if got := said.String(); strings.Contains(got, "about 0s") || !strings.Contains(got, "slow: about 2s left") ||
			!strings.Contains(got, "slow: takes longer than estimated") {
			t.Errorf("the progress was:\n%s", got)
		}
	})
}

func TestARunWarnsOfAnOverloadedMachine(t *testing.T) {
	for load, want := range map[float64]bool{0.3: false, 3: false, 299: true} {
		var said strings.Builder
		err := warnOfLoad(&said, "mine", result.Machine{Cores: 2, Load: load})
		if err != nil || strings.HasPrefix(said.String(), "Warning: mine began on an overloaded machine") != want {
			t.Errorf("with a load of %v: %v, %q", load, err, &said)
		}
	}
}

func TestARunRecordsTheCommitOfTheHarness(t *testing.T) {
	built := &debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "vcs", Value: "git"},
		{Key: "vcs.revision", Value: "0123456789abcdef"}}}
	got := withOwnCommit(map[string]string{"fleetgate": "v1"}, built)
	if len(got) != 2 || got["loadtest"] != "01234567" {
		t.Errorf("got %v", got)
	}
	built.Settings = append(built.Settings, debug.BuildSetting{Key: "vcs.modified", Value: "true"})
	if got := withOwnCommit(map[string]string{}, built)["loadtest"]; got != "01234567-dirty" {
		t.Errorf("with uncommitted changes: got %s", got)
	}
}
