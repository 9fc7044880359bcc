// SPDX-License-Identifier: Apache-2.0

package statuses

import (
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// globalCall asks the leader for the conditions of a global policy, which depend on the proxies of all clusters.
const globalCall call.Call[globalRequest, []metav1.Condition] = "global-status"

// Rollout is globals.Controller.Complete for a replica that may not lead. It returns false if the result is unknown.
type Rollout func(record.Key, assemble.PolicyStatus) (assemble.PolicyStatus, bool)

type globalRequest struct {
	Policy     record.Key
	Generation int64
	Index      uint64 // Index is the one that the writer serves.
}

func (k *Keeper) answerGlobal(ctx context.Context, q globalRequest) ([]metav1.Condition, error) {
	if !k.Leading() || !k.AwaitReports(ctx) {
		return nil, group.ErrNoLeader
	}
	if err := k.State.Pipeline.Await(ctx, q.Index); err != nil {
		return nil, err
	}
	s, ok := k.State.Pipeline.Policy(q.Policy)
	if !ok || !s.Global || s.Object.Generation != q.Generation {
		return nil, errors.New("the policy has changed")
	}
	return k.State.Globals.Complete(q.Policy, s).Unserved.Conditions, nil
}

// AskingLeader returns a Rollout that asks the leader, unless this replica is the leader and has all reports.
// If the leader does not answer, the status is queued again.
func (k *Keeper) AskingLeader(m *session.Membership) Rollout {
	return func(key record.Key, s assemble.PolicyStatus) (assemble.PolicyStatus, bool) {
		g := m.Group()
		if !s.Global || g == nil || k.hasReports() || !k.Writes(key.Cluster) || !k.State.Globals.RollsOut(key, s) {
			return k.State.Globals.Complete(key, s), true
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		conditions, err := globalCall.AskLeader(ctx, g,
			globalRequest{key, s.Object.Generation, k.State.Pipeline.ServedIndex()})
		if err != nil {
			k.retryLater(key)
			return s, false
		}
		s.Unserved = new(*s.Unserved)
		s.Unserved.Conditions = conditions
		return s, true
	}
}

// retryLater queues a status in a second, unless it is about to be.
func (k *Keeper) retryLater(key record.Key) {
	if _, waits := k.retrying.LoadOrStore(key, true); !waits {
		time.AfterFunc(time.Second, func() {
			k.retrying.Delete(key)
			k.Touch([]record.Key{key})
		})
	}
}
