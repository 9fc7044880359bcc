package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
)

// PlaceShard records the replica on which an operator wants a shard to run.
func (o *Operator) PlaceShard(ctx context.Context, q api.PlaceRequest) (admin.None, error) {
	return admin.None{}, o.runChange(ctx, func(ctx context.Context, s *session.Session) error {
		return o.proposeShardPlacement(ctx, s.Group, q)
	})
}

// proposeShardPlacement proposes a shard placement. It retries if the leader has changed the shard table in the
// meantime.
func (o *Operator) proposeShardPlacement(ctx context.Context, g *group.Group, q api.PlaceRequest) error {
	if q.Replica != "" && !o.hasReplica(q.Replica) {
		return refusedError{fmt.Errorf("there is no replica %q", q.Replica)}
	}
	for {
		version, shards := o.Store.Table()
		i := slices.IndexFunc(shards, func(shard store.Shard) bool { return shard.ID == q.Shard })
		if i < 0 {
			return refusedError{fmt.Errorf("there is no shard %d, it may have been split: see fleetgate shard list", q.Shard)}
		}
		if group.IsDryRun(ctx) {
			return nil
		}
		shards[i].Placed = q.Replica
		res, err := g.Propose(ctx, store.Command{Table: &store.TableCommand{Expect: version,
			Shards: shards[i : i+1]}})
		if err != nil || res.Code == "" {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the shard table keeps changing: %w", ctx.Err())
		case <-time.After(20 * time.Millisecond): // Let this replica apply the other change.
		}
	}
}

// DrainReplica records whether a replica is drained for maintenance.
func (o *Operator) DrainReplica(ctx context.Context, q api.DrainRequest) (admin.None, error) {
	return admin.None{}, o.runChange(ctx, func(ctx context.Context, s *session.Session) error {
		return o.proposeReplicaDrain(ctx, s.Group, q)
	})
}

func (o *Operator) proposeReplicaDrain(ctx context.Context, g *group.Group, q api.DrainRequest) error {
	if !o.hasReplica(q.Replica) {
		return refusedError{fmt.Errorf("there is no replica %q", q.Replica)}
	}
	if group.IsDryRun(ctx) {
		return nil
	}
	res, err := g.Propose(ctx, store.Command{Drain: &store.DrainCommand{Replica: q.Replica, Drained: q.Drained}})
	if err == nil && res.Code != "" {
		err = refusedError{errors.New(res.Message)}
	}
	return err
}

// TransferLeadership asks the leader to transfer leadership. The RPC fails if this replica learns of the new leader
// before the old leader's response arrives, so an error is ignored if the requested replica now leads.
func (o *Operator) TransferLeadership(ctx context.Context, q api.TransferRequest) (admin.None, error) {
	none, err := transferLeadershipCall.ForwardToLeader(o.Membership.RequireGroup)(ctx, q)
	if err != nil && q.Replica != "" && o.Membership.LeaderID() == q.Replica {
		return none, nil
	}
	return none, err
}

func (o *Operator) hasReplica(id string) bool { return slices.Contains(o.ReplicaIDs(), id) }

// ReplicaIDs returns the IDs of all replicas in the store.
func (o *Operator) ReplicaIDs() (ids []string) {
	for _, rep := range o.Store.Replicas() {
		ids = append(ids, rep.ID)
	}
	return ids
}
