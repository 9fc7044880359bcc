package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
)

// newClusterVoter returns `fleetgate cluster voter`.
func newClusterVoter(a *replicaClient) *cobra.Command {
	var q api.VoterRequest
	var server string
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "voter NAME",
		Short: "Print the manifests of a voter for a member cluster",
		Long: "Print the manifests of a voter for a member cluster: a replica of the group that runs there. With\n" +
			"one replica in each of three clusters, the group keeps working when any one of them is lost.\n\n" +
			"Start with the cluster where Fleetgate was installed. Its replica then gets an address that the\n" +
			"others can reach, and the group gets a token, issued with your permissions, with which the others\n" +
			"read that cluster.\n\n" +
			"To undo this, run the command with --remove, delete the applied objects, and remove the replica from\n" +
			"the group with fleetgate replica remove. If the cluster has edge replicas, then run fleetgate\n" +
			"cluster upgrade, which restores the ClusterRole that they share with a voter.\n\n" + workloadHelp,
		Example: "  fleetgate --context home cluster voter home | kubectl --context home apply -f -\n" +
			"  fleetgate --context home cluster voter prod-eu | kubectl --context prod-eu apply -f -",
		Args: cobra.ExactArgs(1),
	}
	fs := cmd.Flags()
	fs.StringVar(&q.Address, "address", "", "host:port at which the replicas of other clusters reach this one; ports "+
		"18000 and 18001 of that host must lead to it too (default: unchanged, or that of a load balancer)")
	fs.StringVar(&server, "api-server", "", "URL at which the other replicas reach the API server of the cluster where "+
		"Fleetgate was installed (default: the one in your kubeconfig)")
	fs.DurationVar(&timeout, "timeout", 5*time.Minute, "how long to wait until the other replicas have their addresses")
	fs.BoolVar(&q.Remove, "remove", false, "print no manifests; no longer allow a replica there, and let the Envoys use "+
		"the others")
	workload := addWorkloadFlags(fs)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if q.Cluster, q.Workload = args[0], workload(); q.Remove {
			return a.removeVoter(cmd.Context(), q)
		}
		if fs.Changed("address") && q.Address == "" && q.Workload == nil {
			q.Workload = &api.Workload{}
		}
		if fs.Changed("address") && q.Workload != nil {
			q.Workload.Address = &q.Address
		}
		return a.printVoter(cmd.Context(), q, server, timeout)
	}
	return withDryRun(&a.dryRun, cmd)
}

// removeVoter says what follows from the removal of a cluster's voter, and moves its Envoys away from it.
func (a *replicaClient) removeVoter(ctx context.Context, q api.VoterRequest) error {
	v, _, err := a.askCluster(ctx, q.Cluster)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprint(a.out, describeVoterRemoval(v.Replicas, q.Cluster))
	if _, err := a.changeCluster(ctx, "voter", q); err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.out, "the Envoys of %s move to the replicas of other clusters\n", q.Cluster)
	return err
}

// describeVoterRemoval says what the group is left with, and what remains in the cluster.
func describeVoterRemoval(replicas []api.Replica, cluster string) string {
	pod, others, live, out := registration.VoterPod(cluster), 0, 0, ""
	for _, r := range replicas {
		if strings.HasPrefix(r.ID, pod+"-") {
			out = fmt.Sprintf("Its voter counts toward the quorum until you delete it, and run fleetgate replica remove %s.\n",
				pod)
			continue
		}
		if others++; r.Live {
			live++
		}
	}
	if spare := live - (others/2 + 1); spare < 0 || 2*live <= len(replicas) {
		out += fmt.Sprintf("Without it, %d of %s are live, which is no quorum: keep it running for now.\n", live,
			counted(len(replicas), "replica"))
	} else {
		out += fmt.Sprintf("The group is left with %s, and can then lose %d.\n", counted(others, "replica"), spare)
	}
	return fmt.Sprintf("Unless they use edge replicas, the Envoys of %s are replaced, one at a time, and then depend on "+
		"other clusters.\n%sIts volume and the keys of the whole group remain until you run there:\n"+
		"  kubectl -n %[3]s delete pvc/data-%[4]s secret/fleetgate-keys\n", cluster, out, registration.Namespace, pod)
}

// printVoter prints the manifests as soon as the other replicas have addresses that this one can reach. A replica
// restarts when it gets its address, and cannot be reached in the meantime.
func (a *replicaClient) printVoter(ctx context.Context, q api.VoterRequest, server string,
	timeout time.Duration) error {
	var answer api.ClusterAnswer
	var refused error
	said := ""
	err := poll(ctx, timeout, func(ctx context.Context) (bool, error) {
		err := a.shareHome(ctx, q.Cluster, server)
		if err != nil && !errors.Is(err, client.ErrNotReached) && !errors.Is(err, errNoLeader) {
			refused = err
			return true, nil
		}
		if err == nil {
			answer, err = a.changeCluster(ctx, "voter", q)
		}
		if errors.As(err, new(client.Refusal)) || errors.Is(err, errTried) {
			refused = err
			return true, nil
		}
		why := strings.Join(answer.Notes, "")
		if err != nil {
			why = a.howToReach()
		}
		if why != said && why != "" {
			_, _ = fmt.Fprintln(a.err, "waiting:", why)
			said = why
		}
		return answer.Manifests != "", err
	})
	if err = cmp.Or(refused, err); err == nil {
		err = a.printManifests(answer, q.Workload)
	}
	return err
}

// shareHome registers the given cluster if it is the one where Fleetgate was installed. The replicas there need no
// registration to read it, but replicas in other clusters need credentials.
func (a *replicaClient) shareHome(ctx context.Context, cluster, server string) error {
	v, err := a.view(ctx, api.Query{Cluster: cluster})
	if err != nil {
		return err
	}
	c, err := clusterIn(v, cluster)
	if err != nil || c.Registration != nil {
		return err
	}
	if a.person.Context == "" {
		return fmt.Errorf("replicas in other clusters need access to %s: name its kubeconfig context with --context", cluster)
	}
	person, err := registration.Open(a.person.Kubeconfig, a.person.Context)
	if err != nil {
		return err
	}
	if a.dryRun {
		return a.tried("Cluster " + cluster + ": registered with a new token, and got the manifests of a voter")
	}
	token, err := person.Token(ctx)
	if err != nil {
		return err
	}
	kubeconfigs, err := person.Kubeconfigs(ctx, server, token)
	if err != nil {
		return err
	}
	return a.register(ctx, api.RegisterRequest{Cluster: cluster}, kubeconfigs, 0)
}
