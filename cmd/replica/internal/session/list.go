package session

import (
	"context"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// registerInStore stores this replica's addresses, so that every replica can read them.
func (s *Session) registerInStore(ctx context.Context) bool {
	cctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	self := s.Addresses
	self.ID, self.Version = s.Group.ID(), api.BuildVersion()
	_, err := s.Group.Propose(cctx, store.Command{Replica: &self})
	return err == nil
}

// isRegisteredInStore reports whether this replica is in the store's list of replicas. A replica leaves that list when
// it is removed from the Raft group.
func (s *Session) isRegisteredInStore() bool {
	return slices.ContainsFunc(s.Store.Replicas(), func(rep store.Replica) bool { return rep.ID == s.Group.ID() })
}

// RemoveNonMembers removes replicas that are not members of the group from the store's list, for example replicas whose
// disks were lost when the group was recovered. It runs on the leader until ctx is done.
func (s *Session) RemoveNonMembers(ctx context.Context) {
	loop.Every(ctx, time.Second, func() {
		for _, id := range nonMemberIDs(s.Store.Replicas(), s.Group.Members()) {
			_, err := s.Group.Propose(ctx, store.Command{Replica: &store.Replica{ID: id}})
			if err != nil && ctx.Err() == nil {
				s.Log.Warn("a proposal was not accepted, retrying", "err", err)
			}
		}
	})
}

func nonMemberIDs(listed []store.Replica, members []group.Member) (ids []string) {
	for _, rep := range listed {
		if !slices.ContainsFunc(members, func(m group.Member) bool { return m.ID == rep.ID }) {
			ids = append(ids, rep.ID)
		}
	}
	return ids
}
