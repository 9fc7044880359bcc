package view

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/xds"
)

// Group returns a view of the Raft group alone: its replicas, shards and proxies, without objects or member clusters.
func (b *Builder) Group() api.View { return b.viewGroup(b.Membership.Heartbeats(), time.Now()) }

// viewGroup builds the view that Group returns from the given heartbeats.
func (b *Builder) viewGroup(beats map[string]shard.Heartbeat, now time.Time) api.View {
	index, hash := b.Store.StateHash()
	v := api.View{APIVersion: api.Version, Kind: "View", ClusterID: b.Store.ClusterID(), Index: index, StateHash: hash,
		Replicas: []api.Replica{}, Gateways: []api.Gateway{}, ListenerSets: []api.ListenerSet{}, Routes: []api.Route{},
		Policies: []api.Policy{}, Shards: []api.Shard{}}
	v.Proxies = slices.DeleteFunc(withoutReplacedProxies(b.Statuses.Acks.All(), b.Store.Fleet), func(p xds.Report) bool {
		return !p.Connected && b.Pipeline.Due(p.Fleet, math.MaxUint64) == 0 // The proxy's Gateway is gone too.
	})
	v.Leader = b.Membership.LeaderID()
	if v.Leader == "" {
		v.Notice = b.Membership.ExplainNoLeader()
		v.Proxies = b.Pipeline.Server().Proxies()
	}
	b.AddRoleInfo(&v)
	own, votes := b.Membership.Session(), map[string]bool{}
	if own != nil {
		for _, m := range own.Group.Members() {
			votes[m.ID] = m.Voter
		}
	}
	for _, rep := range b.Store.Replicas() {
		beat := beats[rep.ID]
		out := api.Replica{ID: rep.ID, Raft: rep.Raft, XDS: rep.XDS, Admin: rep.Admin, Version: rep.Version,
			Role: "Follower", Live: beat.IsLive(now), Drained: rep.Drained, NoVote: beat.NoVote,
			Applied: beat.Applied, Shards: beat.Shards, Proxies: beat.Proxies, LastHeard: beat.Heard.UTC().Truncate(time.Second)}
		if out.Live && beat.Report != nil {
			out.Trouble = beat.Report.Trouble
		} else if own != nil {
			out.Trouble = own.Group.Complaint(rep.ID)
		}
		switch {
		case rep.ID == v.Leader:
			out.Role, out.Live = "Leader", true
		case !out.Live:
			out.Role = "Unreachable"
		case !votes[rep.ID]:
			out.Role = "Nonvoter"
		}
		v.Replicas = append(v.Replicas, out)
	}
	b.markLaggingProxies(&v)
	v.Format = b.describeFormatLevels(v, beats, now)
	var loads map[uint64]float64
	if own != nil {
		loads = own.Leader.Loads()
	}
	_, shards := b.Store.Table()
	for _, s := range shards {
		v.Shards = append(v.Shards, api.Shard{ID: s.ID, Cluster: s.Cluster, From: fmt.Sprintf("%016x", s.From),
			To: fmt.Sprintf("%016x", s.To), Owner: shard.ReplicaOf(s.Owner), Epoch: s.Epoch,
			Next: shard.ReplicaOf(s.Next), Placed: s.Placed, LoadPercent: math.Round(1000*loads[s.ID]) / 10})
	}
	return v
}

// withoutReplacedProxies removes the disconnected proxies whose pods a rollout has replaced. It recognizes them by
// their absence from the stored proxy list of a fleet that Fleetgate provisions.
func withoutReplacedProxies(proxies []xds.Report, fleet func(name string) (store.Fleet, bool)) []xds.Report {
	return slices.DeleteFunc(proxies, func(p xds.Report) bool {
		// Keep a proxy that has crashed recently. The fleet does not list it, although its pod was not replaced.
		if p.Connected || p.Crashes.Since(time.Now().Add(-time.Minute)) > 0 {
			return false
		}
		state, ok := fleet(p.Fleet)
		return ok && state.Provisioned && !slices.Contains(state.Proxies, p.Proxy)
	})
}

// addRegistrations fills in how member clusters were registered, and which are paused or drained.
func (b *Builder) addRegistrations(clusters []api.MemberCluster) {
	for i := range clusters {
		c := &clusters[i]
		entry, _ := b.Store.Cluster(c.Name)
		c.Labels = entry.Labels
		if entry.Drained > 0 {
			c.Drain = &api.ClusterDrain{Percent: entry.Drained, Since: admin.UnixTime(entry.DrainedSince),
				Forced: entry.DrainForced}
		}
		c.Paused = entry.Paused
		if !entry.Registered() {
			continue
		}
		at := b.Registry.ConfigOf(entry)
		c.Configured, c.MissingOn = true, nil // Replicas that lack a registered cluster open it soon.
		c.Registration = &api.Registration{Server: entry.Server, UID: entry.UID, Origin: entry.Origin, XDS: at.XDS,
			Certificates: at.Certificates, Scope: entry.Scope, Created: time.Unix(entry.Created, 0).UTC(),
			Issued: admin.UnixTime(entry.Issued), Expires: admin.UnixTime(entry.Expires), Paused: entry.Paused,
			Removing: entry.Removing,
			Edge:     entry.Edge != nil && len(entry.Edge.Authority) > 0}
		c.Registration.NeedsHome = entry.Edge == nil && !entry.Home && !entry.Voter && !entry.Scope.ReadOnly
	}
}

// addNamespaces fills in the namespaces of the clusters that have been read.
func (b *Builder) addNamespaces(clusters []api.MemberCluster) {
	own := b.Membership.Session()
	if own == nil {
		return
	}
	weights := own.Weights()
	for i, c := range clusters {
		clusters[i].Namespaces = slices.DeleteFunc(slices.Sorted(maps.Keys(weights[c.Name])),
			func(n string) bool { return n == "" })
	}
}

// describeViewCompleteness describes which replica built a view and how complete the view is: it lists the replicas
// whose reports are missing.
func (b *Builder) describeViewCompleteness(replicas []api.Replica, known map[string]shard.Report,
	now time.Time) api.Knowledge {
	k := api.Knowledge{Replica: b.Pod, Time: now.UTC().Truncate(time.Second)}
	if g := b.Membership.Group(); g != nil {
		k.Replica, k.IsLeader = g.ID(), g.IsLeader()
	}
	for _, rep := range replicas {
		if _, reported := known[rep.ID]; !reported {
			k.Unknown = append(k.Unknown, "the report of replica "+rep.ID+
				" about member clusters, held deletions and problems")
		}
	}
	return k
}
