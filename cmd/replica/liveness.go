package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/translate/record"
)

// livenessCall asks the leader when changes were live.
const livenessCall = "liveness"

// livenessTimeout limits that call, since the history must be readable without a leader.
const livenessTimeout = 2 * time.Second

func (r *replica) newTracker() *propagation.Tracker {
	return propagation.New(propagation.Config{Fleets: r, Observe: r.metrics.ObserveChange,
		Modified: func(k record.Key) uint64 {
			if rec, err := r.db.Get(k); err == nil && rec != nil {
				return rec.Modified
			}
			return 0
		}})
}

// liveness returns when each of some changes was live.
func (r *replica) liveness(ctx context.Context, changes []propagation.Change) []api.Liveness {
	out, err := r.askLiveness(ctx, changes)
	if err != nil || len(out) != len(changes) {
		return slices.Repeat([]api.Liveness{propagation.Unknown(fmt.Sprint("the leader did not tell: ", err))},
			len(changes))
	}
	return out
}

func (r *replica) askLiveness(ctx context.Context, changes []propagation.Change) (out []api.Liveness, err error) {
	if !r.joined() || r.membership.LeaderID() == "" {
		return nil, group.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	body, err := json.Marshal(changes)
	if err == nil {
		body, err = r.group.CallLeader(ctx, livenessCall, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, err
}

func (r *replica) handleLiveness(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var changes []propagation.Change
	if err := json.Unmarshal(body, &changes); err != nil {
		return nil, fmt.Errorf("decoding a request for the liveness of changes: %w", err)
	}
	var newest uint64
	for _, c := range changes {
		newest = max(newest, c.Index)
	}
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	if err := r.pipe.Await(ctx, newest); err != nil { // the caller may be ahead
		return nil, err
	}
	return json.Marshal(r.tracker.Liveness(changes))
}
