// SPDX-License-Identifier: Apache-2.0

package report

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

func TestTurnsAreComparedOneByOne(t *testing.T) {
	requests, _ := result.RequestMetrics(result.NoPolicy)
	// The machine's speed varies fivefold. We need 1.25 times the peer's CPU, except in one disturbed turn.
	drifting := pair{[]float64{125, 250, 300, 500, 625}, []float64{100, 200, 300, 400, 500}}
	for _, test := range []struct {
		name, metric string
		values       pair
		lead         float64
		outcome      outcome
	}{
		{"turns", requests, drifting, 0.8, loss},
		{"no turns", "cpu-per-change", drifting, 1, tie},
		{"a side that ended early", requests, pair{drifting.ours, drifting.theirs[1:4]}, 1, tie},
		{"each side wins turns", requests, pair{[]float64{5, 5, 5, 2, 2}, []float64{4, 4, 4, 4, 4}}, 0.8, tie},
	} {
		d := newDuel(peer, result.Find(test.metric), []pair{test.values})
		if d.advantage != test.lead || d.outcome != test.outcome {
			t.Errorf("%s: a %s with a lead of %v, want a %s with %v", test.name, d.outcome, d.advantage, test.outcome,
				test.lead)
		}
	}
}
