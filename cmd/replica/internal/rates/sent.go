// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// Sent returns the sum of what the proxies of some fleets have sent to a member cluster, and how many have answered.
func (m Meter) Sent(ctx context.Context, fleets []string, cluster string) (sent traffic.Sent, proxies int) {
	requests := make([]request, len(fleets))
	for i, fleet := range fleets {
		requests[i] = request{Fleet: fleet, SentTo: cluster}
	}
	var total sum
	for _, fleet := range m.ask(ctx, requests) {
		total.add(fleet)
	}
	return total.Sent, total.Proxies
}

// sentOf returns the requests to a member cluster in the answer of an agent. It counts no proxy if there are none, as
// with an agent of an earlier release.
func sentOf(body []byte) sum {
	var answer traffic.Answer
	if json.Unmarshal(body, &answer) != nil || answer.Sent == nil {
		return sum{}
	}
	return sum{Proxies: 1, Sent: *answer.Sent}
}
