// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/xds"
)

// newProxyConfig returns `fleetgate proxy config`.
func newProxyConfig(a *replicaClient) *cobra.Command {
	var f listFlags
	var q api.ConfigQuery
	cmd := &cobra.Command{Use: "config NAME", Short: "Show the configuration of an Envoy, without its secrets",
		Long: "List the resources that the replicas serve to an Envoy; -o yaml prints their content. Secrets have\n" +
			"only a name. Inline data, and the values of headers and query parameters that routes set or match,\n" +
			"are redacted. A fleet with many hosts has its listeners in up to three forms, of which each Envoy gets\n" +
			"one. On Kubernetes, your user needs the ClusterRole fleetgate-operate.",
		Example: "  fleetgate proxy config web-fleetgate-6d5f7c9b8-x2x4k -n shop\n" +
			"  fleetgate proxy config web-fleetgate-6d5f7c9b8-x2x4k --type cluster --name checkout -o yaml",
		Args: cobra.ExactArgs(1)}
	f.add(cmd, "json, yaml")
	f.addFilters(cmd)
	cmd.Flags().StringVar(&q.Type, "type", "", "only this type: "+strings.Join(api.ResourceTypes[:], ", "))
	cmd.Flags().StringVar(&q.Name, "name", "", "only resources whose name contains this")
	_ = cmd.RegisterFlagCompletionFunc("type",
		cobra.FixedCompletions(api.ResourceTypes[:], cobra.ShellCompDirectiveNoFileComp))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := knownName("type", q.Type, api.ResourceTypes[:]); q.Type != "" && err != nil {
			return err
		}
		named, v, err := a.proxiesNamed(cmd.Context(), &f, args[0])
		if err != nil {
			return err
		}
		p := named.Items[0]
		if i := slices.IndexFunc(named.Items, func(other xds.Report) bool { return other.Fleet != p.Fleet }); i >= 0 {
			return usageError{fmt.Errorf("%s and %s both have a proxy %s: add --cluster or -n", p.Fleet,
				named.Items[i].Fleet, args[0])}
		}
		q.Fleet, q.Brief = p.Fleet, f.format == ""
		found := list[api.EnvoyResource]{APIVersion: api.Version, Kind: "EnvoyResourceList", Knowledge: v.Knowledge}
		page := fmt.Sprintf("/v1/config?%s&index=%d", q.Encode(), v.Index)
		if err := a.client().Read(cmd.Context(), page, &found.Items); err != nil {
			return a.explain(err)
		}
		if state, why := api.ProxyState(p); state != "Current" {
			a.notice("%s may run another configuration: %s (see fleetgate proxy show)", p.Name(), why)
		}
		return printList(a.out, f.format, found, resourceTable(found.Items), "No resources found.")
	}
	return cmd
}

func resourceTable(items []api.EnvoyResource) *table.Table {
	t := &table.Table{Head: []string{"TYPE", "NAME", "VERSION", "INDEX"}}
	for _, r := range items {
		t.Add([]string{r.Type, r.Name, orNone(r.Version), fmt.Sprint(r.Index)})
	}
	return t
}
