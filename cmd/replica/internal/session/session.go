// Package session represents a replica in its group. A Membership exists from the start of the replica, and reports
// whether the replica has joined. A Session exists once it has joined: the Session registers the replica, sends its
// heartbeats, and announces its shutdown.
package session

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Parts holds the dependencies that a Session gets from the rest of the replica.
type Parts struct {
	Pod        string
	Addresses  store.Replica // Addresses is this replica's entry in the list of replicas, without ID and Version.
	FleetImage string
	Translate  translate.Config // Translate configures the compilers. New sets its Committed field.

	Store    *store.Store
	Pipeline *serving.Pipeline
	Registry *registry.Registry
	Acks     *converge.Acks
	Standing *standing.Monitor
	Proxies  *pki.Source // Proxies holds the certificate of the xDS port.
	Feed     *edge.Feed  // Feed is nil if this replica issues no certificates.
	Heard    func()      // Heard is called after each heartbeat that the leader receives.
	Log      *slog.Logger
	// Problems returns the problems of the leader's tasks, and must not block. It may be nil.
	Problems func() []shard.Problem
}

// Session holds everything that exists only once a replica has opened its group.
type Session struct {
	Parts
	ID          string // ID differs for each start of a replica.
	Group       *group.Group
	Manager     *shard.Manager
	Leader      *shard.Leader
	Versions    *converge.Versions
	Broadcaster *serving.Broadcaster
	Relay       *relay.Relay

	standIns          *serving.StandIns
	formerLeader      formerLeader
	reportTimestamper reportTimestamper
	reportedWeights   reportedWeights
	readAssignment    atomic.Pointer[readAssignment] // readAssignment is nil until a leader has answered a heartbeat.
}

// New returns the session of a replica that has just opened g. It starts no tasks.
func New(g *group.Group, p Parts) *Session {
	s := &Session{Parts: p, ID: fmt.Sprintf("%s@%d", g.ID(), time.Now().UnixNano()), Group: g,
		Broadcaster: serving.NewBroadcaster(p.Pipeline, g)}
	s.standIns = &serving.StandIns{Pipeline: p.Pipeline, Group: g, Hears: p.Registry.IsFollowing}
	s.Translate.Committed = s.committedPayload
	s.Manager = shard.NewManager(shard.Config{SendEndpoints: s.Broadcaster.Send, Corrupt: g.ReplaceState,
		Session: s.ID, Store: p.Store, Proposer: g, Logger: p.Log, Guard: shard.Guard{Share: 0.5, Min: 10},
		Request: p.Registry.Request, SlicesFollow: p.Registry.CreatesEndpointSlices, Hears: p.Registry.IsFollowing,
		Addresses: p.Registry.ConfiguredAddresses, CatchUp: p.Registry.CatchUp, Paused: p.Registry.IsPaused,
		Relist: p.Registry.Relist, SentAhead: p.Pipeline.SentAhead, StandIn: s.standIns.Run, Translate: s.Translate,
		Doubts: p.Registry.Doubts})
	s.Versions = &converge.Versions{Store: p.Store, Pipeline: p.Pipeline, Acks: p.Acks, Group: g, Shards: s.Manager,
		Log: p.Log, Exists: func(cluster, kind, namespace, name string) (exists, known bool) {
			if s.Manager.Object(cluster, kind, namespace, name) != nil {
				return true, s.Manager.Synced(cluster)
			}
			return false, Objects{s.Manager}.HasListed(cluster, kind, namespace)
		}}
	s.Leader = &shard.Leader{Store: p.Store, Proposer: g, Weights: s.Weights, Logger: p.Log, Now: time.Now,
		Guarded: s.Manager.Guarded, Expect: func() int { return len(g.Members()) }, Session: s.ID, Timeout: g.Timeout,
		HandOver: g.TransferLeadershipTo, ChangeRates: s.Manager.ChangeRates, Voters: g.Voters,
		Former: s.formerLeader.id, FormerHeard: s.formerLeader.lastContact, Members: s.memberIDs,
		Watched: p.Registry.WatchedClusters}
	s.Relay = &relay.Relay{Self: g.ID(), Group: g, Reader: s.readerOf, WritersChanged: s.writersChanged}
	return s
}

func (s *Session) memberIDs() (ids []string) {
	for _, m := range s.Group.Members() {
		ids = append(ids, m.ID)
	}
	return ids
}

// Handle registers the handlers for heartbeats, and for the calls that concern the shards and proxies of this replica.
func (s *Session) Handle(m call.Mux) {
	heartbeatCall.Handle(m, s.handleHeartbeat)
	weightsCall.Handle(m, s.handleWeights)
	s.Relay.Handle(m)
	m.Handle(converge.ReportsCall, s.Acks.HandleReports)
	m.Handle(serving.EndpointsCall, s.Pipeline.HandleEndpoints)
	m.Handle(serving.AlignCall, s.Pipeline.HandleAlign)
	m.Handle(serving.OwnerCall, s.Pipeline.HandleOwner(s.Manager))
}

// LeaderID returns the ID of the leader, or "" if none is known.
func (s *Session) LeaderID() string { id, _ := s.Group.Leader(); return id }

// BeginTerm is called once this replica has been elected leader. It starts the term of s.Leader, which assigns shards
// and must first determine which replicas' sessions are live.
func (s *Session) BeginTerm() {
	s.Leader.Begin()
	// Forget the previous leader: if this replica is elected again, no other replica has led in between.
	s.formerLeader.set("", 0)
}

// committedPayload returns the committed payload of a record. If compiling the record's object causes a panic, the
// compiler keeps using that payload.
func (s *Session) committedPayload(k record.Key) []byte {
	rec, err := s.Store.Get(k)
	if err != nil || rec == nil {
		return nil
	}
	return rec.Cur.Payload
}

// AnnounceShutdown hands over leadership, and lets the leader move this replica's shards at once.
func (s *Session) AnnounceShutdown() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if s.Group.IsLeader() {
		err := s.Group.TransferLeadership(ctx)
		if err == nil {
			err = s.Group.WaitLeader(ctx) // The new leader is elected by now, but may not have announced itself.
		}
		if err != nil {
			s.Log.Debug("leadership was not handed over", "err", err)
		}
	}
	s.sendHeartbeat(ctx, shard.Heartbeat{Session: s.ID, Leaving: true})
}
