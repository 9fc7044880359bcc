// SPDX-License-Identifier: Apache-2.0

package group

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// A replica sends its heartbeats to the leader. One whose disk fails cannot store a new term, so it never learns who
// that is, and one that starts on a full disk does not open the group at all. Such a replica complains to all others
// instead. Otherwise they could only say that it does not answer.

const callComplain = peer.CallComplain

const (
	complaintLasts = 5 * time.Second // a complaint expires after this time unless it is repeated
	maxComplaint   = 1 << 10         // bytes
)

// complaints holds the last complaint of each pod.
type complaints struct {
	mu    sync.Mutex
	byPod map[string]complaint
}

type complaint struct {
	reason string
	at     time.Time
}

func (c *complaints) handle(_ context.Context, from string, body []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byPod == nil {
		c.byPod = map[string]complaint{}
	}
	reason := strings.ToValidUTF8(string(body[:min(len(body), maxComplaint)]), "")
	c.byPod[peer.PodOf(from)] = complaint{reason, time.Now()}
	return nil, nil
}

// Complaint returns why another replica says that its disk keeps it out of the group, "" if it does not say so.
func (g *Group) Complaint(id string) string {
	g.complaints.mu.Lock()
	defer g.complaints.mu.Unlock()
	if c := g.complaints.byPod[peer.PodOf(id)]; time.Since(c.at) < complaintLasts {
		return c.reason
	}
	return ""
}

// Complain tells the replicas of a group at the given host:port addresses why this one takes no part in it. It returns
// when all have answered, or when ctx ends. Replicas of earlier releases refuse the call.
func (l *Lookout) Complain(ctx context.Context, group string, addresses []string, reason error) {
	l.group.Store(group)
	var calls sync.WaitGroup
	for _, address := range addresses {
		if address != l.cfg.Advertise {
			calls.Go(func() { _, _ = l.member.Call(ctx, address, "", callComplain, []byte(reason.Error())) })
		}
	}
	calls.Wait()
}
