// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

// agentTimeout is how long a replica waits for the answers of its agents.
const agentTimeout = time.Second

// sumCall asks a replica for the rates of the proxies that it serves.
const sumCall call.Call[request, sum] = "rates"

type request struct {
	Fleet  string        `json:"fleet"`
	Keys   []traffic.Key `json:"keys"`
	SentTo string        `json:"sentTo,omitempty"` // as in traffic.Question
}

// sum holds the rates of some proxies.
type sum struct {
	Proxies int                      `json:"proxies"`
	Seconds float64                  `json:"seconds"` // the longest time over which one has measured
	Rates   map[traffic.Key]api.Rate `json:"rates"`   // without the keys that had no requests
	Totals  traffic.Totals           `json:"totals,omitzero"`
}

func (s *sum) add(other sum) {
	if s.Rates == nil {
		s.Rates = map[traffic.Key]api.Rate{}
	}
	s.Proxies, s.Seconds = s.Proxies+other.Proxies, max(s.Seconds, other.Seconds)
	s.Totals.Add(other.Totals)
	for k, r := range other.Rates {
		s.Rates[k] = api.Rate{Requests: s.Rates[k].Requests + r.Requests, Errors: s.Rates[k].Errors + r.Errors}
	}
}

// Agents are those of the proxies that this replica serves.
type Agents struct {
	// Ask returns the answers of a fleet's agents, as xds.Server.AskAgents does.
	Ask func(ctx context.Context, fleet string, question []byte) [][]byte
	// AskEdges does the same for the agents at the edge replicas that this replica feeds. It may be nil.
	AskEdges func(ctx context.Context, fleet string, question []byte) [][]byte
}

// Handle answers the calls of other replicas.
func (a Agents) Handle(m call.Mux) { sumCall.Handle(m, a.sum) }

func (a Agents) sum(ctx context.Context, q request) (total sum, _ error) {
	elsewhere := q.SentTo != "" && !strings.HasPrefix(q.Fleet, q.SentTo+"/")
	question, err := json.Marshal(traffic.Question{Keys: q.Keys, SentTo: q.SentTo, Elsewhere: elsewhere})
	if err != nil {
		return total, err
	}
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	answers := a.Ask(ctx, q.Fleet, question)
	if a.AskEdges != nil { // A fleet has agents in both places only while it moves.
		answers = append(answers, a.AskEdges(ctx, q.Fleet, question)...)
	}
	for _, answer := range answers {
		if q.SentTo != "" {
			total.add(totalsOf(answer))
		} else {
			total.add(ratesOf(answer, q.Keys))
		}
	}
	return total, nil
}

// ratesOf returns the rates in the answer of an agent, which may be anything. It counts no proxy if there are none.
func ratesOf(body []byte, asked []traffic.Key) sum {
	var answer traffic.Answer
	if json.Unmarshal(body, &answer) != nil || answer.Seconds < 1 || answer.Seconds > time.Hour.Seconds() {
		return sum{}
	}
	out := sum{Proxies: 1, Seconds: answer.Seconds, Rates: map[traffic.Key]api.Rate{}}
	for _, k := range asked {
		if n := answer.Counts[k]; n.Requests > 0 {
			out.Rates[k] = api.Rate{Requests: float64(n.Requests) / answer.Seconds,
				Errors: float64(min(n.Errors, n.Requests)) / answer.Seconds}
		}
	}
	return out
}
