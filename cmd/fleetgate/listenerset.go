package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newListenerSetCommand returns `fleetgate listenerset`.
func newListenerSetCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "listenerset", Aliases: []string{"listenersets", "lset"},
		Short: "Show ListenerSets, and whether their Gateways accept them", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(listenerSets().command(a))
	return cmd
}

func listenerSets() listing[api.ListenerSet] {
	return listing[api.ListenerSet]{kind: "ListenerSetList", what: "ListenerSets", only: api.ListenerSets,
		namespaced: true,
		name:       func(l api.ListenerSet) string { return kindAndName("ListenerSet", l.Name) },
		example:    "  fleetgate listenerset list -l tenant=acme",
		labelled:   "labels",
		of:         func(v api.View) []api.ListenerSet { return v.ListenerSets },
		at:         func(l api.ListenerSet) (string, string) { return l.Cluster, l.Namespace }, table: listenerSetTable}
}

// listenerSetTable has the columns of `kubectl get listenerset`, and the Gateway.
func listenerSetTable(items []api.ListenerSet, now time.Time, s scope) *table.Table {
	t := &table.Table{Head: s.head("NAME", "GATEWAY", "ACCEPTED", "PROGRAMMED", "AGE"),
		WideHead: []string{"LISTENERS", "ROUTES", "REASON"}}
	for _, l := range items {
		cells := s.row(l.Cluster, l.Namespace, l.Name, l.Gateway, api.FindCondition(l.Conditions, "Accepted").Status,
			api.FindCondition(l.Conditions, "Programmed").Status, table.Age(now, l.Created))
		t.Add(cells, fmt.Sprint(len(l.Listeners)), attachedRoutes(l.Listeners), firstFalse(l.Conditions))
	}
	return t
}
