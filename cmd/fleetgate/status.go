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
			"counts once for each of its parents. If the only problems may end by themselves, as in a restart, status\n" +
			"waits up to 25s to see whether they do. A rollout that makes progress is then a notice.\n\n" +
			"Exit codes: 0 everything is healthy, 2 problems were found, 3 no replica answers, 4 there is no\n" +
			"leader. With --timeout, it also waits for rollouts, and backends without ready pods, bad certificates and\n" +
			"missing classes are only notices. In a directory of manifests, a missing class stays a problem.",
		Example: "  fleetgate status\n" +
			"  fleetgate --context home status --timeout 5m",
	}
	f.add(cmd, "json, yaml")
	addTimeout(cmd.Flags(), &wait, 0, "wait", "how long to wait until everything is healthy")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var report api.Status
		var last api.View
		var err error
		if wait > 0 {
			report, last, err = a.awaitHealth(cmd.Context(), wait)
		} else {
			report, last, err = a.watchStatus(cmd.Context(), f.format == "")
		}
		for _, p := range a.checkPlacement(cmd.Context(), last) {
			report.Notices = append(report.Notices, p.Detail+": "+p.Remedy)
		}
		if err != nil && !errors.Is(err, errNotYet) {
			for _, notice := range report.Notices { // They may say why no replica answers.
				a.notice("%s", notice)
			}
			return err
		}
		if err := printStatus(cmd.Context(), a, f.format, report); err != nil {
			return err
		}
		return verdict(report)
	}
	return cmd
}

// awaitHealth returns the status once it has no findings and all rollouts have ended, or else the last one. It also
// returns the view that the status summarizes.
func (a *replicaClient) awaitHealth(ctx context.Context, timeout time.Duration) (report api.Status, last api.View,
	_ error) {
	err := poll(ctx, timeout, func(ctx context.Context) (bool, error) {
		v, err := a.view(ctx, api.Query{OmitLive: true})
		if err != nil {
			return false, err
		}
		report, last = api.Summarize(problems.ForRollout(v)), v
		return report.Healthy, nil
	})
	return report, last, err
}

// watchStatus returns the status and its view once it is known whether the findings are transient. If explains is set,
// it prints why it waits.
func (a *replicaClient) watchStatus(ctx context.Context, explains bool) (api.Status, api.View, error) {
	var watch api.Watch
	for began := time.Now(); ; {
		v, err := a.view(ctx, api.Query{OmitLive: true})
		if err != nil {
			return api.Status{}, v, err
		}
		report, final := watch.Observe(v, time.Now())
		if final {
			return report, v, nil
		}
		if explains && time.Since(began) > time.Second {
			a.notice("waiting to see whether this ends by itself: %s", report.Notices[0])
			explains = false
		}
		select {
		case <-ctx.Done():
			return report, v, ctx.Err()
		case <-time.After(250 * time.Millisecond):
		}
	}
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
	if len(r.Findings) > 0 { // The table counts what is programmed, so it can be all green while requests fail.
		_, _ = fmt.Fprintf(a.out, "NOT HEALTHY, problems: %d\n", len(r.Findings))
	}
	for _, f := range r.Findings {
		_, _ = fmt.Fprintln(a.out, "- "+f)
	}
	for _, n := range r.Notices {
		_, _ = fmt.Fprintln(a.out, "notice: "+n)
	}
	a.printUnfinishedUpgrade(ctx, r.Format)
	return nil
}
