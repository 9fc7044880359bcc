// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// Totals is the sum of the counters of some proxies.
type Totals struct {
	traffic.Totals
	Proxies int
}

// Totals returns the counters of each fleet for the drain of a member cluster.
func (m Meter) Totals(ctx context.Context, fleets []string, cluster string) (out []Totals) {
	requests := make([]request, len(fleets))
	for i, fleet := range fleets {
		requests[i] = request{Fleet: fleet, SentTo: cluster}
	}
	for _, fleet := range m.ask(ctx, requests) {
		out = append(out, Totals{fleet.Totals, fleet.Proxies})
	}
	return out
}

// totalsOf returns the counters in the answer of an agent. It counts no proxy if there are none, as with an agent of an
// earlier release.
func totalsOf(body []byte) sum {
	var answer traffic.Answer
	if json.Unmarshal(body, &answer) != nil || answer.Totals == nil {
		return sum{}
	}
	return sum{Proxies: 1, Totals: *answer.Totals}
}
