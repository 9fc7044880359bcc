// SPDX-License-Identifier: Apache-2.0

// Package writers lets the leader coordinate the writes to member clusters without reading the clusters itself. Package
// shard assigns each cluster a writer: the one replica that may write to it. A Leader sends each writer its assignments
// and the data that only the leader has, and confirms that the writer may still write. On every replica, including the
// leader, a Local runs the tasks of the clusters that are assigned to that replica.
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

// Group is the subset of *group.Group that this package uses.
type Group interface {
	call.Caller
	IsLeader() bool
	Term() uint64
	LeaderChanges() <-chan struct{}
	AskCommitIndex(context.Context) (uint64, error)
	Propose(context.Context, store.Command) (store.Result, error)
	WaitApplied(ctx context.Context, index uint64) error
}

// The calls that writers send to the leader.
const (
	// feedCall returns once there is an update, or after feedPollTimeout.
	feedCall call.Call[feedRequest, *Update] = "writer-feed"
	// confirmCall takes a replica's session ID, and returns the clusters to which that replica may write now.
	confirmCall call.Call[string, map[string]shard.Writer] = "writer-confirm"
	// commitFleetCall commits the state of a fleet, and returns the index of the log entry.
	commitFleetCall call.Call[commitFleetRequest, uint64] = "writer-fleet"
	// viewChangedCall says that a view of a writer's clusters may have changed.
	viewChangedCall call.Call[call.Empty, call.Empty] = "writer-news"
)

const (
	// leaseDuration is how long a writer may rely on the leader's confirmation that it may write to its clusters. It is
	// shorter than the time that a Raft election takes.
	leaseDuration = 100 * time.Millisecond
	// feedPollTimeout is how long the leader keeps a feedCall open while there is no update.
	feedPollTimeout = 10 * time.Second
)

// A Position identifies an Update by the leader's Raft term and a sequence number. The zero value precedes all updates.
type Position struct{ Term, Seq uint64 }

type feedRequest struct {
	Session string
	// Has is the position of the last Update that the writer received. If the leader has sent another update since, it
	// answers with a full update.
	Has Position
}

// An Update is a message from the leader to a writer.
type Update struct {
	Position
	// Full means that the update replaces all earlier updates. Named is set only in a full update.
	Full  bool                    `json:",omitempty"`
	Named map[string]shard.Writer `json:",omitempty"` // the clusters assigned to the writer
	// Index is the log index that the writer must have assembled before it acts on the update. No earlier writer has
	// written statuses for a higher index, and no proxy in Proxies has ACKed a higher index.
	Index uint64 `json:",omitempty"`

	// The following fields are empty in the updates that the leader sends to itself.
	Proxies  *converge.MirrorUpdate `json:",omitempty"`
	Verdicts []dns.Verdict          `json:",omitempty"`
	Review   []record.Key           `json:",omitempty"` // Review lists objects whose statuses have changed on the leader.
}

type commitFleetRequest struct {
	Cluster string
	Writer  shard.Writer
	Fleet   store.Fleet
}
