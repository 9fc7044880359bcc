// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

// withoutFutureTimes returns a copy of a proxy's crashes, with each time capped at now and at its previously known
// value. A pod's clock may be ahead, and its crash would count as recent until the leader's clock has caught up.
func withoutFutureTimes(reported, known *xds.Crashes, now time.Time) *xds.Crashes {
	if !reported.Valid() {
		return reported
	}
	out := &xds.Crashes{Total: reported.Total, Last: slices.Clone(reported.Last)}
	for i := range out.Last {
		crash, latest := &out.Last[i], now.UTC().Truncate(time.Second)
		if known != nil {
			if j := slices.IndexFunc(known.Last, func(c xds.Crash) bool { return c.ID == crash.ID }); j >= 0 {
				latest = known.Last[j].Time
			}
		}
		if crash.Time.After(latest) {
			crash.Time = latest
		}
	}
	return out
}
