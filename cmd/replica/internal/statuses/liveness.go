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

// changeLivenessCall asks the leader when each of the given changes became live, that is, was ACKed by the affected
// proxies.
const changeLivenessCall call.Call[[]propagation.Change, []api.Liveness] = "liveness"

// changeLivenessTimeout limits the wait for changeLivenessCall, so that users can read the change history even if no
// leader answers.
const changeLivenessTimeout = 2 * time.Second

// Handle registers the handlers for the calls that Liveness and AskingLeader send.
func (k *Keeper) Handle(m call.Mux) {
	changeLivenessCall.Handle(m, k.handleChangeLiveness)
	globalStatusCall.Handle(m, k.handleGlobalStatus)
}

// NewChangeLivenessQuery returns a function that asks the leader whether and when each of the given changes became
// live, that is, was ACKed by all affected proxies.
func NewChangeLivenessQuery(m *session.Membership) func(context.Context, []propagation.Change) []api.Liveness {
	return func(ctx context.Context, changes []propagation.Change) []api.Liveness {
		out, err := askLeaderForChangeLiveness(ctx, m, changes)
		if err != nil || len(out) != len(changes) {
			return slices.Repeat([]api.Liveness{propagation.UnknownLiveness(fmt.Sprint("the leader did not tell: ", err))},
				len(changes))
		}
		return out
	}
}

func askLeaderForChangeLiveness(ctx context.Context, m *session.Membership,
	changes []propagation.Change) ([]api.Liveness, error) {
	if m.LeaderID() == "" {
		return nil, group.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, changeLivenessTimeout)
	defer cancel()
	return changeLivenessCall.AskLeader(ctx, m.Group(), changes)
}

func (k *Keeper) handleChangeLiveness(ctx context.Context, changes []propagation.Change) ([]api.Liveness, error) {
	var newest uint64
	for _, c := range changes {
		newest = max(newest, c.Index)
	}
	ctx, cancel := context.WithTimeout(ctx, changeLivenessTimeout)
	defer cancel()
	if err := k.State.Pipeline.Await(ctx, newest); err != nil { // The caller may be ahead of this replica.
		return nil, err
	}
	return k.Tracker.Liveness(changes), nil
}
