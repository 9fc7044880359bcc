package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newLogLevelCommand returns `fleetgate log-level`.
func newLogLevelCommand(a *replicaClient) *cobra.Command {
	var format, replica string
	var duration time.Duration
	cmd := &cobra.Command{
		Use:   "log-level [LEVEL]",
		Short: "Show or change what the replicas log, without a restart",
		Long: "Show the log level of each replica, or change it. LEVEL is debug, info, warn or error, or default\n" +
			"for the one that the replica was started with. That one returns after --for, and at a restart. The\n" +
			"command needs no leader. To change an edge replica, ask it with the --context of its cluster.",
		Example: "  fleetgate log-level\n  fleetgate log-level debug --replica fleetgate-1 --for 10m\n" +
			"  fleetgate log-level default",
		Args: cobra.MaximumNArgs(1), ValidArgs: api.LogLevels,
	}
	addFormat(cmd, &format, "json, yaml")
	cmd.Flags().StringVar(&replica, "replica", "", "only this replica: its ID or the name of its pod (default: all)")
	cmd.Flags().DurationVar(&duration, "for", time.Hour, "how long the level lasts; 0 = until the replica restarts")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		q := api.LogLevelRequest{Seconds: int64(duration / time.Second)}
		switch {
		case duration > 0 && duration < time.Second:
			return usageError{errors.New("--for must be at least 1s, or 0")}
		case len(args) == 0 && cmd.Flags().Changed("for"):
			return usageError{errors.New("--for needs a level, such as debug")}
		case len(args) == 1:
			q.Level = args[0]
			if err := q.Validate(); err != nil {
				return usageError{err}
			}
		}
		return a.runLogLevel(cmd.Context(), q, replica, format)
	}
	return withDryRun(&a.dryRun, cmd)
}

// runLogLevel changes the log level if the request has a level. It then prints the level of the named replica, or of
// all replicas if the name is empty.
func (a *replicaClient) runLogLevel(ctx context.Context, q api.LogLevelRequest, name, format string) error {
	v, err := a.view(ctx, api.Query{Only: api.NoObjects})
	if err == nil && name != "" {
		q.Replica, err = replicaIn(v, name)
	}
	if err != nil {
		return err
	}
	levels, err := a.requestLogLevels(ctx, q)
	if err != nil {
		return err
	}
	found := list[api.LogLevel]{APIVersion: api.Version, Kind: "LogLevelList", Knowledge: v.Knowledge, Items: levels}
	if err := printList(a.out, format, found, logLevelTable(levels, a.now()), "No replicas found."); err != nil {
		return err
	}
	var errs []error
	for _, l := range levels {
		if l.Error != "" {
			errs = append(errs, fmt.Errorf("%w: replica %s: %s", errFindings, l.Replica, l.Error))
		}
	}
	return errors.Join(errs...)
}

func (a *replicaClient) requestLogLevels(ctx context.Context,
	q api.LogLevelRequest) (levels []api.LogLevel, err error) {
	if q.Level == "" {
		err = a.explain(a.client().Read(ctx, "/v1/log-level", &levels))
		other := func(l api.LogLevel) bool { return q.Replica != "" && l.Replica != q.Replica }
		return slices.DeleteFunc(levels, other), err
	}
	body, err := a.change(ctx, "/v1/log-level", q)
	if err == nil {
		err = json.Unmarshal(body, &levels)
	}
	return levels, err
}

func logLevelTable(levels []api.LogLevel, now time.Time) *table.Table {
	t := &table.Table{Head: []string{"REPLICA", "LEVEL", "DEFAULT", "UNTIL"}}
	for _, l := range levels {
		switch {
		case l.Error != "":
			t.Add([]string{l.Replica, "<unknown>", "<unknown>", "<unknown>"})
		case l.Level == l.Configured:
			t.Add([]string{l.Replica, l.Level, l.Configured, orNone("")})
		case l.Until.IsZero():
			t.Add([]string{l.Replica, l.Level, l.Configured, "its restart"})
		default:
			t.Add([]string{l.Replica, l.Level, l.Configured, clock(now, l.Until)})
		}
	}
	return t
}
