// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/steps"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

// TestMeasureContour: Contour serves the tenants of the step saas, and follows each kind of change.
func TestMeasureContour(t *testing.T) {
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		t.Skip("make measure runs it: Contour takes minutes to build")
	}
	s, err := study.Parse("contour", []byte(`{about: Contour, steps: [saas: {tenants: [20], rounds: 1, changes: 2,
  additions: 1, early: 1, round: 1s, patience: 30s}]}`), steps.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	clusters := subject.Clusters{Beside: filepath.Join(t.TempDir(), "rig"), Progress: os.Stderr}
	run, err := study.Run(t.Context(), s, study.Options{Fresh: []study.Starter{clusters.Peer("contour", Contour)}})
	if err != nil {
		t.Fatal(err)
	}
	for _, metric := range []string{"tenant-ready", "early-tenant-ready", "renewal-visible", "change-visible",
		"endpoint-visible", "policy-enforced"} {
		if !slices.ContainsFunc(run.Series, func(s result.Series) bool { return s.Metric == metric }) {
			t.Errorf("there is no %s: %q", metric, run.Notes)
		}
	}
}
