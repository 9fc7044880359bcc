// Package group runs the Raft group that the replicas form: identity, transport, membership, leadership and proposals.
// It is the only package that imports hashicorp/raft, and works around its known weaknesses:
//
//   - A voter that lost its disk must not vote as if it still had its state. Every disk has an incarnation, which is
//     part of the replica's ID and address. Both ends of a connection compare it before they exchange any Raft message.
//     A replica that is not a member yet answers no vote requests.
//   - A group is bootstrapped only once. New replicas ask each other first, and ask to join if a group exists. If all
//     replicas of the initial list are new, the first of them bootstraps the group. With an external Marker, the
//     replica that wins it does.
//   - A replica that stops hands over leadership and stays a member. It is removed only if its address answers with a
//     new incarnation, or if it is known to be gone for good; see Leave, Remove and Config.ScaledAway.
//   - Leadership is announced after a barrier, so that a new leader acts on everything that was committed before it.
//   - A replica whose disk hangs, fails or is full steps out of the group. Otherwise Raft would keep sending
//     heartbeats, and a leader that cannot write would stay leader.
//   - Timeouts grow while replicas are slow, and connections that fall silent are closed; see backoff, stream and
//     package peer.
package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Errors that callers test for. The errors that wrap them say what to do.
var (
	ErrNoLeader    = peer.ErrNoLeader
	ErrNotReached  = peer.ErrNotReached
	ErrTooLarge    = peer.ErrTooLarge
	ErrClosed      = peer.ErrClosed
	ErrOtherGroup  = errors.New("the data directory belongs to another group")
	ErrInUse       = errors.New("the data directory is in use by another process")
	ErrNewer       = errors.New("the data directory was written by a newer version")
	ErrDamaged     = errors.New("the data directory is incomplete")
	ErrUnresolved  = errors.New("the address does not resolve")
	ErrPortInUse   = peer.ErrPortInUse
	ErrCertificate = errors.New("the certificate is not valid for this replica")
	ErrSettings    = errors.New("invalid settings")
)

// Types of the connections between replicas. They are not aliases, so that their names stay in this package.
type (
	// Network is how replicas find and reach each other. A simulation implements it in memory.
	Network peer.Network
	// Handler answers a call from another replica, whose ID is from. It may run twice for one call.
	Handler peer.Handler
	// CallRequest is a call to another replica.
	CallRequest peer.CallRequest
	// CallAnswer is the answer to a call.
	CallAnswer peer.CallAnswer
)

// MaxEntry is the maximum size of an encoded command in bytes: one record of the maximum size and its envelope.
const MaxEntry = store.MaxRecord + 64<<10

// StateMachine is the replicated state to which committed entries are applied. *store.Store implements it.
type StateMachine interface {
	// Apply applies entries and stores their last index in one transaction. After an error, this replica applies
	// nothing more.
	Apply([]store.Entry) ([]store.Result, error)
	// Applied returns the index of the last applied entry.
	Applied() uint64
	// WaitApplied waits until an index is applied.
	WaitApplied(ctx context.Context, index uint64) error
	// Config returns the newest Entry.Config.
	Config() ([]byte, error)
	// ClusterID returns the ID that a BootstrapCommand has set, "" before that.
	ClusterID() string
	// HashAt returns the state hash at an index, "" if it is not known. It is the same on all replicas.
	HashAt(index uint64) string
	// WriteSnapshot streams the state, and returns the index at which it was taken.
	WriteSnapshot(io.Writer) (uint64, error)
	// Restore replaces the state by one that WriteSnapshot has streamed.
	Restore(io.Reader) error
}

// Config holds the settings of a Group. A zero duration selects the default.
type Config struct {
	Dir       string // used by this replica alone; the store may live beside it
	StoreDir  string // directory of the store: set aside together with Dir if the state is damaged; see SetAside
	Pod       string // stable name of the replica, and the first part of its ID
	Advertise string // host:port at which peers reach this replica: a DNS name that outlives the pod
	Listen    string // host:port to listen on; "" = Advertise
	// Advertise of every replica of the initial group. A replica that is not listed joins through the listed ones.
	Peers     []string
	ClusterID string      // "" = the group that the directory belongs to or joins
	Certs     *pki.Source // issued by the peers' authority, never by the proxies'
	Store     StateMachine
	Marker    Marker       // nil = new replicas agree among themselves
	Logger    *slog.Logger // nil = slog.Default()

	Supports int // highest format level that this replica reads; default format.Newest

	// NoVote makes this replica a member without a vote, unless the group would have no voter left.
	NoVote bool

	Heartbeat    time.Duration // a follower suspects a leader that is silent for this long; default 1 s
	MaxHeartbeat time.Duration // while replicas are slow, Heartbeat grows up to this; default and at most 8 times
	Hold         time.Duration // how long a proposal waits for a leader; default 5 s
	Watchdog     time.Duration // a disk operation that takes longer makes the replica unfit; default 5 s
	Resolve      time.Duration // how long Advertise may take to resolve after a start; default: no limit

	ScaledAway func(pod string) bool // reports whether a pod was scaled away for good; nil = no pod was
	// tells an operator how to recover the group on a replica; default: run fleetgate recover there
	Recovery func(pod string) string
	// Waiting is told why AwaitReplacement has to wait and what to do, and nil when it returns. It may be nil.
	Waiting func(error)

	// Accepted returns store.Command.Accepted for a command that this leader appends. It must not block, and may be nil.
	Accepted func(store.Command) []uint64

	Keys func() []string // returns the fingerprints of the keys that open the state; nil = there are none

	Fatal func(error) // called once if this replica must stop; default: log and exit

	Network Network   // nil = TCP and the system's resolver
	Files   types.VFS // stores the segments of the log; nil = the operating system's files

	SegmentSize int // size of the log's files in bytes; default 16 MiB. A start reads one of them.

	wrapLogs func(raft.LogStore) raft.LogStore                // lets tests inject a faulty disk
	volume   func(dir string) (free, total uint64, err error) // lets tests inject a full disk
	probe    func(*directory) error                           // lets tests inject a volume that cannot be written
}

// withDefaults fills in defaults and rejects settings that cannot work.
func (c Config) withDefaults() (Config, error) {
	for _, need := range []struct{ what, value string }{{"Dir", c.Dir}, {"Pod", c.Pod}, {"Advertise", c.Advertise}} {
		if need.value == "" {
			return c, fmt.Errorf("%w: %s is missing", ErrSettings, need.what)
		}
	}
	if c.Certs == nil {
		return c, fmt.Errorf("%w: Certs is missing", ErrSettings)
	}
	for _, addr := range append([]string{c.Advertise}, c.Peers...) {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return c, fmt.Errorf("%w: peer address %q: %v: write it as host:port", ErrSettings, addr, err)
		}
	}
	if len(c.Peers) == 0 {
		c.Peers = []string{c.Advertise}
	}
	c.Peers = slices.Clone(c.Peers)
	slices.Sort(c.Peers)
	c.Peers = slices.Compact(c.Peers)
	if c.Listen == "" {
		c.Listen = c.Advertise
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.volume == nil {
		c.volume = volume
	}
	if c.probe == nil {
		c.probe = (*directory).probe
	}
	if c.ScaledAway == nil {
		c.ScaledAway = func(string) bool { return false }
	}
	if c.Keys == nil {
		c.Keys = func() []string { return nil }
	}
	if c.Recovery == nil {
		c.Recovery = func(pod string) string { return "run `fleetgate recover` on " + pod }
	}
	if c.Waiting == nil {
		c.Waiting = func(error) {}
	}
	if c.Network == nil {
		c.Network = peer.TCP{}
	}
	setDefault(&c.Heartbeat, time.Second)
	setDefault(&c.MaxHeartbeat, c.Heartbeat<<doublings)
	c.MaxHeartbeat = max(c.MaxHeartbeat, c.Heartbeat)
	setDefault(&c.Hold, 5*time.Second)
	setDefault(&c.Watchdog, 5*time.Second)
	if c.Supports == 0 {
		c.Supports = format.Newest
	}
	if c.SegmentSize == 0 {
		c.SegmentSize = 16 << 20
	}
	if c.Fatal == nil {
		log := c.Logger
		c.Fatal = func(err error) {
			log.Error("this replica cannot continue, stopping", "err", err)
			os.Exit(1)
		}
	}
	return c, nil
}

// others returns the peers without this replica.
func (c Config) others() []string {
	return slices.DeleteFunc(slices.Clone(c.Peers), func(p string) bool { return p == c.Advertise })
}

func setDefault(d *time.Duration, value time.Duration) {
	if *d == 0 {
		*d = value
	}
}

// maxAppendEntries is the maximum number of entries in one AppendEntries message.
const maxAppendEntries = 64

// raftConfig returns the settings for hashicorp/raft. Until a replica has seen its first leader, its timeouts are three
// times as long, because after a restart of the whole group the slowest disk sets the pace. Only the replica that
// bootstraps a group uses short timeouts: no other can lead yet, and several candidates at once would split the vote.
// From then on, setTimeouts sets the timeouts and the lease.
func (c Config) raftConfig(id string, eager bool) *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = raft.ServerID(id)
	r.HeartbeatTimeout, r.ElectionTimeout, r.LeaderLeaseTimeout = 3*c.Heartbeat, 3*c.Heartbeat, c.Heartbeat/2
	if eager {
		r.HeartbeatTimeout, r.ElectionTimeout = r.LeaderLeaseTimeout, c.Heartbeat
	}
	r.CommitTimeout = time.Millisecond // see notifier
	r.MaxAppendEntries = maxAppendEntries
	r.BatchApplyCh = false // Raft never answers what is left in that buffer when it shuts down
	r.SnapshotInterval, r.SnapshotThreshold, r.TrailingLogs = 2*time.Minute, 8192, 10240
	r.NoSnapshotRestoreOnStart = true // the store is durable by itself; see snapshots
	r.ShutdownOnRemove = true
	r.NoLegacyTelemetry = true
	r.Logger = bridge(c.Logger)
	return r
}
