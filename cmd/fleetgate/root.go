package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cmd/client"
)

func newRootCommand(t terminal) *cobra.Command {
	a := &replicaClient{terminal: t}
	root := &cobra.Command{
		Use:   "fleetgate",
		Short: "One control plane for every Envoy gateway in every Kubernetes cluster",
		Long: "One control plane for every Envoy gateway in every Kubernetes cluster.\n\n" +
			"Exit codes: 0 success, 1 failure, 2 problems were found, 3 no replica could be reached, 4 there is\n" +
			"no leader, 64 wrong usage.",
		Example: "  fleetgate dev\n" +
			"  fleetgate --context home status\n" +
			"  fleetgate --context home explain https://shop.example.com/cart",
		SilenceUsage: true, SilenceErrors: true,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	if t.plugin {
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl fleetgate"}
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usageError{withHint(err, "see "+cmd.CommandPath()+" --help")}
	})
	pf := root.PersistentFlags()
	pf.StringVar(&a.server, "server", t.getenv("FLEETGATE_SERVER"), "comma-separated admin addresses of replicas, "+
		"tried in order (default: those in the cluster of --context, else those that fleetgate dev started in this "+
		"directory, else 127.0.0.1:9901 if it listens, else for commands that only look, those of the current "+
		"context, which kubectl fleetgate prefers to 127.0.0.1)")
	pf.StringVar(&a.person.Context, "context", "",
		"kubeconfig context of the cluster where the replicas run; requests are authenticated as its user")
	pf.StringVar(&a.person.Kubeconfig, "kubeconfig", "", "kubeconfig for --context (default: the one that kubectl uses)")
	pf.StringVar(&a.person.Namespace, "system-namespace", "fleetgate-system",
		"namespace where the replicas run; without this flag, the cluster is asked for it")
	pf.StringVar(&a.tokenFile, "token-file", t.getenv("FLEETGATE_TOKEN_FILE"),
		"file with a bearer token for the replicas; requires --ca-file")
	pf.StringVar(&a.caFile, "ca-file", t.getenv("FLEETGATE_CA_FILE"),
		"PEM file with the CA certificate of the replicas (from the ConfigMap "+installation.AuthorityMap+")")
	// A command with a --timeout of its own hides this one.
	pf.DurationVar(&a.group.Timeout, "timeout", client.DefaultTimeout, "how long to wait for one replica's answer")
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		a.findsNamespace, a.group.User = !pf.Changed("system-namespace"), t.login()
		if !mayFallBack(cmd) {
			a.currentContext = nil
		}
		if a.group.Timeout <= 0 {
			return usageError{fmt.Errorf("--timeout %s: want a duration above zero, such as 5s", a.group.Timeout)}
		}
		return checkDurations(cmd.Flags())
	}
	addCommands(root, a)
	addGroupExamples(root)
	addCompletions(root, a)
	return root
}

// addCommands adds the commands in the groups of the help, the daily ones first.
func addCommands(root *cobra.Command, a *replicaClient) {
	group := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		root.AddCommand(commands...)
	}
	t := a.terminal
	group("Every day", newStatusCommand(a), newConsoleCommand(a), newExplainCommand(a), newWaitCommand(a),
		newHistoryCommand(a), newRollbackCommand(a))
	group("Look at objects", newHostCommand(a), newGatewayCommand(a), newListenerSetCommand(a), newRouteCommand(a),
		newPolicyCommand(a), newProxyCommand(a), newDriftCommand(a))
	group("Try changes before you apply them", newDevCommand(t), newPlanCommand(a), newTranslateCommand(t),
		newConvertCommand(a))
	group("Install and maintain", newCheckCommand(a), newClusterCommand(a), newUpgradeCommand(a), newKeysCommand(a),
		newBackupCommand(a), newServeCommand(), newFirewallCommand(t))
	group("Diagnose and repair the control plane", newHealthCommand(a), newBundleCommand(a), newLogLevelCommand(a),
		newReplicaCommand(a), newShardCommand(a), newDeletionsCommand(a), newRestoreCommand(a), newRecoverCommand(t),
		newStoreCommand(t))
	root.AddCommand(newVersionCommand(a))
}

// addGroupExamples gives each command that only groups others the first example of each of those.
func addGroupExamples(root *cobra.Command) {
	for _, group := range root.Commands() {
		if group.Example != "" {
			continue
		}
		var lines []string
		for _, sub := range group.Commands() {
			if first, _, _ := strings.Cut(sub.Example, "\n"); !strings.HasSuffix(first, `\`) {
				lines = append(lines, first)
			}
		}
		group.Example = strings.Join(lines, "\n")
	}
}

// checkDurations rejects negative durations, for which no command has a use.
func checkDurations(fs *pflag.FlagSet) (err error) {
	fs.Visit(func(f *pflag.Flag) {
		if d, other := fs.GetDuration(f.Name); other == nil && d < 0 {
			err = usageError{fmt.Errorf("--%s %s: want a duration that is not negative", f.Name, d)}
		}
	})
	return err
}

// addTimeout adds --timeout, which limits the whole command, as in kubectl. The flag's former name, older, still works.
func addTimeout(fs *pflag.FlagSet, at *time.Duration, fallback time.Duration, older, usage string) {
	fs.DurationVar(at, "timeout", fallback, usage)
	fs.DurationVar(at, older, fallback, usage)
	_ = fs.MarkHidden(older)
}

type hinted struct {
	err  error
	hint string
}

func (h hinted) Error() string { return h.err.Error() + " (" + h.hint + ")" }
func (h hinted) Unwrap() error { return h.err }

// withHint adds advice to an error.
func withHint(err error, hint string) error { return hinted{err, hint} }
