package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/xds"
)

// newUpgradeCommand returns `fleetgate upgrade`.
func newUpgradeCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "upgrade", Short: "Follow an upgrade of Fleetgate, and finish it", Args: cobra.NoArgs,
		Long: "After the replicas have a new image, the group still writes only what the previous release can read, so\n" +
			"that you can go back. Finishing the upgrade raises the group's format level, which ends that.",
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(newUpgradeStatus(a), newUpgradeFinish(a))
	return cmd
}

// newUpgradeStatus returns `fleetgate upgrade status`.
func newUpgradeStatus(a *replicaClient) *cobra.Command {
	var format string
	var timeout time.Duration
	cmd := &cobra.Command{Use: "status", Short: "Show the format level, and who holds it back", Args: cobra.NoArgs,
		Long: "Show the group's format level, and the replicas, edge replicas and proxies that do not support the\n" +
			"newest one. The exit code is 2 if there are any. It also names the objects that are answered\n" +
			"differently once the upgrade is finished.",
		Example: "  fleetgate upgrade status --timeout 30m"}
	addFormat(cmd, &format, "json, yaml")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "how long to wait until all support the newest level")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		f, err := a.awaitUpgradeState(cmd.Context(), timeout, func(v api.View) bool {
			return len(v.Format.Behind) == 0 && !mayMissOldProxies(v)
		})
		if err != nil {
			return err
		}
		changes, err := a.pendingUpgradeChanges(cmd.Context(), f, true)
		if err != nil {
			return err
		}
		if format != "" {
			err = printList(a.out, format, struct {
				APIVersion string `json:"apiVersion"`
				Kind       string `json:"kind"`
				api.Format
				Changes []api.ComingChange `json:"changes,omitempty"`
			}{api.Version, "Upgrade", f, changes}, &table.Table{}, "")
		} else {
			printUpgradeState(a.out, f)
			printUpgradeChanges(a.out, changes)
		}
		if err == nil && len(f.Behind) > 0 {
			return errFindings
		}
		return err
	}
	return cmd
}

// newUpgradeFinish returns `fleetgate upgrade finish`.
func newUpgradeFinish(a *replicaClient) *cobra.Command {
	var q api.FinishRequest
	var yes bool
	var timeout time.Duration
	cmd := &cobra.Command{Use: "finish", Short: "Raise the format level; there is no way back", Args: cobra.NoArgs,
		Long: "Raise the group's format level, once all replicas, edge replicas and proxies support it. This enables\n" +
			"the features that need the level. The previous release cannot run the group afterwards.",
		Example: "  fleetgate upgrade finish --dry-run\n  fleetgate upgrade finish --yes --timeout 30m"}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&q.Force, "force", false,
		"do not wait for edge replicas and proxies; an old edge replica serves no record that needs the new level")
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "how long to wait until all support the new level")
	free := func(f api.Format) bool {
		return f.Level >= f.Target ||
			!slices.ContainsFunc(f.Behind, func(l api.Laggard) bool { return !q.Force || l.Kind == api.LaggingReplica })
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		f, err := a.awaitUpgradeState(cmd.Context(), timeout, func(v api.View) bool {
			return free(*v.Format) && (q.Force || !mayMissOldProxies(v))
		})
		if err != nil {
			return err
		}
		changes, err := a.pendingUpgradeChanges(cmd.Context(), f, q.Force)
		if err != nil {
			return err
		}
		printUpgradeChanges(a.out, changes)
		if !free(f) {
			printUpgradeState(a.out, f)
			return errFindings
		}
		if f.Level < f.Target {
			if f, err = a.finishUpgrade(cmd.Context(), f, q, yes); err != nil {
				return err
			}
		}
		printUpgradeState(a.out, f)
		return nil
	}
	return withDryRun(&a.dryRun, cmd)
}

func (a *replicaClient) finishUpgrade(ctx context.Context, f api.Format, q api.FinishRequest,
	yes bool) (raised api.Format, err error) {
	if err := a.confirm(yes, fmt.Sprintf("Raise the format level from %d to %d? You cannot go back to the previous "+
		"release afterwards.", f.Level, f.Target)); err != nil {
		return f, err
	}
	body, err := a.change(ctx, "/v1/upgrade/finish", q)
	if err != nil {
		return f, err
	}
	err = json.Unmarshal(body, &raised)
	return raised, err
}

// awaitUpgradeState polls the leader for the state of the upgrade until the given predicate accepts it or the timeout
// expires. In both cases it returns the last state.
func (a *replicaClient) awaitUpgradeState(ctx context.Context, timeout time.Duration,
	wanted func(api.View) bool) (api.Format, error) {
	var v api.View
	err := poll(ctx, timeout, func(ctx context.Context) (bool, error) {
		next, err := a.view(ctx, api.Query{OmitLive: true})
		if err != nil {
			return false, err
		}
		v = next
		return v.Knowledge.IsLeader && v.Format != nil && wanted(v), nil
	})
	switch {
	case err != nil && !errors.Is(err, errNotYet):
		return api.Format{}, err
	case !v.Knowledge.IsLeader:
		return api.Format{}, errNoLeader
	case v.Format == nil:
		_, _ = fmt.Fprintf(a.err, "format level 1: the leader, %s, runs a release without levels; give all replicas "+
			"the new image\n", v.Leader)
		return api.Format{}, errFindings
	}
	return *v.Format, nil
}

// mayMissOldProxies reports whether Envoys may be between two replicas during an unfinished rollout. Such Envoys do not
// hold back the format level.
func mayMissOldProxies(v api.View) bool {
	isReplacing := func(c api.MemberCluster) bool {
		return c.Rollout != nil && (c.Rollout.State == "Rolling" || c.Rollout.State == "Waiting")
	}
	return v.Format.Level < v.Format.Target && slices.ContainsFunc(v.Clusters, isReplacing) &&
		(len(v.Proxies) == 0 || slices.ContainsFunc(v.Proxies, func(p xds.Report) bool { return !p.Connected }))
}

func printUpgradeState(w io.Writer, f api.Format) {
	switch {
	case f.Level >= f.Target:
		_, _ = fmt.Fprintf(w, "format level %d: no upgrade is left to finish\n", f.Level)
	case len(f.Behind) == 0:
		_, _ = fmt.Fprintf(w, "format level %d: all support level %d, and you can still go back; to raise it, run "+
			"fleetgate upgrade finish\n", f.Level, f.Target)
	default:
		_, _ = fmt.Fprintf(w, "format level %d: level %d is held back\n", f.Level, f.Target)
	}
	for _, l := range f.Behind {
		_, _ = fmt.Fprintln(w, "- "+l.String())
	}
}
