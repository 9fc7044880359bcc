// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// agentAnswerTimeout is how long a replica waits for answers from the agents of its proxies.
const agentAnswerTimeout = time.Second

// sumRatesCall asks a replica for the rates of the proxies that it serves.
const sumRatesCall call.Call[sumRatesRequest, rateSum] = "rates"

type sumRatesRequest struct {
	Fleet  string        `json:"fleet"`
	Keys   []traffic.Key `json:"keys"`
	SentTo string        `json:"sentTo,omitempty"` // as in traffic.Query
}

// rateSum is the sum of the request rates of several proxies.
type rateSum struct {
	Proxies int                      `json:"proxies"`
	Seconds float64                  `json:"seconds"` // the longest measurement period of any proxy
	Rates   map[traffic.Key]api.Rate `json:"rates"`   // omits the keys that had no requests
	Totals  traffic.Totals           `json:"totals,omitzero"`
}

func (s *rateSum) add(other rateSum) {
	if s.Rates == nil {
		s.Rates = map[traffic.Key]api.Rate{}
	}
	s.Proxies, s.Seconds = s.Proxies+other.Proxies, max(s.Seconds, other.Seconds)
	s.Totals.Add(other.Totals)
	for k, r := range other.Rates {
		s.Rates[k] = api.Rate{Requests: s.Rates[k].Requests + r.Requests, Errors: s.Rates[k].Errors + r.Errors}
	}
}

// Agents queries the agents of the proxies that this replica serves.
type Agents struct {
	// Ask sends a query to a fleet's agents and returns their answers, as xds.Server.AskAgents does.
	Ask func(ctx context.Context, fleet string, question []byte) [][]byte
	// AskEdges is like Ask, for the agents connected to the edge replicas that this replica feeds. It may be nil.
	AskEdges func(ctx context.Context, fleet string, question []byte) [][]byte
}

// Handle registers the handlers for queries from other replicas.
func (a Agents) Handle(m call.Mux) {
	sumRatesCall.Handle(m, a.sumRates)
	policyCountsCall.Handle(m, a.policyCounts)
	providersCall.Handle(m, a.failures(traffic.Query{}))
	freshCall.Handle(m, a.failures(traffic.Query{Fresh: true}))
	reconnectCall.Handle(m, a.failures(traffic.Query{Reconnect: true}))
}

// askAll returns the answers of a fleet's agents that arrive in time.
func (a Agents) askAll(ctx context.Context, fleet string, question []byte) [][]byte {
	ctx, cancel := context.WithTimeout(ctx, agentAnswerTimeout)
	defer cancel()
	answers := a.Ask(ctx, fleet, question)
	// Ask both sets of agents: while a fleet moves between the Raft group's replicas and edge replicas, it has agents
	// on both.
	if a.AskEdges != nil {
		answers = append(answers, a.AskEdges(ctx, fleet, question)...)
	}
	return answers
}

func (a Agents) sumRates(ctx context.Context, q sumRatesRequest) (total rateSum, _ error) {
	question, err := json.Marshal(traffic.Query{Keys: q.Keys, SentTo: q.SentTo})
	if err != nil {
		return total, err
	}
	for _, answer := range a.askAll(ctx, q.Fleet, question) {
		if q.SentTo != "" {
			total.add(parseTotals(answer))
		} else {
			total.add(parseRates(answer, q.Keys))
		}
	}
	return total, nil
}

// parseRates computes the rates of the requested keys from the counts in an agent's response, which is untrusted. If
// the response is invalid, it returns an empty sum, with Proxies set to 0.
func parseRates(body []byte, asked []traffic.Key) rateSum {
	var answer traffic.Answer
	if json.Unmarshal(body, &answer) != nil || answer.Seconds < 1 || answer.Seconds > time.Hour.Seconds() {
		return rateSum{}
	}
	out := rateSum{Proxies: 1, Seconds: answer.Seconds, Rates: map[traffic.Key]api.Rate{}}
	for _, k := range asked {
		if n := answer.Counts[k]; n.Requests > 0 {
			out.Rates[k] = api.Rate{Requests: float64(n.Requests) / answer.Seconds,
				Errors: float64(min(n.Errors, n.Requests)) / answer.Seconds}
		}
	}
	return out
}
