package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newReplicaCommand returns `fleetgate replica`.
func newReplicaCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "replica", Aliases: []string{"replicas"}, Short: "List, drain and remove replicas",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(replicas().command(a), newReplicaDrain(a), newReplicaTransfer(a), newReplicaRemoveCommand(a.terminal))
	return cmd
}

// newReplicaRemoveCommand returns `fleetgate replica remove`. It is for replicas that were stopped for good without
// scaling down a StatefulSet.
func newReplicaRemoveCommand(t terminal) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a stopped replica from the group",
		Long: "Remove a replica that was stopped for good. It counts toward the quorum until you do. NAME is its ID\n" +
			"or the name of its pod. Run this command where another replica runs, because it needs that replica's\n" +
			"certificate.\n\n" +
			settingsOfServe,
		Example: "  kubectl -n fleetgate-system exec fleetgate-0 -- fleetgate replica remove fleetgate-4",
		Args:    cobra.ExactArgs(1),
	}
	settings := addServeSettings(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		cfg, err := settings()
		if err != nil {
			return err
		}
		config, err := cfg.GroupConfig()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), time.Minute)
		defer cancel()
		if err := group.Remove(group.WithDryRun(ctx, dryRun), config, args[0]); err != nil {
			return err
		}
		if dryRun {
			return t.tried("Replica " + args[0] + ": removed from the group")
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s is no longer a member of the group\n", args[0])
		return err
	}
	return withDryRun(&dryRun, cmd)
}

func replicas() listing[api.Replica] {
	return listing[api.Replica]{kind: "ReplicaList", what: "replicas", only: api.NoObjects,
		name:    func(r api.Replica) string { return r.ID },
		example: "  fleetgate replica list -w",
		of:      func(v api.View) []api.Replica { return v.Replicas },
		table:   func(items []api.Replica, _ time.Time, _ scope) *table.Table { return replicaTable(items) }}
}

func replicaTable(items []api.Replica) *table.Table {
	t := &table.Table{Head: []string{"ID", "ROLE", "APPLIED", "SHARDS", "PROXIES", "VERSION"},
		WideHead: []string{"RAFT", "XDS", "ADMIN"}}
	for _, r := range items {
		role := r.Role
		if r.Trouble != "" {
			role += ",Behind"
		}
		if r.Drained {
			role += ",Drained"
		}
		t.Add([]string{r.ID, role, fmt.Sprint(r.Applied), fmt.Sprint(r.Shards), fmt.Sprint(r.Proxies),
			orNone(r.Version)}, r.Raft, r.XDS, r.Admin)
	}
	return t
}
