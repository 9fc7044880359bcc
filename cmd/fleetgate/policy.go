package main

import (
	"cmp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/translate/record"
)

// newPolicyCommand returns `fleetgate policy`.
func newPolicyCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "policy", Aliases: []string{"policies"},
		Short: "Show policies, XBackends and InferencePools, and whether they are accepted", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(policies().command(a), newPolicyShow(a))
	return cmd
}

func policies() listing[api.Policy] {
	return listing[api.Policy]{kind: "PolicyList", what: "policies", only: api.Policies, namespaced: true,
		name:     func(p api.Policy) string { return kindAndName(p.Kind, p.Name) },
		example:  "  fleetgate policy list -n shop -o wide",
		labelled: "labels",
		failure:  func(p api.Policy) *api.Finding { return p.Failure },
		of:       func(v api.View) []api.Policy { return v.Policies },
		at:       func(p api.Policy) (string, string) { return p.Cluster, p.Namespace }, table: policyTable}
}

// policyTable has one line for each policy and ancestor. A policy of the Gateway API on Services without any route has
// no ancestor, and therefore no status. Only Fleetgate's own kinds have the condition Programmed.
func policyTable(items []api.Policy, now time.Time, s scope) *table.Table {
	t := &table.Table{Head: s.head("KIND", "NAME", "ANCESTOR", "ACCEPTED", "RESOLVEDREFS", "AGE"),
		WideHead: []string{"REASON"}}
	own := s.watching || slices.ContainsFunc(items, func(p api.Policy) bool { return record.HasTargets(p.Kind) })
	if own {
		t.Head = slices.Insert(t.Head, len(t.Head)-1, "PROGRAMMED")
	}
	reports := s.watching || slices.ContainsFunc(items, func(p api.Policy) bool { return p.Mode != "" })
	if reports {
		t.Head = slices.Insert(t.Head, len(t.Head)-1, "MODE")
	}
	for _, p := range items {
		ancestors := p.Ancestors
		if len(ancestors) == 0 {
			ancestors = []api.Parent{{Parent: "<none>"}}
		}
		for _, a := range ancestors {
			cells := s.row(p.Cluster, p.Namespace, p.Kind, p.Name, a.Name(),
				api.FindCondition(a.Conditions, "Accepted").Status,
				api.FindCondition(a.Conditions, "ResolvedRefs").Status, table.Age(now, p.Created))
			if own {
				cells = slices.Insert(cells, len(cells)-1, api.FindCondition(a.Conditions, "Programmed").Status)
			}
			if reports {
				cells = slices.Insert(cells, len(cells)-1, cmp.Or(p.Mode, "Enforce"))
			}
			t.Add(cells, firstFalse(a.Conditions))
		}
	}
	return t
}
