package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// newClusterEdge returns `fleetgate cluster edge`.
func newClusterEdge(a *replicaClient) *cobra.Command {
	var q api.EdgeRequest
	cmd := &cobra.Command{
		Use:   "edge NAME",
		Short: "Print the manifests of edge replicas for a member cluster",
		Long: "Print the manifests of edge replicas for a registered member cluster. Edge replicas run in that\n" +
			"cluster and serve its Envoys. They keep working when the replicas of the group cannot be reached, so\n" +
			"pods can still start, scale and move. The Envoys switch to them as soon as they have the cluster's\n" +
			"configuration, and back to the group while none of them is ready. fleetgate cluster add installs them too.\n\n" +
			"To undo this, delete the applied objects, and run the command with --remove. The Envoys then use the\n" +
			"replicas of the group again.\n\n" + workloadHelp,
		Example: "  fleetgate cluster edge prod-eu | kubectl --context prod-eu apply -f -",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&q.Remove, "remove", false, "print no manifests; let the Envoys use the replicas of the group "+
		"again, after you have deleted the edge replicas")
	workload := addWorkloadFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if q.Cluster, q.Workload = args[0], workload(); q.Remove {
			return a.removeEdge(cmd.Context(), q)
		}
		answer, err := a.edgeManifests(cmd.Context(), q)
		if err != nil {
			return err
		}
		return a.printManifests(answer, q.Workload)
	}
	return withDryRun(&a.dryRun, cmd)
}

// edgeManifests asks for the manifests of edge replicas, and prints which settings they do not follow.
func (a *replicaClient) edgeManifests(ctx context.Context, q api.EdgeRequest) (api.ClusterAnswer, error) {
	answer, err := a.changeCluster(ctx, "edge", q)
	for _, note := range answer.Notes {
		_, _ = fmt.Fprintf(a.err, "notice: %s\n", note)
	}
	return answer, err
}

// removeEdge says what follows from the removal of a cluster's edge replicas, and moves its Envoys away from them.
func (a *replicaClient) removeEdge(ctx context.Context, q api.EdgeRequest) error {
	_, c, err := a.askCluster(ctx, q.Cluster)
	if err != nil {
		return err
	}
	done := "the Envoys of %s use no edge replicas\n"
	if c.Registration != nil && c.Registration.Edge {
		done = "the Envoys of %s move to the replicas of the group\n"
		_, _ = fmt.Fprintf(a.out, "The Envoys of %s are replaced, one at a time. The new ones need a replica of the group "+
			"to start, and to follow pods.\n", c.Name)
	}
	if c.Edges > 0 {
		_, _ = fmt.Fprintf(a.out, "%d of its edge replicas still run, and take the Envoys back within a minute unless you "+
			"delete them.\n", c.Edges)
	}
	_, _ = fmt.Fprintf(a.out, "Their volumes and keys, with a copy of the cluster's configuration and certificates, "+
		"remain until you run there:\n"+
		"  kubectl -n %[1]s delete pvc -l app.kubernetes.io/name=fleetgate-edge\n"+
		"  kubectl -n %[1]s delete secret fleetgate-edge-keys\n", registration.Namespace)
	if _, err := a.changeCluster(ctx, "edge", q); err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.out, done, c.Name)
	return err
}
