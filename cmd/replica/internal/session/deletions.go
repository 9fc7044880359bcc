package session

import (
	"context"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/shard"
)

// Held returns the deletions that this replica holds back as a safeguard, both in its own shards and in the sources of
// its member clusters.
func (s *Session) Held() []shard.Held {
	out := s.Manager.Held()
	for _, c := range s.Registry.List() {
		if src, ok := c.Source.(member.DeletionHolder); ok {
			for _, h := range src.Held() {
				out = append(out, shard.NewHeld(c.Name, h.Reason, h.Objects))
			}
		}
	}
	return out
}

// Release lets the held deletions that the request lists take effect, and returns their number.
func (s *Session) Release(ctx context.Context, q api.ReleaseRequest) (n int) {
	if group.IsDryRun(ctx) {
		for _, h := range s.Held() {
			if h.Cluster == q.Cluster && slices.Contains(q.IDs, h.ID) {
				n += h.Count
			}
		}
		return n
	}
	n = s.Manager.Release(q.Cluster, q.IDs)
	if src, ok := s.Registry.Source(q.Cluster).(member.DeletionHolder); ok {
		n += src.ReleaseHeld(func(objects []string) bool {
			return slices.Contains(q.IDs,
				shard.NewHeld("", "", objects).ID)
		})
	}
	return n
}
