// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// stallingRelease is v0.6.0, which has the knownStalls.
const stallingRelease = "942debe7"

const knownStallsSeed = 1

// knownStalls lists, for each stall, the kind of fault, the parameters that trigger the stall, and the failure that the
// judge must report.
var knownStalls = []struct {
	name, kind string
	meets      func(*rand.Rand) bool
	failure    string
}{
	{"an Envoy reconnects to a follower that cannot call out", "one-way-drawn", func(random *rand.Rand) bool {
		c := drawOneWayCut(random)
		return c.outward && !c.allPackets && !c.onePeer && c.envoy == "reconnects"
	}, `^late change: Envoy b: .* still missing after [4-6]\d\.`},
	{"deleted grants wait for an operator", "delete-unseen", func(random *rand.Rand) bool {
		counts, o := drawDeletions(random), drawOutage(random)
		return o.expiry && o.how == "refused" &&
			slices.ContainsFunc(counts, func(c deletionCount) bool { return c.kind == referenceGrant && c.deleted == 3 }) &&
			!slices.ContainsFunc(counts, func(c deletionCount) bool { // These would trigger other bugs of that release.
				return c.kind.finalized || c.kind != referenceGrant && c.deleted > 1
			})
	}, `^late change: Envoy .: the deletion of (route-and-)?grant-.* still missing after [4-6]\d\.`},
	{"a deleted route waits for a slow API server", "delete-slow", func(random *rand.Rand) bool {
		counts := drawDeletions(random)
		return drawSlowness(random).answer == "silence" && len(counts) == 1 && counts[0].kind == plainRoute
	}, `^late change: Envoy .: the deletion of route-.* still missing after [4-6]\d\.`},
	{"a failover needs DNS", "dns-leader-lost", func(random *rand.Rand) bool {
		d := drawLeaderLoss(random)
		return d.share == 1 && !d.servFail && d.with == "a lost node" && d.restarted
	}, `^late change: `},
	{"the leader walks back through its log", "long-log", func(random *rand.Rand) bool {
		r := drawLongRepair(random)
		return r.damage == "a damaged store" && r.down > 5*time.Second && time.Duration(r.entries)*r.roundTrip > time.Minute
	}, `^late repair: `},
}

// TestMeasureFaultsFindKnownStalls shows that the study can fail. For each stall of a release, it runs the first trial
// whose parameters trigger that stall.
func TestMeasureFaultsFindKnownStalls(t *testing.T) {
	var plans []trialPlan
	for _, stall := range knownStalls {
		kinds, err := kindsNamed([]string{stall.kind})
		if err != nil {
			t.Fatal(err)
		}
		p := trialPlan{number: 1, kinds: kinds, replicas: 3, leaderFault: -1}
		for ; !stall.meets(parameterSource(knownStallsSeed, p.number, 0)); p.number++ {
			if p.number == 100000 {
				t.Fatalf("%s no longer draws this case: %s", stall.kind, stall.name)
			}
		}
		plans = append(plans, p)
	}
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		t.Skip("takes ten minutes: make measure does it")
	}
	program, err := build.EarlierProgram(t.Context(), stallingRelease, t.Output())
	if err != nil {
		t.Fatal(err)
	}
	s := startTestbed(t, program, defaultLimits, knownStallsSeed, plans)
	for i, stall := range knownStalls {
		t.Run(stall.name, func(t *testing.T) {
			var failures []string
			s.run(t.Context(), plans[i:i+1], 1, func(trial result.Trial, logs string) {
				printTrial(t.Output(), trial, logs)
				failures = trial.Failures
			})
			if !slices.ContainsFunc(failures, regexp.MustCompile(stall.failure).MatchString) {
				t.Errorf("no failure matches %q", stall.failure)
			}
		})
	}
	s.keepLogs.Store(t.Failed())
}
