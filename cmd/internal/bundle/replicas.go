// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/translate/record"
)

// replicaEndpoints maps the files collected from each replica to paths on the admin port. The profiles contain stack
// traces, but no user data.
var replicaEndpoints = map[string]string{"metrics.txt": "/metrics", "hash.json": "/v1/hash",
	"goroutines.txt": "/debug/pprof/goroutine?debug=1", "heap.txt": "/debug/pprof/heap?debug=1"}

// AddReplicas collects the state of all replicas concurrently. It then reads the state of the whole replica group from
// one replica, preferably one that knows the Raft leader and whose api.View has no Notice. replicas maps each replica's
// name to a client. gateways limits the number of Gateways whose configuration is added.
func (b *Bundle) AddReplicas(ctx context.Context, replicas map[string]*client.Client, gateways int) {
	names := slices.Sorted(maps.Keys(replicas))
	views := make([]*api.View, len(names))
	var asking sync.WaitGroup
	for i, name := range names {
		asking.Go(func() { views[i] = b.addReplica(ctx, name, replicas[name]) })
	}
	asking.Wait()
	best := slices.IndexFunc(views, func(v *api.View) bool { return v != nil && v.Leader != "" && v.Notice == "" })
	if best < 0 {
		best = slices.IndexFunc(views, func(v *api.View) bool { return v != nil })
	}
	if best < 0 {
		b.add("status.json", nil, client.ErrNotReached)
		return
	}
	if others := len(views[best].Replicas) - len(names); others > 0 {
		b.add("replicas", nil, fmt.Errorf("%d more replicas were not asked: name them with --server, or run the "+
			"command for their clusters", others))
	}
	b.addGroupState(ctx, replicas[names[best]], gateways)
}

// addReplica adds the diagnostics of one replica. It returns the replica's api.View, without the Kubernetes objects, or
// nil if the replica does not answer.
func (b *Bundle) addReplica(ctx context.Context, name string, c *client.Client) *api.View {
	if _, err := c.Get(ctx, c.Servers[0], "/livez"); err != nil {
		b.add(safePath("replicas", name), nil, err)
		return nil
	}
	ready, err := c.Get(ctx, c.Servers[0], "/readyz")
	if err != nil {
		ready = []byte(err.Error() + "\n")
	}
	b.add(safePath("replicas", name, "ready.txt"), ready, nil)
	for to, page := range replicaEndpoints {
		body, err := c.Get(ctx, c.Servers[0], page)
		b.add(safePath("replicas", name, to), body, err)
	}
	v, err := c.View(ctx, api.Query{Only: api.NoObjects, OmitLive: true})
	b.AddJSON(safePath("replicas", name, "view.json"), v, err)
	if err != nil {
		return nil
	}
	return &v
}

func (b *Bundle) addGroupState(ctx context.Context, c *client.Client, maxGateways int) {
	problems, err := c.View(ctx, api.Query{OmitLive: true})
	b.AddJSON("status.json", api.Summarize(problems), err)
	all, err := c.View(ctx, api.Query{})
	b.AddJSON("objects.json", all, err)
	var keys []api.Key
	err = c.Read(ctx, "/v1/keys", &keys)
	b.AddJSON("keys.json", keys, err)
	var changes []api.Change
	err = c.Read(ctx, "/v1/history?"+api.HistoryQuery{Limit: 500}.Encode(), &changes)
	for i := range changes {
		// Omit these fields, because they quote header values, which may be secret.
		changes[i].Differences, changes[i].Details = nil, nil
	}
	b.AddJSON("history.json", changes, err)

	fleets := fleetsByProblemCount(problems)
	for _, fleet := range fleets[:min(maxGateways, len(fleets))] {
		var resources []api.EnvoyResource
		err := c.Read(ctx, "/v1/config?"+api.ConfigQuery{Fleet: fleet}.Encode(), &resources)
		b.AddJSON(safePath(strings.Split("gateways/"+fleet+".json", "/")...), resources, err)
	}
	if len(fleets) > maxGateways {
		b.add("gateways", nil, fmt.Errorf("%d more are beyond --gateways", len(fleets)-maxGateways))
	}
}

// fleetsByProblemCount returns the names of all fleets. Fleets with the most problems in their Gateway, proxies and
// routes come first.
func fleetsByProblemCount(v api.View) (fleets []string) {
	problems := map[string]int{}
	for _, g := range v.Gateways {
		fleet := record.FleetName(g.Cluster, g.Namespace, g.Name)
		fleets = append(fleets, fleet)
		if g.Programmed != "True" {
			problems[fleet]++
		}
	}
	for _, p := range v.Proxies {
		if state, _ := api.ProxyState(p); state != "Current" {
			problems[p.Fleet]++
		}
	}
	for _, r := range v.Routes {
		for _, p := range r.Parents {
			namespace, rest, _ := strings.Cut(p.Parent, "/")
			name, _, _ := strings.Cut(rest, "/")
			problems[record.FleetName(r.Cluster, namespace, name)]++
		}
	}
	slices.SortStableFunc(fleets, func(a, b string) int { return cmp.Compare(problems[b], problems[a]) })
	return fleets
}
