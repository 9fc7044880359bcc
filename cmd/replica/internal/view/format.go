package view

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

// describeFormatLevels returns the Raft group's current data format level, and the target level of an upgrade. The
// result also lists the replicas, edge replicas and proxies that do not support the target level. That list is complete
// only on the leader.
func (b *Builder) describeFormatLevels(v api.View, beats map[string]shard.Heartbeat, now time.Time) *api.Format {
	f := &api.Format{Level: b.Store.Level(), Target: format.Newest}
	for _, beat := range beats {
		f.Target = max(f.Target, beat.Level)
	}
	known := session.Reports(beats, now)
	for _, rep := range v.Replicas {
		_, heard := known[rep.ID]
		switch level := format.Reported(beats[rep.ID].Level); {
		case !heard && f.Level < f.Target:
			f.Behind = append(f.Behind, api.Laggard{Kind: api.LaggingReplica, Name: rep.ID,
				Remedy: "start it, or remove it with fleetgate replica remove"})
		case heard && level < f.Target:
			f.Behind = append(f.Behind, api.Laggard{Kind: api.LaggingReplica, Name: rep.ID, Level: level,
				Remedy: "give it the new image"})
		}
	}
	f.Behind = slices.Concat(f.Behind, edgesBelowTargetLevel(b.Store.Clusters(), known, *f),
		fleetsBelowTargetLevel(v.Proxies, f.Target))
	return f
}

// edgesBelowTargetLevel returns the edge replicas that do not support the target format level. During an upgrade, it
// also returns an entry for each cluster whose edge replicas are all disconnected, because their level is unknown.
func edgesBelowTargetLevel(clusters []store.Cluster, known map[string]shard.Report, f api.Format) (out []api.Laggard) {
	fed := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		for _, e := range known[id].Edges {
			fed[e.Cluster] = true
			if e.Level < f.Target {
				out = append(out, api.Laggard{Kind: api.LaggingEdge, Name: e.Cluster + "/" + e.Pod, Level: e.Level,
					Remedy: "run fleetgate cluster upgrade " + e.Cluster})
			}
		}
	}
	for _, c := range clusters {
		if c.Edge != nil && len(c.Edge.Authority) > 0 && !fed[c.Name] && f.Level < f.Target {
			out = append(out, api.Laggard{Kind: api.LaggingEdge, Name: c.Name + "/*",
				Remedy: "none is connected to a new replica; see fleetgate cluster check " + c.Name})
		}
	}
	return out
}

// fleetsBelowTargetLevel returns the fleets that have a connected proxy whose format level is below target.
func fleetsBelowTargetLevel(proxies []xds.Report, target int) (out []api.Laggard) {
	lowest := map[string]int{}
	for _, p := range proxies {
		if level := format.Reported(p.Level); p.Connected && level < target {
			if other, seen := lowest[p.Fleet]; !seen || level < other {
				lowest[p.Fleet] = level
			}
		}
	}
	for _, fleet := range slices.Sorted(maps.Keys(lowest)) {
		out = append(out, api.Laggard{Kind: api.LaggingProxies, Name: fleet, Level: lowest[fleet],
			Remedy: "wait for the new image or, if you run them yourself, repeat fleetgate gateway bootstrap"})
	}
	return out
}
