package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// newReplicaTransfer returns `fleetgate replica transfer`.
func newReplicaTransfer(a *replicaClient) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "transfer NAME",
		Short: "Make a replica the leader",
		Long: "Transfer leadership to a replica, and wait until it leads. NAME is its ID or the name of its pod. It\n" +
			"leads until the next election, or until it is drained. Until an upgrade is finished, it may also hand\n" +
			"leadership on if it cannot read a member cluster.",
		Example: "  fleetgate replica transfer fleetgate-2",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().DurationVar(&timeout, "timeout", time.Minute, "how long to wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		id, err := a.replicaNamed(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if _, err := a.change(cmd.Context(), "/v1/replicas/transfer", api.TransferRequest{Replica: id}); err != nil {
			return err
		}
		if err := poll(cmd.Context(), timeout, func(ctx context.Context) (bool, error) {
			v, err := a.view(ctx, api.Query{Only: api.NoObjects})
			return v.Leader == id, err
		}); err != nil {
			return fmt.Errorf("%s does not lead: %w; see fleetgate replica list", id, err)
		}
		_, err = fmt.Fprintf(a.out, "%s is the leader\n", id)
		return err
	}
	return withDryRun(&a.dryRun, cmd)
}
