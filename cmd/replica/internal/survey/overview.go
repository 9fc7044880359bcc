package survey

import (
	"context"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The bounds of an overview.
const (
	maxFindings = 100
	maxClusters = 500
	maxGateways = 600 // of all clusters together, in equal shares
)

// Overview returns the state of the member clusters that a query selects.
func (s *Survey) Overview(ctx context.Context, q api.OverviewQuery) (api.Overview, error) {
	v, err := s.View(ctx, api.Query{Only: api.Gateways, OmitLive: true})
	if err != nil {
		return api.Overview{}, err
	}
	ranked, page, unchecked := s.rank(v, q.Cluster)
	state, totals := s.State(), v.Totals()
	if all := state.RouteCount(); v.RouteCount == nil { // only a leader knows which routes are live
		totals.Routes = api.Count{Good: max(0, all-ranked.routes), Total: all}
	}
	out := api.Overview{Index: v.Index, Time: v.Knowledge.Time, Leader: v.Leader, Notice: v.Notice, Edge: v.Edge,
		Unchecked: unchecked, ClusterCount: totals.Clusters, Gateways: totals.Gateways, Routes: totals.Routes,
		Proxies: totals.Proxies, Replicas: totals.Replicas, Tally: page.tally, Findings: slices.Clone(page.findings),
		MoreFindings: page.more}
	clusters := summarize(state, v, totals.Fleets, ranked)
	if q.Cluster != "" {
		clusters = slices.DeleteFunc(clusters, func(c api.ClusterSummary) bool { return c.Name != q.Cluster })
	}
	out.Clusters, out.MoreClusters = head(clusters, maxClusters)
	for i := range out.Clusters {
		c := &out.Clusters[i]
		c.Gateways, c.MoreGateways = head(c.Gateways, maxGateways/len(out.Clusters))
	}
	return out, nil
}

func viewTroubles(v api.View) (out []*trouble) {
	for _, f := range v.Findings() {
		t := &trouble{Finding: f}
		t.Message = clip(f.Message)
		if f.Graph != nil {
			t.gateways = []record.Key{keyOf(*f.Graph)}
		}
		out = append(out, t)
	}
	return out
}

// summarize returns all member clusters with their Gateways, the worst first. proxies is by fleet.
func summarize(state *assemble.State, v api.View, proxies map[string]api.Count, ranked *ranking) []api.ClusterSummary {
	clusters := map[string]*api.ClusterSummary{}
	cluster := func(name string) *api.ClusterSummary {
		if clusters[name] == nil { // only the leader knows the state of clusters
			clusters[name] = &api.ClusterSummary{Name: name, State: "Unknown", Severity: api.SeverityWarning}
		}
		return clusters[name]
	}
	for _, c := range v.Clusters {
		cluster(c.Name).State, cluster(c.Name).Severity = c.State(), c.StateSeverity()
		if c.Drain != nil {
			cluster(c.Name).Drained = c.Drain.Percent
		}
	}
	for name, tally := range ranked.clusters {
		cluster(name).Tally = tally
	}
	for _, g := range v.Gateways {
		k, c := keyOf(api.Ref{Cluster: g.Cluster, Kind: "Gateway", Namespace: g.Namespace, Name: g.Name}),
			cluster(g.Cluster)
		_, routes := state.SizeOf(k)
		n := proxies[fleetOf(k)]
		c.Gateways = append(c.Gateways, api.GatewaySummary{Namespace: g.Namespace, Name: g.Name,
			Tally: ranked.gateways[k], Routes: routes, Proxies: n})
		c.Proxies = api.Count{Good: c.Proxies.Good + n.Good, Total: c.Proxies.Total + n.Total}
	}
	var out []api.ClusterSummary
	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		c := clusters[name]
		slices.SortStableFunc(c.Gateways, func(a, b api.GatewaySummary) int { return grade(a.Tally) - grade(b.Tally) })
		out = append(out, *c)
	}
	slices.SortStableFunc(out, func(a, b api.ClusterSummary) int { return grade(a.Tally) - grade(b.Tally) })
	return out
}

// grade orders what has errors before what has warnings, and that before the rest. The numbers do not matter, so that
// the order rarely changes while somebody looks at it.
func grade(t api.Tally) int {
	switch {
	case t.Errors > 0:
		return 0
	case t.Warnings > 0:
		return 1
	}
	return 2
}
