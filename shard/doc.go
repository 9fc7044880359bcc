// Package shard assigns ranges of namespaces to replicas, and runs a controller for each range that this replica owns.
//
// The shard table lives in the replicated state machine. A shard is one range of the namespace-hash space of one member
// cluster, with the session that owns it and an epoch that fences its writes. Only the leader changes the table, by
// compare-and-set: Plan, a pure function, computes the change, and Leader does the I/O. No replica computes ownership
// itself: it reads the table and runs one Controller for each shard that it owns.
//
// An owner is a session, not a replica: the replica ID, "@", and a boot number that changes at every start. A replica
// that is killed and restarts within the silence limit therefore cannot continue writing under an epoch whose sequence
// number it has lost; its shards go to the new session at once.
//
// Raw FNV-1a of names such as team-001 is badly skewed in its high bits (a hundred such names all fall into the same
// one of 256 equal ranges). Ranges are therefore cut at quantiles of the existing namespaces.
//
// The load of a shard is the number of its objects plus the measured cost of their changes. Shards move between live
// sessions until the load of each session is within a tenth of its fair share. Half of the share is near enough while a
// replica cannot read a cluster, and for a small load that has come to rest. At most a tenth of the load moves every
// ten seconds, and none while a voter is down. Shards of a dead session are reassigned at once. Operators can override
// the plan through the replicated state: they can place a shard on a replica (store.Shard.Placed), and drain a replica
// for maintenance (store.Replica.Drained).
//
// In a group of more than three replicas, the shards of a cluster stay with its crew (crew.go), and the other replicas
// do not read that cluster. The leader also names the replica that writes to each cluster (writers.go).
//
// # Design rules
//
// A shard moves only to a replica that is known to be better, and a fault in one cluster moves no shard of another. The
// exception is balancing, in a group with more than 500 objects, if an outage stops a large part of all changes
// (lag.go, reach.go, homes.go).
//
// A pause takes effect where changes are written. Replicas keep reading a paused cluster, so its endpoints stay current
// (pause.go, translate/kept_backends.go).
//
// At most three replicas read a cluster, however many replicas there are. In a larger group, only its owner and a
// standby read it. Other replicas have no copy, and forward the requests that need one (crew.go, orders.go,
// cmd/replica/internal/relay).
//
// A change is proposed to Raft at once. Changes that arrive while a proposal is in progress go into the next one
// together (controller.go).
//
// Changes go first. A new writer reviews statuses in the background with half a core, and the new owners of a lost
// replica's shards begin with those that have a change (cluster/status/review.go, recent.go).
package shard
