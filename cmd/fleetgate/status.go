package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newStatusCommand returns `fleetgate status`, which shows whether a problem is in Fleetgate or in the user's objects.
func newStatusCommand(a *replicaClient) *cobra.Command {
	var f listFlags
	var wait time.Duration
	cmd := &cobra.Command{Use: "status", Short: "Show whether everything works, and what to fix", Args: cobra.NoArgs,
		Long: "Show how many replicas, clusters, objects and proxies are healthy, and a list of all problems. A route\n" +
			"counts once for each of its parents.\n\n" +
			"Exit codes: 0 everything is healthy, 2 problems were found, 3 no replica answers, 4 there is no\n" +
			"leader. With --timeout, backends without ready pods, bad certificates and missing classes are only notices.\n" +
			"In a directory of manifests, a missing class stays a problem.",
		Example: "  fleetgate status\n" +
			"  fleetgate --context home status --timeout 5m",
	}
	f.add(cmd, "json, yaml")
	addTimeout(cmd.Flags(), &wait, 0, "wait", "how long to wait until everything is healthy")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var report api.Status
		err := poll(cmd.Context(), wait, func(ctx context.Context) (bool, error) {
			v, err := a.view(ctx, api.Query{OmitLive: true})
			if err != nil {
				return false, err
			}
			if wait > 0 {
				v = problems.ForRollout(v)
			}
			report = api.Summarize(v)
			return report.Healthy, nil
		})
		if err != nil && !errors.Is(err, errNotYet) {
			return err
		}
		if err := printStatus(cmd.Context(), a, f.format, report); err != nil {
			return err
		}
		return verdict(report)
	}
	return cmd
}

// errFindings causes exit code 2.
var errFindings = errors.New("problems were found")

// verdict returns nil if the installation is healthy, and otherwise the error that determines the exit code.
func verdict(r api.Status) error {
	switch {
	case r.Healthy:
		return nil
	case r.Leader == "" && r.Edge == nil:
		return errNoLeader
	default:
		return errFindings
	}
}

func printStatus(ctx context.Context, a *replicaClient, format string, r api.Status) error {
	if format != "" {
		return printList(a.out, format, r, &table.Table{}, "")
	}
	if r.Edge != nil {
		return printEdgeStatus(a.out, r)
	}
	t := &table.Table{Head: []string{"CHECK", "OK", "TOTAL"}}
	row := func(what string, n api.Count, always bool) {
		if always || n.Total > 0 {
			t.Add([]string{what, fmt.Sprint(n.Good), fmt.Sprint(n.Total)})
		}
	}
	row("replicas live", r.Replicas, true)
	row("clusters synced", r.Clusters, false)
	row("gateways programmed", r.Gateways, true)
	row("listenersets live", r.ListenerSets, false)
	row("routes live", r.Routes, true)
	row("policies live", r.Policies, false)
	row("proxies current", r.Proxies, true)
	if err := t.Write(a.out, false); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(a.out, "\nleader %s, index %d; answered by %s at %s\n", orNone(r.Leader), r.Index,
		orNone(r.Knowledge.Replica), r.Knowledge.Time.UTC().Format(time.RFC3339))
	for _, f := range r.Findings {
		_, _ = fmt.Fprintln(a.out, "- "+f)
	}
	for _, n := range r.Notices {
		_, _ = fmt.Fprintln(a.out, "notice: "+n)
	}
	a.printUnfinishedUpgrade(ctx, r.Format)
	return nil
}
