// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

func TestRunningTrustsOnlyConnectedProxies(t *testing.T) {
	for name, c := range map[string]struct {
		second xds.Report
		later  time.Duration
		index  uint64
		heard  bool
	}{
		"one is slow":    {xds.Report{Proxy: "b", Connected: true, Acked: 5}, 0, 5, true},
		"one has left":   {xds.Report{Proxy: "b", Acked: 9}, 0, 0, true},
		"one is unknown": {xds.Report{Proxy: "c", Connected: true, Acked: 9}, 0, 0, true},
		"one rejects":    {xds.Report{Proxy: "b", Connected: true, Acked: 9, Rejected: []xds.Rejection{{}}}, 0, 0, true},
		"a dead replica": {xds.Report{Proxy: "b", Connected: true, Acked: 9}, heardWithin, 0, false},
	} {
		now, leader := time.Unix(1000, 0), newAcks()
		leader.now = func() time.Time { return now }
		leader.receive(reportBatch{Session: "a@1", Reports: []xds.Report{{Proxy: "a", Connected: true, Acked: 9}, c.second}})
		now = now.Add(c.later)
		if index, heard := leader.running("", []string{"a", "b"}); index != c.index || heard != c.heard {
			t.Errorf("%s: index %d, heard %v", name, index, heard)
		}
	}
}
