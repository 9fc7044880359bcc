package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// newProxyCommand returns `fleetgate proxy`.
func newProxyCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "proxy", Aliases: []string{"proxies"}, Args: cobra.NoArgs,
		Short: "Show Envoys, and whether their configuration is current",
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(proxies().command(a), newProxyShow(a), newProxyConfig(a), newProxyRun(a.terminal))
	return cmd
}

func proxies() listing[xds.Report] {
	return listing[xds.Report]{kind: "ProxyList", what: "proxies", only: api.NoObjects, namespaced: true,
		labelled: "Gateway's labels", of: selectedProxies, name: xds.Report.Name,
		example: "  fleetgate proxy list -n shop -o wide\n  fleetgate proxy list -w",
		id:      func(p xds.Report) string { return p.Fleet + "/" + p.Proxy },
		at: func(p xds.Report) (string, string) {
			cluster, namespace, _ := record.SplitName(p.Fleet)
			return cluster, namespace
		},
		table: func(items []xds.Report, now time.Time, _ scope) *table.Table { return proxyTable(items, now) }}
}

// selectedProxies returns the proxies of a view. With a selector, those are the proxies of its Gateways.
func selectedProxies(v api.View) []xds.Report {
	if v.Selector == "" {
		return v.Proxies
	}
	fleets := map[string]bool{}
	for _, g := range v.Gateways {
		fleets[record.FleetName(g.Cluster, g.Namespace, g.Name)] = true
	}
	return slices.DeleteFunc(slices.Clone(v.Proxies), func(p xds.Report) bool { return !fleets[p.Fleet] })
}

// crashCount returns the number of crashes as kubectl shows restarts.
func crashCount(c *xds.Crashes, now time.Time) string {
	if !c.Valid() {
		return "0"
	}
	return fmt.Sprintf("%d (%s ago)", c.Total, table.Age(now, c.Newest().Time.Unix()))
}

// proxyTable shows for each proxy whether it runs the newest configuration of its fleet.
func proxyTable(items []xds.Report, now time.Time) *table.Table {
	t := &table.Table{Head: []string{"FLEET", "PROXY", "STATE", "ACKED", "REPLICA", "AGE", "CRASHES"},
		WideHead: []string{"NODE", "ZONE", "ENVOY", "WHY"}}
	for _, p := range items {
		state, why := api.ProxyState(p)
		t.Add([]string{p.Fleet, p.Name(), state, fmt.Sprint(p.Acked), orNone(p.Replica), table.Age(now, p.SinceUnix),
			crashCount(p.Crashes, now)},
			orUnknownPlace(p.Node), orUnknownPlace(p.Zone), orUnknownPlace(p.Envoy), orNone(why))
	}
	return t
}
