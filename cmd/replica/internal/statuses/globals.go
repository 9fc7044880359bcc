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

// globalStatusCall asks the leader for the conditions of a global policy, which depend on the proxies of all clusters.
const globalStatusCall call.Call[globalStatusRequest, []metav1.Condition] = "global-status"

// A RolloutStatusFunc adds the Programmed condition to the status of a global policy. Unlike
// globals.Controller.Complete, it also works on a replica that is not the leader. It returns false if it cannot
// determine the condition.
type RolloutStatusFunc func(record.Key, assemble.PolicyStatus) (assemble.PolicyStatus, bool)

type globalStatusRequest struct {
	Policy     record.Key
	Generation int64
	Index      uint64 // the requesting replica's served index, which the leader must reach first
}

func (k *Keeper) handleGlobalStatus(ctx context.Context, q globalStatusRequest) ([]metav1.Condition, error) {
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
	return k.State.Globals.AddProgrammedCondition(q.Policy, s).Unserved.Conditions, nil
}

// AskingLeader returns a RolloutStatusFunc that asks the leader for the conditions, unless this replica is the leader
// and has all proxy reports. If the leader does not answer, the policy is queued for another status update.
func (k *Keeper) AskingLeader(m *session.Membership) RolloutStatusFunc {
	return func(key record.Key, s assemble.PolicyStatus) (assemble.PolicyStatus, bool) {
		g := m.Group()
		if !s.Global || g == nil || k.leadsWithAllProxyReports() || !k.Writes(key.Cluster) ||
			!k.State.Globals.HasRollout(key, s) {
			return k.State.Globals.AddProgrammedCondition(key, s), true
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		conditions, err := globalStatusCall.AskLeader(ctx, g,
			globalStatusRequest{key, s.Object.Generation, k.State.Pipeline.ServedIndex()})
		if err != nil {
			k.retryStatusUpdateLater(key)
			return s, false
		}
		s.Unserved = new(*s.Unserved)
		s.Unserved.Conditions = conditions
		return s, true
	}
}

// retryStatusUpdateLater queues a status update for an object after one second, unless such a retry is already pending.
func (k *Keeper) retryStatusUpdateLater(key record.Key) {
	if _, waits := k.pendingRetries.LoadOrStore(key, true); !waits {
		time.AfterFunc(time.Second, func() {
			k.pendingRetries.Delete(key)
			k.Touch([]record.Key{key})
		})
	}
}
