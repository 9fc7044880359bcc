package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

// viewFormat returns the format level, and who is behind, from the replicas and proxies of a view. Only the leader
// knows all of them.
func (r *replica) viewFormat(v api.View, beats map[string]shard.Heartbeat, now time.Time) *api.Format {
	f := &api.Format{Level: r.db.Level(), Target: format.Newest}
	for _, b := range beats {
		f.Target = max(f.Target, b.Level)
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
	f.Behind = slices.Concat(f.Behind, laggingEdges(r.db.Clusters(), known, *f), laggingProxies(v.Proxies, f.Target))
	return f
}

// laggingEdges returns the edge replicas that are behind. During an upgrade, those that no replica feeds count too.
func laggingEdges(clusters []store.Cluster, known map[string]shard.Report, f api.Format) (out []api.Laggard) {
	fed := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(known)) {
		for _, e := range known[id].Edges {
			if fed[e.Cluster] = true; e.Level < f.Target {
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

// laggingProxies returns the fleets with connected proxies that do not support a level.
func laggingProxies(proxies []xds.Report, target int) (out []api.Laggard) {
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

// comingChanges returns what finishing the upgrade changes for the objects that this replica stores.
func (r *replica) comingChanges(context.Context) ([]api.ComingChange, error) {
	return r.coming.Find(r.db, r.pipe.Assembled())
}

const finishCall = "finish-upgrade"

// handleFinish raises the format level, on the leader.
func (r *replica) handleFinish(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q api.FinishRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decoding a request to finish the upgrade: %w", err)
	}
	f := r.viewGroup(r.membership.Heartbeats(), time.Now()).Format
	if f.Level >= f.Target {
		return json.Marshal(f)
	}
	var holding []string
	for _, l := range f.Behind {
		if !q.Force || l.Kind == api.LaggingReplica {
			holding = append(holding, l.String())
		}
	}
	if len(holding) > 0 {
		return nil, fmt.Errorf("format level %d is held back by %s", f.Target, strings.Join(holding, "; "))
	}
	if err := r.group.RaiseLevel(ctx); err != nil {
		return nil, err
	}
	if group.IsDryRun(ctx) {
		f.Level = f.Target
		return json.Marshal(f)
	}
	f.Level = r.db.Level()
	r.log.Info("the upgrade is finished: earlier releases can no longer join this group", "level", f.Level)
	return json.Marshal(f)
}
