package survey

import (
	"context"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Limits on the size of an overview.
const (
	maxFindings         = 100
	maxOverviewClusters = 500
	maxGateways         = 600 // in total, divided equally among the clusters
)

// Overview returns the state of the member clusters that a query selects.
func (s *Survey) Overview(ctx context.Context, q api.OverviewQuery) (api.Overview, error) {
	v, err := s.View(ctx, api.Query{Only: api.Gateways, OmitLive: true})
	if err != nil {
		return api.Overview{}, err
	}
	ranked, page, unchecked := s.rankFindings(v, q.Cluster)
	state, totals := s.State(), v.Totals()
	if all := state.RouteCount(); v.RouteCount == nil { // only a leader knows which routes are live
		totals.Routes = api.Count{Good: max(0, all-ranked.routesWithFindingCount), Total: all}
	}
	out := api.Overview{Index: v.Index, Time: v.Knowledge.Time, Leader: v.Leader, Notice: v.Notice, Edge: v.Edge,
		Unchecked: unchecked, ClusterCount: totals.Clusters, Gateways: totals.Gateways, Routes: totals.Routes,
		Proxies: totals.Proxies, Replicas: totals.Replicas, Tally: page.tally, Findings: slices.Clone(page.findings),
		MoreFindings: page.omittedCount}
	clusters := summarizeClusters(state, v, totals.Fleets, ranked)
	if q.Cluster != "" {
		clusters = slices.DeleteFunc(clusters, func(c api.ClusterSummary) bool { return c.Name != q.Cluster })
	}
	out.Clusters, out.MoreClusters = truncateList(clusters, maxOverviewClusters)
	for i := range out.Clusters {
		c := &out.Clusters[i]
		c.Gateways, c.MoreGateways = truncateList(c.Gateways, maxGateways/len(out.Clusters))
	}
	return out, nil
}

func viewFindings(v api.View) (out []*finding) {
	for _, f := range v.Findings() {
		t := &finding{Finding: f}
		t.Message = truncateText(f.Message)
		if f.Graph != nil {
			t.gateways = []record.Key{keyOf(*f.Graph)}
		}
		out = append(out, t)
	}
	return out
}

// summarizeClusters returns all member clusters with their Gateways, the least healthy first. The third argument holds
// the number of proxies by fleet name.
func summarizeClusters(state *assemble.State, v api.View, proxies map[string]api.Count,
	ranked *findingRanking) []api.ClusterSummary {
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
	for name, tally := range ranked.tallyByCluster {
		cluster(name).Tally = tally
	}
	for _, g := range v.Gateways {
		k, c := keyOf(api.Ref{Cluster: g.Cluster, Kind: "Gateway", Namespace: g.Namespace, Name: g.Name}),
			cluster(g.Cluster)
		_, routes := state.SizeOf(k)
		n := proxies[fleetNameOf(k)]
		c.Gateways = append(c.Gateways, api.GatewaySummary{Namespace: g.Namespace, Name: g.Name,
			Tally: ranked.tallyByGateway[k], Routes: routes, Proxies: n})
		c.Proxies = api.Count{Good: c.Proxies.Good + n.Good, Total: c.Proxies.Total + n.Total}
	}
	var out []api.ClusterSummary
	for _, name := range slices.Sorted(maps.Keys(clusters)) {
		c := clusters[name]
		slices.SortStableFunc(c.Gateways, func(a, b api.GatewaySummary) int {
			return severityRank(a.Tally) - severityRank(b.Tally)
		})
		out = append(out, *c)
	}
	slices.SortStableFunc(out, func(a, b api.ClusterSummary) int { return severityRank(a.Tally) - severityRank(b.Tally) })
	return out
}

// severityRank returns a sort key: 0 for a tally with errors, 1 for a tally with only warnings, and 2 otherwise. It
// ignores how many errors or warnings there are, so that a sorted list rarely changes its order while a user reads it.
func severityRank(t api.Tally) int {
	switch {
	case t.Errors > 0:
		return 0
	case t.Warnings > 0:
		return 1
	}
	return 2
}
