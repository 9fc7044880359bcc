package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// newClusterLabel returns `fleetgate cluster label`.
func newClusterLabel(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "label NAME KEY=VALUE|KEY-...", Args: cobra.MinimumNArgs(2),
		Short: "Set or remove the labels by which global policies select a member cluster",
		Long: "Set or remove the labels by which global policies select a member cluster. KEY- removes a label. The\n" +
			"cluster gains and loses policies at once. fleetgate cluster show lists its labels.\n\n" +
			"Clusters with the same value of fleetgate.io/network connect directly to each other's pods.",
		Example: "  fleetgate cluster label prod-eu env=prod region=eu\n  fleetgate cluster label prod-eu region-"}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		q := api.ClusterLabelRequest{Cluster: args[0], Set: map[string]string{}}
		for arg := range strings.SplitSeq(strings.Join(args[1:], ","), ",") {
			if name, value, sets := strings.Cut(arg, "="); sets {
				q.Set[name] = value
			} else if name, removes := strings.CutSuffix(arg, "-"); removes {
				q.Remove = append(q.Remove, name)
			} else {
				return usageError{fmt.Errorf("%q: write KEY=VALUE to set a label, or KEY- to remove it", arg)}
			}
		}
		answer, err := a.changeCluster(cmd.Context(), "label", q)
		if err != nil {
			return err
		}
		a.printNotes(answer.Notes)
		_, err = fmt.Fprintf(a.out, "%s is labelled\n", args[0])
		return err
	}
	return withDryRun(&a.dryRun, cmd)
}
