// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// A replica normally reports its health in heartbeats to the leader. A replica whose disk fails cannot store a new
// term, so it never learns who the leader is. A replica that starts on a full disk does not open the group at all. In
// both cases the replica sends a complaint, the reason for its failure, to all peers. Without the complaint, the peers
// could only report that the replica does not answer.

const callComplain = peer.CallComplain

const (
	complaintTTL      = 5 * time.Second // a complaint expires after this time unless it is repeated
	maxComplaintBytes = 1 << 10         // longer failure messages are truncated
)

// complaints holds the last disk failure that each peer has reported, by pod name.
type complaints struct {
	mu    sync.Mutex
	byPod map[string]peerDiskFailure
}

type peerDiskFailure struct {
	reason string
	at     time.Time
}

func (c *complaints) handle(_ context.Context, from string, body []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byPod == nil {
		c.byPod = map[string]peerDiskFailure{}
	}
	reason := strings.ToValidUTF8(string(body[:min(len(body), maxComplaintBytes)]), "")
	c.byPod[peer.PodOf(from)] = peerDiskFailure{reason, time.Now()}
	return nil, nil
}

// Complaint returns the disk failure that keeps the replica with the given ID out of the Raft group, as that replica
// has reported it. It returns "" if there is no recent report.
func (g *Group) Complaint(id string) string {
	g.complaints.mu.Lock()
	defer g.complaints.mu.Unlock()
	if c := g.complaints.byPod[peer.PodOf(id)]; time.Since(c.at) < complaintTTL {
		return c.reason
	}
	return ""
}

// Complain tells the replicas at the given host:port addresses why this replica takes no part in their group. It
// returns when all have answered or ctx is done. Replicas of earlier releases reject the call.
func (l *Lookout) Complain(ctx context.Context, group string, addresses []string, reason error) {
	l.group.Store(group)
	var calls sync.WaitGroup
	for _, address := range addresses {
		if address != l.cfg.Advertise {
			calls.Go(func() { _, _ = l.memberClient.Call(ctx, address, "", callComplain, []byte(reason.Error())) })
		}
	}
	calls.Wait()
}
