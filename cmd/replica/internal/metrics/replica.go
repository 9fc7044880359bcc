package metrics

import (
	"math"
	"strconv"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

// Replica holds the state that every replica reports about itself.
type Replica struct {
	Applied                 uint64
	Leads, HasLeader, Ready bool
	RedirectsProxies        bool // The replica sends its proxies to other replicas.
	FreeBytes               uint64
	Compiled, ShardFailures uint64
	Events                  uint64 // the events read from all member clusters
	XDS                     xds.Stats
	Members                 []Member
	Keys                    []Key
	Edge                    *Edge // nil unless this is an edge replica
}

// Member holds a replica's counts for one member cluster.
type Member struct {
	Name                    string
	Problems, HeldDeletions int
	Objects                 int
}

// Key is a certificate that a replica presents.
type Key struct {
	Name                      string // as in fleetgate keys list
	Expires, AuthorityExpires time.Time
}

// Edge describes the connection of an edge replica to the group.
type Edge struct {
	Connected     bool
	LastConfirmed time.Time // when the group last confirmed that the edge replica's state is current; zero if unknown
}

var replicaFamilies = []family[Replica]{
	gauge("fleetgate_build_info", "Always 1. The labels are the release, and the highest format level that it "+
		"supports.",
		func(_ Replica, emit emit) { emit(1, api.BuildVersion(), strconv.Itoa(format.Newest)) },
		"version", "format_level"),
	gauge("fleetgate_store_applied_index", "Raft index of the last entry applied to the store.",
		func(r Replica, emit emit) { emit(float64(r.Applied)) }),
	gauge("fleetgate_raft_leader", "1 if this replica leads the group, else 0.",
		func(r Replica, emit emit) { emit(oneIf(r.Leads)) }),
	gauge("fleetgate_raft_has_leader", "Not in edge replicas: 1 if this replica knows a leader, else 0.",
		func(r Replica, emit emit) {
			if r.Edge == nil {
				emit(oneIf(r.HasLeader))
			}
		}),
	gauge("fleetgate_replica_ready", "1 if this replica has its vote or needs none, has caught up and can write to its "+
		"disk, or is an edge replica that has its copy, else 0.", func(r Replica, emit emit) { emit(oneIf(r.Ready)) }),
	gauge("fleetgate_replica_behind", "1 if this replica gets no changes while another one may, so that it sends its "+
		"proxies there, else 0.", func(r Replica, emit emit) { emit(oneIf(r.RedirectsProxies)) }),
	gauge("fleetgate_volume_free_bytes", "Free space on the volume of the data directory.",
		func(r Replica, emit emit) { emit(float64(r.FreeBytes)) }),
	counter("fleetgate_routes_compiled_total", "Routes compiled by this replica.",
		func(r Replica) uint64 { return r.Compiled }),
	counter("fleetgate_shard_failures_total",
		"Number of times that this replica stopped compiling a shard that it owned.",
		func(r Replica) uint64 { return r.ShardFailures }),
	gauge("fleetgate_certificate_expiry_timestamp_seconds", "When a certificate of this replica, or its authority, "+
		"expires. The key is peers or proxies, and the certificate is replica or authority.",
		func(r Replica, emit emit) {
			for _, k := range r.Keys {
				emit.timestamp(k.Expires, k.Name, "replica")
				emit.timestamp(k.AuthorityExpires, k.Name, "authority")
			}
		}, "key", "certificate"),

	gauge("fleetgate_member_cluster_problems",
		"Problems that keep this replica from reading a member cluster: see fleetgate status.",
		func(r Replica, emit emit) {
			for _, m := range r.Members {
				emit(float64(m.Problems), m.Name)
			}
		}, "cluster"),
	gauge("fleetgate_member_cluster_objects",
		"Objects of a member cluster that this replica keeps; 0 if it leaves the cluster to other replicas.",
		func(r Replica, emit emit) {
			for _, m := range r.Members {
				emit(float64(m.Objects), m.Name)
			}
		}, "cluster"),
	counter("fleetgate_member_cluster_events_total", "Objects and changes that this replica has read from all "+
		"member clusters.", func(r Replica) uint64 { return r.Events }),
	gauge("fleetgate_member_cluster_held_deletions",
		"Deleted objects of a member cluster that are served until a user confirms the deletion: "+
			"see fleetgate cluster list.",
		func(r Replica, emit emit) {
			for _, m := range r.Members {
				emit(float64(m.HeldDeletions), m.Name)
			}
		}, "cluster"),

	gauge("fleetgate_edge_connected", "Only in edge replicas: 1 if a replica of the group sends it changes, else 0.",
		func(r Replica, emit emit) {
			if r.Edge != nil {
				emit(oneIf(r.Edge.Connected))
			}
		}),
	gauge("fleetgate_edge_copy_age_seconds",
		"Only in edge replicas: time since the group last confirmed its copy; +Inf if that is unknown.",
		func(r Replica, emit emit) {
			switch {
			case r.Edge == nil:
			case r.Edge.LastConfirmed.IsZero():
				emit(math.Inf(1))
			default:
				emit(time.Since(r.Edge.LastConfirmed).Seconds())
			}
		}),

	gauge("fleetgate_xds_streams", "Connected proxies.", func(r Replica, emit emit) { emit(float64(r.XDS.Streams)) }),
	counter("fleetgate_xds_referrals_total", "Streams that were ended or turned away, to send a proxy to another "+
		"replica.", func(r Replica) uint64 { return r.XDS.Referrals }),
	counter("fleetgate_xds_responses_total", "Responses sent to proxies.",
		func(r Replica) uint64 { return r.XDS.Responses }),
	counter("fleetgate_xds_sent_bytes_total", "Bytes of responses, before TLS.",
		func(r Replica) uint64 { return r.XDS.Bytes }),
	counter("fleetgate_xds_acks_total", "Responses that proxies accepted.",
		func(r Replica) uint64 { return r.XDS.Acks }),
	counter("fleetgate_xds_nacks_total", "Responses that proxies rejected.",
		func(r Replica) uint64 { return r.XDS.Nacks }),
	counter("fleetgate_xds_gate_timeouts_total", "Resources sent before the ACK of a cluster that they use.",
		func(r Replica) uint64 { return r.XDS.GateTimeouts }),
}
