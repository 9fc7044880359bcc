package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica"
)

// newRecoverCommand returns `fleetgate recover`, which restores a group that has lost its quorum.
func newRecoverCommand(t terminal) *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Restore a group that lost most of its disks",
		Long: "Restore a group that can no longer elect a leader because most of its disks are lost. It continues\n" +
			"with the state of one replica, and the others join it. Run this command where that replica runs. It\n" +
			"first shows what it will do and what may be lost, and asks for confirmation.\n\n" +
			settingsOfServe,
		Example: "  kubectl -n fleetgate-system exec -it fleetgate-0 -- fleetgate recover",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	settings := addServeSettings(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		cfg, err := settings()
		if err != nil {
			return err
		}
		return recoverGroup(cmd.Context(), cfg, t, yes, dryRun)
	}
	return withDryRun(&dryRun, cmd)
}

const settingsOfServe = "The command needs the settings of fleetgate serve. In a replica's pod, they are in the " +
	"environment.\nElsewhere, pass the same flags or --config."

// addServeSettings lets a command accept the settings of serve, without listing them in its help.
func addServeSettings(fs *pflag.FlagSet) func() (replica.Config, error) {
	file := fs.String("config", os.Getenv("FLEETGATE_CONFIG"), "YAML file with the settings of fleetgate serve")
	flags := replica.AddFlags(fs)
	for name := range flags {
		_ = fs.MarkHidden(name)
	}
	return func() (replica.Config, error) {
		cfg, err := replica.LoadConfig(flags, os.LookupEnv, *file)
		if err != nil {
			return cfg, usageError{err}
		}
		return cfg, nil
	}
}

func recoverGroup(ctx context.Context, cfg replica.Config, t terminal, yes, dryRun bool) error {
	config, err := cfg.GroupConfig()
	if err != nil {
		return err
	}
	plan, err := group.PlanRecovery(ctx, config)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprint(t.out, describeRecovery(plan))
	if dryRun {
		return t.tried("Installation: recovered")
	}
	if err := t.confirm(yes, "Continue?"); err != nil {
		return err
	}
	if err := group.RequestRecovery(config.Dir); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(t.out, "%s restarts to recover the group.\n", plan.Pod)
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if err := group.AwaitRecovery(ctx, config); err != nil {
		return fmt.Errorf("the group has no leader yet: %w; the log of %s says why", err, plan.Pod)
	}
	_, _ = fmt.Fprintln(t.out, "The group has a leader again. See fleetgate replica list for the others.")
	return nil
}

// describeRecovery describes what a recovery will do, and what may be lost.
func describeRecovery(p group.Recovery) string {
	var b strings.Builder
	if p.Index > 0 {
		fmt.Fprintf(&b, "The group continues with the state of %s, whose log ends at index %d. It becomes the only voter.\n",
			p.Pod, p.Index)
	} else {
		fmt.Fprintf(&b,
			"No replica that answers has any of the group's state. %s starts a new, empty group.\n"+
				"Routes are compiled again from the member clusters; proxies keep their configuration until then.\n"+
				"Registered clusters, the history and rollbacks are lost. If there is a backup, run fleetgate restore\n"+
				"instead: that is not possible afterwards.\n",
			p.Pod)
	}
	if p.LosesHistory {
		b.WriteString("Its history of changes is damaged, and is dropped. Rollbacks that are in force stay.\n")
	}
	if len(p.Ahead) > 0 {
		fmt.Fprintf(&b, "These replicas may have later changes: %s.\n"+
			"Changes that only they have are lost. Routes are compiled again from the member clusters.\n",
			strings.Join(p.Ahead, ", "))
	}
	if len(p.Members) > 0 {
		fmt.Fprintf(&b, "These replicas discard their own state and join it: %s.\n", strings.Join(p.Members, ", "))
	}
	if len(p.Silent) > 0 {
		fmt.Fprintf(&b, "These replicas do not answer: %s.\nIf one of their disks still exists, start that replica "+
			"instead. Otherwise, changes that only they have are lost.\n", strings.Join(p.Silent, ", "))
	}
	return b.String()
}
