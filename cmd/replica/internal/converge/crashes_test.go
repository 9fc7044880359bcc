// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

// TestACrashInTheFutureIsDatedByItsFirstReport also checks that any other crash keeps its time.
func TestACrashInTheFutureIsDatedByItsFirstReport(t *testing.T) {
	first := time.Unix(10000, 0)
	now, past, leader := first, first.Add(-time.Hour), newAcks()
	leader.now = func() time.Time { return now }
	var hooked *xds.Crashes
	leader.hooks.Crashed = func(r xds.Report) { hooked = r.Crashes }
	sent := &xds.Crashes{Total: 2, Last: []xds.Crash{{ID: "a", Time: past}, {ID: "b", Time: first.Add(time.Hour)}}}
	for range 2 {
		leader.receive(reportBatch{Session: "a@1",
			Reports: []xds.Report{{Fleet: "c/ns/gw", Proxy: "p", Connected: true, Crashes: sent}}})
		for _, got := range []*xds.Crashes{leader.Crashes("c/ns/gw", "p"), hooked} {
			if !got.Last[0].Time.Equal(past) || !got.Last[1].Time.Equal(first) {
				t.Errorf("at %v, the crashes are %v", now, got.Last)
			}
		}
		now = now.Add(time.Minute)
	}
}
