// SPDX-License-Identifier: Apache-2.0

// Package writers lets the leader direct the writes to member clusters without reading them. Package shard names a
// writer for each cluster. A Leader tells the writers so, feeds them what only it knows, and confirms their writes. On
// every replica, the leader too, a Local runs the tasks of the clusters for which that replica is named.
package writers

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Group is what this package needs of a *group.Group.
type Group interface {
	call.Caller
	IsLeader() bool
	Term() uint64
	LeaderChanges() <-chan struct{}
	AskCommitIndex(context.Context) (uint64, error)
	Propose(context.Context, store.Command) (store.Result, error)
	WaitApplied(ctx context.Context, index uint64) error
}

// The calls of writers to the leader.
const (
	// feedCall returns once there is an update, or after feedWait.
	feedCall call.Call[feedRequest, *Update] = "writer-feed"
	// confirmCall returns the clusters to which a session may write now.
	confirmCall call.Call[string, map[string]shard.Writer] = "writer-confirm"
	// fleetCall commits the state of a fleet, and returns its index.
	fleetCall call.Call[fleetRequest, uint64] = "writer-fleet"
	// newsCall says that a view of a writer's clusters may have changed.
	newsCall call.Call[call.Empty, call.Empty] = "writer-news"
)

const (
	// leaseTime is how long a confirmation counts. It is shorter than an election.
	leaseTime = 100 * time.Millisecond
	// feedWait is how long the leader holds a feedCall without an update.
	feedWait = 10 * time.Second
)

// A Position identifies an Update. The zero value comes before all.
type Position struct{ Term, Seq uint64 }

type feedRequest struct {
	Session string
	Has     Position // Has is that of the last Update. Unless that is the leader's last too, a full one follows.
}

// An Update is what the leader tells a writer.
type Update struct {
	Position
	// Full means that the update replaces all earlier ones. Only such an update has Named.
	Full  bool                    `json:",omitempty"`
	Named map[string]shard.Writer `json:",omitempty"` // Named has the clusters of the writer.
	// Index covers all that earlier writers may have described, and all that Proxies have acknowledged.
	Index uint64 `json:",omitempty"`

	// The leader sends itself none of these.
	Proxies  *converge.Excerpt `json:",omitempty"`
	Verdicts []dns.Verdict     `json:",omitempty"`
	Review   []record.Key      `json:",omitempty"` // Review lists objects whose statuses have changed on the leader.
}

type fleetRequest struct {
	Cluster string
	Writer  shard.Writer
	Fleet   store.Fleet
}
