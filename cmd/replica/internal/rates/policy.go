// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// policyCountsCall asks a replica for the counts of a policy on the proxies that it serves. One call names all fleets,
// because a wave of a rollout may have thousands.
const policyCountsCall call.Call[policyCountsRequest, traffic.PolicyCounts] = "policy-counts"

type policyCountsRequest struct {
	Policy   string   `json:"policy"` // as in traffic.Query
	Fleets   []string `json:"fleets"`
	Firewall bool     `json:"firewall,omitempty"` // as in traffic.Query
}

// PolicyCounts returns how many requests have reached and passed a policy on the proxies of some fleets. The policy is
// named as NAMESPACE/NAME. The result leaves out the proxies whose agent or replica does not answer in time, or runs
// an earlier release.
func (m Meter) PolicyCounts(ctx context.Context, policy string, fleets []string) traffic.PolicyCounts {
	return m.askAboutPolicy(ctx, policyCountsRequest{Policy: policy, Fleets: fleets})
}

// FirewallHealth is like PolicyCounts, but asks only whether the proxies can reach the firewall of a global policy.
func (m Meter) FirewallHealth(ctx context.Context, policy string, fleets []string) traffic.PolicyCounts {
	return m.askAboutPolicy(ctx, policyCountsRequest{Policy: policy, Fleets: fleets, Firewall: true})
}

func (m Meter) askAboutPolicy(ctx context.Context, q policyCountsRequest) traffic.PolicyCounts {
	g, err := m.Member()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, replicaAnswerTimeout)
	defer cancel()
	return gatherByFleet(m.Log, m.Replicas(), func(replica string) traffic.PolicyCounts {
		answer, _ := policyCountsCall.Ask(ctx, g, replica, q)
		return answer
	})
}

func (a Agents) policyCounts(ctx context.Context, q policyCountsRequest) (traffic.PolicyCounts, error) {
	question, err := json.Marshal(traffic.Query{Policy: q.Policy, Firewall: q.Firewall})
	if err != nil {
		return nil, err
	}
	return gatherByFleet(slog.Default(), q.Fleets, func(fleet string) traffic.PolicyCounts {
		out := traffic.PolicyCounts{}
		for _, body := range a.askAll(ctx, fleet, question) {
			var answer traffic.Answer
			if json.Unmarshal(body, &answer) == nil && isPlausible(answer.Policy) {
				out[fleet] = append(out[fleet], *answer.Policy)
			}
		}
		return out
	}), nil
}

// isPlausible reports whether the count of an agent, which is untrusted, is safe to keep and to add up.
func isPlausible(c *traffic.PolicyCount) bool {
	const maxRequests, maxNameLength = 1 << 48, 64
	isSane := func(p traffic.Passage) bool {
		return min(p.Reached, p.Passed) >= 0 && max(p.Reached, p.Passed) < maxRequests
	}
	return c != nil && len(c.Agent) <= maxNameLength && isSane(c.Enforced) && isSane(c.Reported) && isSane(c.Connections)
}

// gatherByFleet calls ask for all names at once, and merges the results.
func gatherByFleet[M ~map[string][]T, T any](log *slog.Logger, names []string, ask func(name string) M) M {
	out := M{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, name := range names {
		wg.Go(func() {
			contain.Do(log, "asking the agents of proxies", func() {
				answer := ask(name)
				mu.Lock()
				defer mu.Unlock()
				for fleet, counts := range answer {
					out[fleet] = append(out[fleet], counts...)
				}
			})
		})
	}
	wg.Wait()
	return out
}
