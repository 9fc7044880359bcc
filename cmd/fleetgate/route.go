package main

import (
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newRouteCommand returns `fleetgate route`.
func newRouteCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "route", Aliases: []string{"routes"}, Short: "Show routes, and whether they are live",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(routes().command(a), newRouteShow(a))
	return cmd
}

func routes() listing[api.Route] {
	return listing[api.Route]{kind: "RouteList", what: "routes", only: api.Routes, namespaced: true,
		name: func(r api.Route) string { return kindAndName(r.Kind, r.Name) },
		example: "  fleetgate route list -n shop -l team=checkout\n" +
			"  fleetgate route list -w\n" +
			"  fleetgate route list -o jsonpath='{.items[*].hostnames[*]}'",
		labelled: "labels",
		of:       func(v api.View) []api.Route { return v.Routes },
		at:       func(r api.Route) (string, string) { return r.Cluster, r.Namespace }, table: routeTable}
}

// routeTable has one line for each route and parent, since users ask whether a route is attached to a particular
// parent.
func routeTable(items []api.Route, now time.Time, s scope) *table.Table {
	t := &table.Table{Head: s.head("KIND", "NAME", "HOSTNAMES", "PARENT", "ACCEPTED", "PROGRAMMED", "REQUESTS",
		"AGE"),
		WideHead: []string{"RESOLVEDREFS", "REASON"}}
	for _, r := range items {
		parents := r.Parents
		if len(parents) == 0 {
			parents = []api.Parent{{Parent: "<none>"}}
			if r.Failure != nil {
				parents[0].Requests = "NotRouted:" + r.Failure.Reason
			}
		}
		for _, p := range parents {
			hosts := strings.Join(slices.Concat(r.Hostnames, p.Hostnames), ",")
			cells := s.row(r.Cluster, r.Namespace, r.Kind, r.Name, orAny(hosts), p.Name(),
				api.FindCondition(p.Conditions, "Accepted").Status,
				api.FindCondition(p.Conditions, api.ConditionProgrammed).Status, orUnknown(p.Requests),
				table.Age(now, r.Created))
			t.Add(cells, api.FindCondition(p.Conditions, "ResolvedRefs").Status, firstFalse(p.Conditions))
		}
	}
	return t
}

// firstFalse returns the reason of the first condition that shows a problem.
func firstFalse(list []api.Condition) string {
	if c := api.FirstBad(list); c != nil {
		return c.Reason
	}
	return "<none>"
}
