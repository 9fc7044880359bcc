package survey

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/effects"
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
	troubles, unchecked := s.current()
	troubles = slices.DeleteFunc(troubles, func(t *trouble) bool { return v.Repeats(t.Finding) })
	state, totals := s.State(), v.Totals()
	if v.RouteCount == nil {
		totals.Routes = validRoutes(state, troubles)
	}
	troubles = once(append(troubles, viewTroubles(v)...))
	out := api.Overview{Index: v.Index, Time: v.Knowledge.Time, Leader: v.Leader, Notice: v.Notice, Edge: v.Edge,
		Unchecked: unchecked, ClusterCount: totals.Clusters, Gateways: totals.Gateways, Routes: totals.Routes,
		Proxies: totals.Proxies, Replicas: totals.Replicas}
	clusters := summarize(state, v, totals.Fleets, troubles)
	if q.Cluster != "" {
		clusters = slices.DeleteFunc(clusters, func(c api.ClusterSummary) bool { return c.Name != q.Cluster })
		troubles = slices.DeleteFunc(troubles, func(t *trouble) bool { return t.Subject.Cluster != q.Cluster })
	}
	out.Clusters, out.MoreClusters = head(clusters, maxClusters)
	for i := range out.Clusters {
		c := &out.Clusters[i]
		c.Gateways, c.MoreGateways = head(c.Gateways, maxGateways/len(out.Clusters))
	}
	for _, t := range troubles {
		out.Add(t.Severity)
	}
	out.Findings = mostUrgent(troubles)
	out.MoreFindings = len(troubles) - len(out.Findings)
	return out, nil
}

func viewTroubles(v api.View) (out []*trouble) {
	for _, f := range v.Findings() {
		t := &trouble{Finding: f, whole: f.Message}
		t.Message = clip(f.Message)
		if f.Graph != nil {
			t.gateways = []record.Key{keyOf(*f.Graph)}
		}
		out = append(out, t)
	}
	return out
}

// summarize returns all member clusters with their Gateways, the worst first. proxies is by fleet.
func summarize(state *assemble.State, v api.View, proxies map[string]api.Count,
	troubles []*trouble) []api.ClusterSummary {
	clusters := map[string]*api.ClusterSummary{}
	cluster := func(name string) *api.ClusterSummary {
		if clusters[name] == nil { // only the leader knows the state of clusters
			clusters[name] = &api.ClusterSummary{Name: name, State: "Unknown"}
		}
		return clusters[name]
	}
	for _, c := range v.Clusters {
		cluster(c.Name).State = c.State()
		if c.Drain != nil {
			cluster(c.Name).Drained = c.Drain.Percent
		}
	}
	tallies := map[record.Key]api.Tally{}
	for _, t := range troubles {
		if t.Subject.Cluster != "" {
			cluster(t.Subject.Cluster).Add(t.Severity)
		}
		for _, g := range t.gateways {
			tally := tallies[g]
			tally.Add(t.Severity)
			tallies[g] = tally
		}
	}
	for _, g := range v.Gateways {
		k, c := keyOf(api.Ref{Cluster: g.Cluster, Kind: "Gateway", Namespace: g.Namespace, Name: g.Name}),
			cluster(g.Cluster)
		_, routes := state.SizeOf(k)
		n := proxies[fleetOf(k)]
		c.Gateways = append(c.Gateways, api.GatewaySummary{Namespace: g.Namespace, Name: g.Name, Tally: tallies[k],
			Routes: routes, Proxies: n})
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

// validRoutes counts the routes without a trouble. It stands in for the count of live routes, which takes a leader.
func validRoutes(state *assemble.State, troubles []*trouble) api.Count {
	all := state.RouteCount()
	n := api.Count{Good: all, Total: all}
	for _, t := range troubles {
		if t.key.Kind == record.KindRoute && n.Good > 0 {
			n.Good--
		}
	}
	return n
}

// urgency orders troubles by severity, then by their kinds, and then has the newest first.
func urgency(a, b *trouble) int {
	if c := cmp.Or(strings.Compare(a.Severity, b.Severity), a.rank()-b.rank(), cmp.Compare(b.index, a.index)); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.Subject.Cluster, b.Subject.Cluster), a.key.Compare(b.key),
		strings.Compare(a.Subject.Name, b.Subject.Name), strings.Compare(a.Message, b.Message))
}

// indirect returns 1 for a trouble that lets no request fail by itself, and 0 for the others.
func indirect(t *trouble) int { return min(1, max(0, t.rank())) }

func (t *trouble) rank() int {
	return effects.Finding{Subject: effects.Object(t.Subject), Reason: t.Reason, Message: t.Message}.Rank()
}

// mostUrgent returns the first findings. Clusters take turns within a severity, so that a thousand broken routes in one
// do not hide the only one in another.
func mostUrgent(troubles []*trouble) []api.Finding {
	clusters := map[string]*first[*trouble]{}
	for _, t := range troubles {
		if clusters[t.Subject.Cluster] == nil {
			clusters[t.Subject.Cluster] = &first[*trouble]{n: maxFindings, compare: urgency}
		}
		clusters[t.Subject.Cluster].add(t)
	}
	type turn struct {
		*trouble
		round int
	}
	chosen := first[turn]{n: maxFindings, compare: func(a, b turn) int {
		return cmp.Or(strings.Compare(a.Severity, b.Severity), indirect(a.trouble)-indirect(b.trouble), a.round-b.round,
			urgency(a.trouble, b.trouble))
	}}
	for _, c := range clusters {
		for round, t := range c.values {
			chosen.add(turn{t, round})
		}
	}
	out := []api.Finding{}
	for _, t := range chosen.values {
		out = append(out, t.Finding)
	}
	return out
}
