// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"testing"

	"github.com/fleetgate/fleetgate/xds"
)

func TestRunningTrustsOnlyConnectedProxies(t *testing.T) {
	for name, c := range map[string]struct {
		second xds.Report
		dead   bool
		index  uint64
		heard  bool
	}{
		"one is slow":    {xds.Report{Proxy: "b", Connected: true, Acked: 5}, false, 5, true},
		"one has left":   {xds.Report{Proxy: "b", Acked: 9}, false, 0, true},
		"one is unknown": {xds.Report{Proxy: "c", Connected: true, Acked: 9}, false, 0, true},
		"one rejects":    {xds.Report{Proxy: "b", Connected: true, Acked: 9, Rejected: []xds.Rejection{{}}}, false, 0, true},
		"a dead replica": {xds.Report{Proxy: "b", Connected: true, Acked: 9}, true, 0, false},
	} {
		leader := newAcks()
		leader.receive(reportBatch{Session: "a@1", Reports: []xds.Report{{Proxy: "a", Connected: true, Acked: 9}, c.second}})
		leader.refreshProxyPresence(func(string) bool { return !c.dead }, nil)
		if index, heard := leader.runningIndex("", []string{"a", "b"}); index != c.index || heard != c.heard {
			t.Errorf("%s: index %d, heard %v", name, index, heard)
		}
	}
}
