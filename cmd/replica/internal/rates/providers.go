// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"
	"log/slog"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// providersCall asks a replica which identity providers fail for the proxies of some fleets that it serves.
const providersCall call.Call[[]string, failuresByFleet] = "provider-failures"

// freshCall is like providersCall, but includes the latest errors of backends. Its answer has an entry, possibly empty,
// for each fleet in which an agent has answered.
const freshCall call.Call[[]string, failuresByFleet] = "fresh-failures"

// reconnectCall makes a replica forward traffic.Query.Reconnect to the agents of some fleets.
const reconnectCall call.Call[[]string, failuresByFleet] = "reconnect-clients"

type failuresByFleet = map[string][]traffic.ProviderFailure

// ProviderFailures returns the identity providers that fail, by fleet, with one entry for each proxy that says so. The
// result leaves out the proxies whose agent or replica does not answer in time, or runs an earlier release.
func (m Meter) ProviderFailures(ctx context.Context, fleets []string) map[string][]traffic.ProviderFailure {
	return m.askReplicas(ctx, providersCall, fleets)
}

// FreshFailures is like ProviderFailures, but includes the latest requests, and each fleet that answers.
func (m Meter) FreshFailures(ctx context.Context, fleets []string) map[string][]traffic.ProviderFailure {
	return m.askReplicas(ctx, freshCall, fleets)
}

// AskToReconnect makes the Envoys of some fleets ask their clients to reconnect, for a few seconds.
func (m Meter) AskToReconnect(ctx context.Context, fleets []string) {
	if len(fleets) > 0 {
		m.askReplicas(ctx, reconnectCall, fleets)
	}
}

func (m Meter) askReplicas(ctx context.Context, c call.Call[[]string, failuresByFleet],
	fleets []string) failuresByFleet {
	g, err := m.Member()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, replicaAnswerTimeout)
	defer cancel()
	return gatherByFleet(m.Log, m.Replicas(), func(replica string) failuresByFleet {
		answer, _ := c.Ask(ctx, g, replica, fleets)
		return answer
	})
}

// failures returns the handler that sends a query about providers to the agents of some fleets.
func (a Agents) failures(q traffic.Query) func(context.Context, []string) (failuresByFleet, error) {
	q.Providers = true
	question, _ := json.Marshal(q) // It has only flags.
	return func(ctx context.Context, fleets []string) (failuresByFleet, error) {
		return gatherByFleet(slog.Default(), fleets, func(fleet string) failuresByFleet {
			out := failuresByFleet{}
			for _, body := range a.askAll(ctx, fleet, question) {
				var answer traffic.Answer
				if json.Unmarshal(body, &answer) == nil && (q.Fresh || len(answer.Providers) > 0) {
					out[fleet] = append(out[fleet], answer.Providers...)
				}
			}
			return out
		}), nil
	}
}
