package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/rollout"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newDriftCommand returns `fleetgate drift`.
func newDriftCommand(a *replicaClient) *cobra.Command {
	var f listFlags
	var q api.HistoryQuery
	cmd := &cobra.Command{
		Use:   "drift [KIND/NAME]",
		Short: "Show what differs between member clusters",
		Long: "Show the Gateways, ListenerSets, routes, AccessPolicies and TrafficPolicies that are not served alike in\n" +
			"all member clusters that have their namespace.\n\n" +
			"It compares what is served, which is an earlier version after a rollback or a rejection.\n" +
			"The most common version is compared with the others. A namespace that only one cluster has is left out,\n" +
			"unless you name it or an object in it. On Kubernetes, your user needs the ClusterRole fleetgate-inspect.\n\n" +
			"The exit code is 2 if there are differences.",
		Example: "  fleetgate drift -n shop\n  fleetgate drift httproute/checkout -n shop -o wide",
		Args:    cobra.MaximumNArgs(1),
	}
	f.add(cmd, "json, yaml, wide")
	cmd.Flags().StringVarP(&q.Namespace, "namespace", "n", "", "only this namespace (default: all)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			if err := named(args[0], &q); err != nil {
				return err
			}
			if err := knownName("kind", strings.ToLower(q.Kind), driftKinds); err != nil {
				return err
			}
		}
		f.namespace = q.Namespace
		found, v, err := readList[api.Drift](cmd.Context(), a, &f, "DriftList", "/v1/drift?"+q.Encode())
		if err == nil && len(found.Items) == 0 && q.Name != "" {
			err = a.knownObject(cmd.Context(), q)
		}
		if err != nil {
			return err
		}
		a.warnUnread(v, "")
		none := "No differences found."
		if len(v.Clusters) < 2 {
			none = "There is only one member cluster."
		}
		err = printList(a.out, f.format, found, driftTable(found.Items, f.format == "wide"), none)
		if err == nil && len(found.Items) > 0 {
			err = errors.Join(errSilent, errFindings)
		}
		return err
	}
	return cmd
}

var driftKinds = []string{"gateway", "listenerset", "httproute", "grpcroute", "tlsroute", "tcproute", "udproute",
	"accesspolicy", "trafficpolicy"}

// knownObject returns an error if no member cluster has the object that a query names.
func (a *replicaClient) knownObject(ctx context.Context, q api.HistoryQuery) error {
	v, err := a.view(ctx, api.Query{Namespace: q.Namespace, Name: q.Name})
	if err != nil || (rollout.Target{Kind: q.Kind, Namespace: q.Namespace, Name: q.Name}).Exists(v) {
		return err
	}
	return knownName(q.Kind, q.Name, nil)
}

// driftTable has a line for each other version of an object, with its first difference or all of them.
func driftTable(items []api.Drift, all bool) *table.Table {
	t := &table.Table{Head: []string{"OBJECT", "SAME IN", "DIFFERENT IN", "DIFFERENCE"}}
	for _, d := range items {
		for _, g := range d.Others {
			details := g.Differences
			switch {
			case g.Missing && len(d.Others) == 1 && len(d.Same) <= len(g.Clusters):
				details = []string{"only in " + someClusters(d.Same, nil)}
			case g.Missing:
				details = []string{"missing"}
			case len(details) == 0:
				details = []string{"in a detail that is not shown"}
			}
			object := d.Kind + " " + d.Namespace + "/" + d.Name
			cells := []string{object, someClusters(d.Same, d.Outdated), someClusters(g.Clusters, d.Outdated)}
			addDetails(t, cells, details, all)
		}
	}
	return t
}

// someClusters returns the names of a few clusters, or their number. It marks those that serve an earlier version.
func someClusters(clusters []string, outdated map[string]string) string {
	const shown = 3
	marks := map[string]string{api.RolledBack: " (rolled back)", api.NotLive: " (newest version not live)"}
	var names []string
	for _, c := range clusters {
		names = append(names, c+marks[outdated[c]])
	}
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%d clusters: %s, ...", len(names), strings.Join(names[:shown], ", "))
}
