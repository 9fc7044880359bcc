// SPDX-License-Identifier: Apache-2.0

package drains

import (
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
)

func TestWhichRecordsHoldUpAWait(t *testing.T) {
	for name, c := range map[string]struct {
		records     dns.Progress
		drain, undo bool
	}{
		"a new leader":                 {dns.Progress{}, true, true},
		"not written":                  {dns.Progress{Known: true, Waiting: 1}, true, true},
		"not read":                     {dns.Progress{Known: true, Unread: 1}, true, true},
		"its Envoys are not ready":     {dns.Progress{Known: true, Missing: 1}, false, true},
		"a last address":               {dns.Progress{Known: true, Kept: 1}, false, false},
		"a problem of another cluster": {dns.Progress{Known: true, Problem: "refused"}, false, false},
	} {
		drain, undo := pending(c.records, 100), pending(c.records, 0)
		if (drain != "") != c.drain || (undo != "") != c.undo {
			t.Errorf("%s: a drain waits for %q, and its end for %q", name, drain, undo)
		}
	}
}
