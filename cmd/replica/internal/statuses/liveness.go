package statuses

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
)

// livenessCall asks the leader when each of the given changes became live, that is, was ACKed by the affected proxies.
const livenessCall call.Call[[]propagation.Change, []api.Liveness] = "liveness"

// livenessTimeout limits the wait for livenessCall, so that users can read the change history even if no leader
// answers.
const livenessTimeout = 2 * time.Second

// Handle registers the handlers for the calls that Liveness and AskingLeader send.
func (k *Keeper) Handle(m call.Mux) {
	livenessCall.Handle(m, k.handleLiveness)
	globalStatusCall.Handle(m, k.handleGlobalStatus)
}

// Liveness returns a function that asks the leader at what time each of the given changes became live.
func Liveness(m *session.Membership) func(context.Context, []propagation.Change) []api.Liveness {
	return func(ctx context.Context, changes []propagation.Change) []api.Liveness {
		out, err := askLiveness(ctx, m, changes)
		if err != nil || len(out) != len(changes) {
			return slices.Repeat([]api.Liveness{propagation.UnknownLiveness(fmt.Sprint("the leader did not tell: ", err))},
				len(changes))
		}
		return out
	}
}

func askLiveness(ctx context.Context, m *session.Membership, changes []propagation.Change) ([]api.Liveness, error) {
	if m.LeaderID() == "" {
		return nil, group.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	return livenessCall.AskLeader(ctx, m.Group(), changes)
}

func (k *Keeper) handleLiveness(ctx context.Context, changes []propagation.Change) ([]api.Liveness, error) {
	var newest uint64
	for _, c := range changes {
		newest = max(newest, c.Index)
	}
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	if err := k.State.Pipeline.Await(ctx, newest); err != nil { // The caller may be ahead of this replica.
		return nil, err
	}
	return k.Tracker.Liveness(changes), nil
}
