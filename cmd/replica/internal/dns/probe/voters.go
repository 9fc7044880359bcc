// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Voters is what the monitors need of the group.
type Voters interface {
	// Connect asks all voters to connect to targets, and returns the ballot of each.
	Connect(ctx context.Context, targets []string) []Ballot
	// Request asks all voters to send requests, and returns the results of each. A voter that does not respond has none.
	Request(ctx context.Context, requests []Request) [][]Result
	// Silent returns the given fleets in which no proxy answers on its own connection to a replica.
	Silent(ctx context.Context, fleets []string) []string
}

// A Ballot says which targets one voter has reached. Answers is nil if the voter did not respond.
type Ballot struct {
	Cluster string // the member cluster in which the voter runs
	Answers []bool
}

const clusterCall call.Call[call.Empty, string] = "own-cluster"

// GroupVoters implements Voters with the replicas of a group.
type GroupVoters struct {
	Group interface {
		call.Caller
		Members() []group.Member
	}
	Home  func() string // returns the home cluster, which is also assumed for a voter of an earlier release
	Store *store.Store
	// AskAgents returns an entry for each fleet in which an agent answers.
	AskAgents    func(ctx context.Context, fleets []string) map[string][]traffic.ProviderFailure
	RunningIndex func(fleet string) (index uint64, connected bool)
	Log          *slog.Logger
}

func (v GroupVoters) members() []group.Member {
	return slices.DeleteFunc(v.Group.Members(), func(m group.Member) bool { return !m.Voter })
}

// Connect implements Voters.
func (v GroupVoters) Connect(ctx context.Context, targets []string) []Ballot {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return atOnce(v.Log, v.members(), func(m group.Member) Ballot {
		cluster, _ := clusterCall.Ask(ctx, v.Group, m.ID, call.Empty{})
		answers, err := Call.Ask(ctx, v.Group, m.ID, targets)
		if err != nil || len(answers) != len(targets) {
			return Ballot{}
		}
		return Ballot{cmp.Or(cluster, v.Home()), answers}
	})
}

// Request implements Voters.
func (v GroupVoters) Request(ctx context.Context, requests []Request) [][]Result {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+time.Second)
	defer cancel()
	return atOnce(v.Log, v.members(), func(m group.Member) []Result {
		results, err := requestsCall.Ask(ctx, v.Group, m.ID, requests)
		if err != nil || len(results) != len(requests) {
			return nil
		}
		return results
	})
}

// Silent implements Voters. It asks the agents of a fleet that has any, because a dead stream looks open for a while.
func (v GroupVoters) Silent(ctx context.Context, fleets []string) []string {
	answers := v.AskAgents(ctx, fleets)
	return slices.DeleteFunc(fleets, func(fleet string) bool {
		if pods, _ := v.Store.Fleet(fleet); pods.Provisioned && v.Store.Level() >= format.Failover {
			_, answered := answers[fleet]
			return answered
		}
		_, connected := v.RunningIndex(fleet)
		return connected
	})
}
