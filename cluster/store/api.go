// Package store is the replicated route store: commands, the state machine that applies them, and the bbolt file that
// holds its state. It depends on neither Raft nor the Gateway API: payloads are opaque bytes with the keys that they
// refer to.
//
// The store detects damage. Every transaction writes an inventory, which is checked at startup, in the background, and
// before a copy is sent. A damaged store is replaced by a copy, and a replica with an intact log keeps its vote
// (inventory.go, cluster/internal/boltfile, cluster/group/lend.go).
package store

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Key names a record. The store does not interpret its fields.
type Key = record.Key

// Content is one version of a record.
type Content = record.Content

// Record is one small replicated item. Cur is the newest content. Prev is the last content that was live; it is kept
// until Cur is live and not pinned.
type Record struct {
	Key      Key
	Shard    uint64 `cbor:"Row"` // the shard that it was written under
	Epoch    uint64
	Created  uint64 // index at which the record was created
	Modified uint64 // index at which Cur was written, or at which a rollback of it ended
	Cur      Content
	Prev     *Content
	PrevAt   uint64 // index at which Prev was written
	// Rollback is served instead of Cur, nil = Cur is served. Prepared is to become the next one, as soon as all records
	// exist that it refers to.
	Rollback *Rollback `cbor:",omitempty"`
	Prepared *Content  `cbor:",omitempty"`
	// Absent means that the object is deleted. Cur only stands in for it, and the record ends with its rollback.
	Absent bool `cbor:",omitempty" level:"3"`
	// Unproven means that proxies are not known to have accepted Prev. Proven is then the last content that they have
	// accepted, nil = none. It is not served until a pin makes it Prev.
	Unproven bool     `cbor:",omitempty" level:"7"`
	Proven   *Content `cbor:",omitempty" level:"7"`
	ProvenAt uint64   `cbor:",omitempty" level:"7"` // index at which Proven was written
}

// Rollback is an earlier content that an operator wants to be served.
type Rollback struct {
	Content Content
	At      uint64 // index at which it took effect
	// Replaces is the version of the object (record.Object.Version) that is not to be served. The rollback has no effect
	// on other versions.
	Replaces string
	Reason   string // for the status
	Until    int64  `cbor:",omitempty"` // Unix seconds at which it ends; 0 = when the object changes
	// Resolved is the index at which Content was last replaced, because an object that it refers to changed; 0 = never.
	Resolved uint64 `cbor:",omitempty" level:"3"`
	// Version and Note are the parts of Reason that name the earlier version, and that the operator has written.
	Version string `cbor:",omitempty" level:"10"`
	Note    string `cbor:",omitempty" level:"10"`
	// Held is set if the leader, not an operator, began the rollback to hold back a failing edit. It is the reason for
	// the route's status: Pending or RolledBack.
	Held string `cbor:",omitempty" level:"10"`
}

// Op is one change of a batch. A nil Content deletes the record.
type Op struct {
	Key     Key
	Content *Content
}

// Shard is an entry of the shard table: the hashes From <= h < To (To 0 = end of the space) of one member cluster, and
// the session that compiles their namespaces.
type Shard struct {
	ID       uint64
	Cluster  string
	From, To uint64
	Owner    string // session, "" = none
	Epoch    uint64
	Next     string // planned new owner while draining
	// Placed is the ID of the replica that an operator chose for the shard; "" = the planner chooses.
	Placed string `cbor:",omitempty"`
	// Swept means that an owner has compared the whole range with the member cluster once in this group, and that
	// everything it found is committed. Complete means that all shards of the cluster are swept and every referenced
	// record exists: only then does a missing record mean that its object does not exist. Only the state machine sets
	// the two fields; splits, merges and new owners keep them.
	Swept, Complete bool `cbor:",omitempty"`
	// Compiler is the revision of the compiler that wrote the shard's records, 0 = the first. Only the state machine
	// sets it; see PutCommand.Compiler.
	Compiler int `cbor:",omitempty" level:"2"`
}

// Replica describes a replica to the group.
type Replica struct {
	ID        string // pod name + "-" + first 8 of the incarnation UUID
	Raft      string // addresses, host:port
	XDS       string
	Admin     string
	Version   string
	Compilers []int
	Drained   bool `cbor:",omitempty"` // it should own no shards, for maintenance; only DrainCommand sets it
}

// PodOf returns the name of the pod in a Replica.ID. It returns "" and false for an ID without an incarnation.
func PodOf(id string) (pod string, ok bool) {
	i := strings.LastIndexByte(id, '-')
	return id[:max(i, 0)], i >= 0
}

// Identity is what the state machine assigns to an object of a directory cluster.
type Identity struct {
	UID        string
	Created    int64 // Unix seconds: the proposer's clock when the object was first seen; never changes
	Order      uint64
	Generation int64
	SpecHash   string
}

// Fleet lists the proxies that count for convergence.
type Fleet struct {
	Name    string // record.FleetName
	Proxies []string
	// Provisioned means that Fleetgate runs the fleet. Then only these proxies count, even if there are none, and the
	// fields below are valid.
	Provisioned bool     `json:",omitempty"`
	Addresses   []string `json:",omitempty"` // at which clients reach it
	// at which clients inside its cluster reach it, if requested or if there are no others
	ClusterIPs []string `json:",omitempty"`
	// those of Addresses that take only UDP
	UDPAddresses []string `json:",omitempty" level:"10"`
	Refused      []string `json:",omitempty"` // addresses that its cluster rejected, with the reason
	Problem      string   `json:",omitempty"` // why it differs from its desired state, with the remedy
	// LocalTraffic means that its Services have externalTrafficPolicy Local, or get it once they are exposed.
	LocalTraffic bool `json:",omitempty" level:"11"`
}

// Pin keeps a record at its previous content because proxies of a fleet rejected Hash. A record has at most one pin per
// fleet.
type Pin struct {
	Key    Key
	Hash   string
	Reason string
	Fleet  string
}

// Command is an entry of the log. Exactly one of its pointers is set. A replica that receives a command of an unknown
// version or kind stops with an error: if it skipped the command, its state would diverge.
type Command struct {
	Version   int `cbor:"v"`
	Put       *PutCommand
	Table     *TableCommand
	Replica   *Replica
	Identity  *IdentityCommand
	Fleet     *Fleet
	Pin       *Pin
	Unpin     *Pin
	Bootstrap *BootstrapCommand
	Check     *CheckCommand

	RemoveCluster *RemoveClusterCommand
	Cluster       *ClusterCommand
	Drain         *DrainCommand
	Rollback      *RollbackCommand

	Level   *LevelCommand   `cbor:",omitempty" level:"2"`
	Rewrite *RewriteCommand `cbor:",omitempty" level:"2"`
	Action  *ActionCommand  `cbor:",omitempty" level:"5"`
	Global  *GlobalCommand  `cbor:",omitempty" level:"9"`

	// Accepted has, for each operation of Put or for Pin, the index up to which proxies have accepted its record; 0 or
	// missing = unknown. Only the leader sets it.
	Accepted []uint64 `cbor:",omitempty" level:"7"`
}

// PutCommand writes records of one shard. It is idempotent by (Shard, Epoch, Seq): a Seq that is not above the last
// applied one is answered with CodeDuplicate.
type PutCommand struct {
	Proposer string
	Shard    uint64 `cbor:"Row"`
	Epoch    uint64
	Seq      uint64
	Ops      []Op
	Swept    bool `cbor:",omitempty"` // these operations complete the shard's first sweep (Shard.Swept)
	// Time and By are for the history: the proposer's Unix seconds, and who changed the objects, in the order of Ops (""
	// = unknown; nil = all of them are).
	Time int64    `cbor:",omitempty"`
	By   []string `cbor:",omitempty"`
	// Recompiled says, in the order of Ops, which contents differ only because another compiler made them; nil = none.
	// The history leaves them out.
	Recompiled []bool `cbor:",omitempty" level:"2"`
	// Compiler, if set, becomes Shard.Compiler: these operations complete a recompilation.
	Compiler int `cbor:",omitempty" level:"2"`
	// Received is when the oldest event behind Ops reached the proposer, and Proposed when it proposed them, in Unix
	// microseconds; 0 = unknown. They are for metrics, and are not stored.
	Received int64 `cbor:",omitempty" level:"5"`
	Proposed int64 `cbor:",omitempty" level:"5"`
	// Marks replace those of their places in the shard's watermarks; see Store.Watermarks.
	Marks record.Marks `cbor:",omitempty" level:"10"`
}

// TableCommand replaces shards by compare-and-set on the version of the table.
type TableCommand struct {
	Expect uint64  // table version that the change was computed from
	Shards []Shard `cbor:"Rows"` // to upsert
	Delete []uint64
}

// RollbackCommand sets the rollback of a record. If a record that its content refers to does not exist, the result is
// CodeMissing, and a rollback that is in force stays. The reference makes the owner of the missing record's namespace
// compile it, so the caller tries again. Why is for the history.
type RollbackCommand struct {
	Key      Key
	Rollback *Rollback // nil = end it
	At       uint64    // of the rollback to be ended or, from level 10, replaced; 0 = any
	Prepare  bool      // only have the missing records compiled, or (without Rollback) no longer do so
	Time     int64     // the proposer's Unix seconds
	Why      string
	By       string `cbor:",omitempty" level:"3"` // the operator, for the history
	// Absent is the payload that stands in for the object if there is no record (see Record.Absent); nil = it must exist.
	Absent []byte `cbor:",omitempty" level:"3"`
}

// DrainCommand sets whether a replica is drained for maintenance.
type DrainCommand struct {
	Replica string // ID
	Drained bool
}

// IdentityCommand reports observed objects of a directory cluster.
type IdentityCommand struct {
	Cluster string
	Now     int64 // the proposer's Unix seconds
	Objects []IdentityObservation
}

// IdentityObservation is an object as observed. An empty SpecHash means that it was deleted.
type IdentityObservation struct {
	Kind, Namespace, Name string
	SpecHash              string
}

// BootstrapCommand sets the group's ID. It is rejected if the group has another one.
type BootstrapCommand struct {
	ClusterID string
	Level     int `cbor:",omitempty" level:"2"` // format level at which the group starts, 0 = the oldest
}

// CheckCommand compares the rolling state hash at an index.
type CheckCommand struct {
	Index uint64
	Hash  string
}

// Result is the answer to a command.
type Result struct {
	Index      uint64
	Code       string // "" = applied; else one of the Code constants
	Message    string
	Identities []Identity // IdentityCommand: same order as Objects
	Table      uint64     // table version after a TableCommand
	Refused    []Key      // records not deleted, because others refer to them
	TooLarge   []Key      // records above MaxRecord, left unchanged
	Left       int        // RemoveClusterCommand: number of remaining records
}

// Result codes.
const (
	CodeFenced    = "Fenced"    // stale epoch, not the owner, or outside the shard
	CodeDuplicate = "Duplicate" // Seq was applied before
	CodeConflict  = "Conflict"  // compare-and-set failed
	CodeDiverged  = "Diverged"  // the state hash differs from the leader's
	CodeMissing   = "Missing"   // a record that the content refers to does not exist
)

// MaxRecord is the largest payload of a record in bytes.
const MaxRecord = 512 << 10

// Change is one effect of an applied batch, in the order of application. A nil Record means deleted.
type Change struct {
	Index  uint64
	Key    Key
	Record *Record
	Was    *Record // what Record replaces, nil = nothing, or only the pins changed
	Pins   []Pin   // of the record at that index, by fleet
}

// Event describes an applied entry to subscribers. Its slices are shared and must not be modified.
type Event struct {
	Index      uint64
	Changes    []Change
	Put        *PutCommand // the applied put, even if it changed nothing; nil = none
	TableMoved bool        // the shard table changed
	FleetMoved bool
	// LevelRaised means that the format level is higher than before.
	LevelRaised bool
	// ClustersMoved means that a member cluster was registered, changed or removed.
	ClustersMoved bool
	Completed     string // the member cluster whose shards have become complete (Shard.Complete); "" = none
	Removed       string // the member cluster whose last record was removed; "" = none
	Reset         bool   // everything may have changed (a snapshot was restored): read the store again
	// DrainsMoved means that a cluster's drain has changed. Drains then has all, as Store.Drains returns them.
	DrainsMoved bool
	Drains      []record.Drain
}
