package replica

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
)

// unknownName is the error for a request that names something that does not exist.
type unknownName struct{ error }

// place records on which replica an operator wants a shard. It tries again when the leader has changed the table in the
// meantime.
func (r *replica) place(ctx context.Context, q api.PlaceRequest) error {
	if q.Replica != "" && !r.knows(q.Replica) {
		return unknownName{fmt.Errorf("there is no replica %q", q.Replica)}
	}
	for {
		version, shards := r.db.Table()
		i := slices.IndexFunc(shards, func(shard store.Shard) bool { return shard.ID == q.Shard })
		if i < 0 {
			return unknownName{fmt.Errorf("there is no shard %d, it may have been split: see fleetgate shard list", q.Shard)}
		}
		if group.IsDryRun(ctx) {
			return nil
		}
		shards[i].Placed = q.Replica
		res, err := r.group.Propose(ctx, store.Command{Table: &store.TableCommand{Expect: version,
			Shards: shards[i : i+1]}})
		if err != nil || res.Code == "" {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the shard table keeps changing: %w", ctx.Err())
		case <-time.After(20 * time.Millisecond): // until this replica has applied the other change
		}
	}
}

// drain records whether a replica is drained for maintenance.
func (r *replica) drain(ctx context.Context, q api.DrainRequest) error {
	if !r.knows(q.Replica) {
		return unknownName{fmt.Errorf("there is no replica %q", q.Replica)}
	}
	if group.IsDryRun(ctx) {
		return nil
	}
	res, err := r.group.Propose(ctx, store.Command{Drain: &store.DrainCommand{Replica: q.Replica, Drained: q.Drained}})
	if err == nil && res.Code != "" {
		err = unknownName{errors.New(res.Message)}
	}
	return err
}

const transferCall = "transfer-leadership"

// requestTransfer asks the leader to hand leadership on. Its answer is lost if the new leader is known first.
func (r *replica) requestTransfer(ctx context.Context, q api.TransferRequest) (admin.None, error) {
	none, err := admin.OnLeader[api.TransferRequest, admin.None](r.membership.Require, transferCall)(ctx, q)
	if err != nil && r.joined() && q.Replica != "" && r.membership.LeaderID() == q.Replica {
		return none, nil
	}
	return none, err
}

// transfer hands leadership to another replica, on the leader.
func (r *replica) transfer(ctx context.Context, q api.TransferRequest) (none admin.None, err error) {
	drained := func(rep store.Replica) bool { return rep.ID == q.Replica && rep.Drained }
	switch {
	case q.Replica == r.group.ID():
		return none, nil
	case slices.ContainsFunc(r.db.Replicas(), drained):
		return none, fmt.Errorf("replica %s is drained, and would hand leadership on: run fleetgate replica "+
			"drain %[1]s --undo first", q.Replica)
	case !slices.ContainsFunc(r.group.Members(), func(m group.Member) bool { return m.ID == q.Replica && m.Voter }):
		return none, fmt.Errorf("no replica %q has a vote: see fleetgate replica list", q.Replica)
	}
	return none, r.group.TransferLeadershipTo(ctx, q.Replica)
}

func (r *replica) knows(id string) bool { return slices.Contains(r.replicaIDs(), id) }

func (r *replica) replicaIDs() (ids []string) {
	for _, rep := range r.db.Replicas() {
		ids = append(ids, rep.ID)
	}
	return ids
}
