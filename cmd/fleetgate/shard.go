package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newShardCommand returns `fleetgate shard`.
func newShardCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "shard", Aliases: []string{"shards"}, Args: cobra.NoArgs,
		Short: "Show and change which replica compiles which namespaces",
		Long: "The namespaces of each member cluster are divided into shards. The routes of a shard are compiled by\n" +
			"one replica, and served by all. Shards move automatically to balance the load: at most a tenth of it\n" +
			"every ten seconds, and none while a replica is down. When a replica stops, its shards move at once.\n" +
			"With more than three replicas, the shards of a cluster stay together unless it is too large for one.",
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(shards().command(a), newShardMove(a))
	return cmd
}

func shards() listing[api.Shard] {
	return listing[api.Shard]{kind: "ShardList", what: "shards", only: api.NoObjects, namespaced: true,
		name:    func(s api.Shard) string { return fmt.Sprint(s.ID) },
		example: "  fleetgate shard list -n shop",
		of:      api.View.ListShards,
		at:      func(s api.Shard) (string, string) { return s.Cluster, "" },
		holds:   func(s api.Shard, namespace string) bool { return slices.Contains(s.Namespaces, namespace) },
		table:   func(items []api.Shard, _ time.Time, s scope) *table.Table { return shardTable(items, s.clusters) }}
}

func shardTable(items []api.Shard, clusters bool) *table.Table {
	s := scope{clusters: clusters}
	t := &table.Table{Head: append([]string{"SHARD"}, s.head("NAMESPACES", "LOAD", "REPLICA", "MOVE")...),
		WideHead: []string{"HASHES"}}
	for _, i := range items {
		t.Add(append([]string{fmt.Sprint(i.ID)}, s.row(i.Cluster, "", someOf(i.Namespaces),
			fmt.Sprintf("%.1f%%", i.LoadPercent), orNone(i.Owner), orNone(i.Movement))...), i.From+"-"+i.To)
	}
	return t
}

// someOf returns how many namespaces there are, and the first ones.
func someOf(namespaces []string) string {
	const shown = 3
	if len(namespaces) == 0 {
		return "0"
	}
	out := fmt.Sprintf("%d: %s", len(namespaces), strings.Join(namespaces[:min(shown, len(namespaces))], ", "))
	if len(namespaces) > shown {
		out += ", ..."
	}
	return out
}

// newShardMove returns `fleetgate shard move`.
func newShardMove(a *replicaClient) *cobra.Command {
	var undo bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "move SHARD (REPLICA | --undo)",
		Short: "Move a shard to a replica",
		Long: "Move a shard to a replica, and wait until it is there. REPLICA is the ID of the replica or the name\n" +
			"of its pod. The shard stays there until --undo lets the leader choose again. While that replica is\n" +
			"down or drained, another one compiles the shard. No change is lost when a shard moves.",
		Example: "  fleetgate shard list -n shop\n  fleetgate shard move 12 fleetgate-2\n  fleetgate shard move 12 --undo",
		Args:    cobra.RangeArgs(1, 2),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the leader choose the replica again")
	cmd.Flags().DurationVar(&timeout, "timeout", 2*time.Minute, "how long to wait; the shard moves even if this expires")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := strconv.ParseUint(args[0], 10, 64)
		if err != nil || undo == (len(args) == 2) {
			return usageError{errors.New("name a shard by its number (see fleetgate shard list), and either a replica or " +
				"--undo")}
		}
		q := api.PlaceRequest{Shard: id}
		if !undo {
			if q.Replica, err = a.replicaNamed(cmd.Context(), args[1]); err != nil {
				return err
			}
		}
		if _, err := a.change(cmd.Context(), "/v1/shards/place", q); err != nil {
			return err
		}
		if undo {
			_, err = fmt.Fprintf(a.out, "the leader chooses the replica of shard %d again\n", id)
			return err
		}
		return a.awaitShards(cmd.Context(), timeout, fmt.Sprintf("shard %d is on %s", id, q.Replica),
			func(s api.Shard) bool { return s.ID == id && s.Owner != q.Replica })
	}
	return withDryRun(&a.dryRun, cmd)
}

// newReplicaDrain returns `fleetgate replica drain`.
func newReplicaDrain(a *replicaClient) *cobra.Command {
	var undo bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "drain NAME",
		Short: "Move all shards away from a replica, for maintenance",
		Long: "Move all shards, and leadership, away from a replica, and wait until it has none. NAME is its ID or\n" +
			"the name of its pod. The replica keeps its vote and serves its proxies. You need not drain a replica\n" +
			"that only restarts: its shards move when it stops.",
		Example: "  fleetgate replica drain fleetgate-2\n  fleetgate replica drain fleetgate-2 --undo",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "let the replica have shards again")
	cmd.Flags().DurationVar(&timeout, "timeout", 5*time.Minute, "how long to wait; the shards move even if this expires")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := a.replicaNamed(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		q := api.DrainRequest{Replica: id, Drained: !undo}
		if _, err := a.change(cmd.Context(), "/v1/replicas/drain", q); err != nil {
			return err
		}
		if undo {
			_, err = fmt.Fprintf(a.out, "%s gets shards again\n", id)
			return err
		}
		return a.awaitShards(cmd.Context(), timeout, id+" has no shards",
			func(s api.Shard) bool { return s.Owner == id })
	}
	return withDryRun(&a.dryRun, cmd)
}

// replicaNamed returns the ID of a replica, given that or the name of its pod.
func (a *replicaClient) replicaNamed(ctx context.Context, name string) (string, error) {
	v, err := a.ask(ctx, api.Query{Only: api.NoObjects})
	if err != nil {
		return "", err
	}
	return replicaIn(v, name)
}

// replicaIn is like replicaNamed, for the replicas of a view.
func replicaIn(v api.View, name string) (string, error) {
	var known []string
	for _, r := range v.Replicas {
		if r.ID == name || r.Pod() == name {
			return r.ID, nil
		}
		known = append(known, r.ID)
	}
	return "", knownName("replica", name, known)
}

// awaitShards waits until left reports false for every shard, and then prints done. If the timeout expires, the error
// names a shard that still has to move, and what it waits for.
func (a *replicaClient) awaitShards(ctx context.Context, timeout time.Duration, done string,
	left func(api.Shard) bool) error {
	var waiting []api.Shard
	err := poll(ctx, timeout, func(ctx context.Context) (bool, error) {
		v, err := a.view(ctx, api.Query{Only: api.NoObjects})
		if err != nil {
			return false, err
		}
		waiting = slices.DeleteFunc(v.ListShards(), func(s api.Shard) bool { return !left(s) })
		return len(waiting) == 0, nil
	})
	if errors.Is(err, errNotYet) {
		return fmt.Errorf("%w: %d shards still have to move, such as shard %d (%s)", err, len(waiting),
			waiting[0].ID, orNone(waiting[0].Movement))
	}
	if err == nil {
		_, err = fmt.Fprintln(a.out, done)
	}
	return err
}
