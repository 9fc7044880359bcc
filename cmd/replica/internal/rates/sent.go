// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// Totals is the sum of the request counters of several proxies.
type Totals struct {
	traffic.Totals
	Proxies int
}

// Totals returns, for each of the fleets, the request counters that show how much traffic the given member cluster
// still receives. They are used to follow the progress of a drain.
func (m Meter) Totals(ctx context.Context, fleets []string, cluster string) (out []Totals) {
	requests := make([]sumRatesRequest, len(fleets))
	for i, fleet := range fleets {
		requests[i] = sumRatesRequest{Fleet: fleet, SentTo: cluster}
	}
	for _, fleet := range m.sumRatesOfAllReplicas(ctx, requests) {
		out = append(out, Totals{fleet.Totals, fleet.Proxies})
	}
	return out
}

// parseTotals parses the request counters in an agent's response. If the response has no counters, as with an agent of
// an earlier release, it returns an empty sum, with Proxies set to 0.
func parseTotals(body []byte) rateSum {
	var answer traffic.Answer
	if json.Unmarshal(body, &answer) != nil || answer.Totals == nil {
		return rateSum{}
	}
	return rateSum{Proxies: 1, Totals: *answer.Totals}
}
