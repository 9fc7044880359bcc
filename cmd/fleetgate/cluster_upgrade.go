package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// clusterUpgrade contains the flags and the state of `fleetgate cluster upgrade`.
type clusterUpgrade struct {
	*replicaClient
	allClusters, dryRun, yes bool
	memberContext            string
	timeout                  time.Duration

	contexts registration.Contexts
	replicas []api.Replica
}

// memberUpgrade is the upgrade plan for one member cluster.
type memberUpgrade struct {
	registration.Upgrade
	name            string
	userAccess      *registration.Person // the user's access to the cluster; nil if the command does not connect to it
	hasEdgeReplicas bool                 // the cluster has edge replicas
	err             error
}

// newClusterUpgrade returns `fleetgate cluster upgrade`.
func newClusterUpgrade(a *replicaClient) *cobra.Command {
	u := &clusterUpgrade{replicaClient: a}
	cmd := &cobra.Command{
		Use:   "upgrade NAME... | --all",
		Short: "Bring the permissions, CRD and edge replicas of member clusters up to date",
		Long: "Bring member clusters up to date, with your permissions. Fleetgate's permissions, admission policy and\n" +
			"CRD are updated to this command's version. Edge replicas get the image of the installation, whether that is\n" +
			"newer or older, and the command waits until they are ready. Scope, addresses and tokens are kept.\n\n" +
			"The command finds each cluster in your kubeconfig. It shows what it will change, and asks for\n" +
			"confirmation unless --yes is given. If a cluster fails, it continues with the next, and exits with 1.\n" +
			"For voters, and for clusters that fleetgate cluster add did not register, it says what to do.",
		Example: "  fleetgate --context home cluster upgrade --all --dry-run\n" +
			"  fleetgate --context home cluster upgrade prod-eu --member-context admin@prod-eu",
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case u.allClusters == (len(args) > 0):
				return usageError{errors.New("either name member clusters, or use --all")}
			case u.memberContext != "" && len(args) != 1:
				return usageError{errors.New("--member-context is the context of one cluster: name exactly one")}
			case u.timeout <= 0:
				return usageError{errors.New("--timeout must be longer than 0")}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error { return u.run(cmd.Context(), args) },
	}
	fs := cmd.Flags()
	fs.BoolVar(&u.allClusters, "all", false, "upgrade all member clusters")
	fs.StringVar(&u.memberContext, "member-context", "", "kubeconfig context of the cluster (default: the first context "+
		"that leads to it, preferring contexts with its name or server)")
	fs.BoolVar(&u.dryRun, "dry-run", false, "show what the command would change, and exit")
	fs.BoolVar(&u.yes, "yes", false, "do not ask for confirmation")
	fs.DurationVar(&u.timeout, "timeout", 5*time.Minute, "how long to wait until the replicas run one version, and for "+
		"the edge replicas of each cluster")
	return cmd
}

func (u *clusterUpgrade) run(ctx context.Context, names []string) error {
	clusters, err := u.selectClusters(ctx, names)
	if err != nil {
		return err
	}
	if err := u.awaitSameReplicaVersion(ctx); err != nil {
		return err
	}
	u.contexts.Kubeconfig = u.person.Kubeconfig
	plans, changes := make([]memberUpgrade, len(clusters)), 0
	for i, c := range clusters {
		plans[i].name = c.Name
		plans[i].err = u.planUpgrade(ctx, c, &plans[i])
		if plans[i].err == nil {
			changes += len(plans[i].Changes)
		}
		u.printPlan(plans[i])
	}
	if u.dryRun {
		return upgradeFailures(plans)
	}
	if err := u.confirm(u.yes || changes == 0, "Continue?"); err != nil {
		return err
	}
	for i := range plans {
		if p := &plans[i]; p.err == nil && (p.hasEdgeReplicas || len(p.Changes) > 0) {
			p.err = u.apply(ctx, *p)
		}
	}
	return upgradeFailures(plans)
}

// selectClusters returns the named member clusters, or all clusters with --all.
func (u *clusterUpgrade) selectClusters(ctx context.Context, names []string) ([]api.MemberCluster, error) {
	v, err := u.ask(ctx, api.Query{Only: api.NoObjects})
	if err != nil {
		return nil, err
	}
	if err := ledBy(v); err != nil {
		return nil, err
	}
	for _, name := range names {
		if _, err := clusterIn(v, name); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(v.Clusters, func(c api.MemberCluster) bool {
		return !u.allClusters && !slices.Contains(names, c.Name)
	}), nil
}

// awaitSameReplicaVersion waits until all live replicas run the same version. Until then, it is not clear which image
// the edge replicas should get.
func (u *clusterUpgrade) awaitSameReplicaVersion(ctx context.Context) error {
	var versions []string
	err := poll(ctx, u.timeout, func(ctx context.Context) (bool, error) {
		v, err := u.view(ctx, api.Query{Only: api.NoObjects})
		if err != nil {
			return false, err
		}
		now := liveVersions(v.Replicas)
		if len(now) > 1 && !slices.Equal(now, versions) {
			_, _ = fmt.Fprintf(u.err, "waiting: the replicas run the versions %s\n", strings.Join(now, " and "))
		}
		versions, u.replicas = now, v.Replicas
		return len(versions) == 1, nil
	})
	if err != nil {
		return fmt.Errorf("the replicas do not run one version: %w; first upgrade all of them, including voters "+
			"(see fleetgate replica list)", err)
	}
	if own := api.BuildVersion(); own != versions[0] {
		_, _ = fmt.Fprintf(u.err, "notice: this command has version %s, and the replicas have %s. It applies its own "+
			"permissions, so it must be the newer of the two\n", own, versions[0])
	}
	return nil
}

func liveVersions(replicas []api.Replica) (out []string) {
	for _, r := range replicas {
		if r.Live {
			out = append(out, r.Version)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// planUpgrade determines the changes that a member cluster needs, and stores them in the given plan.
func (u *clusterUpgrade) planUpgrade(ctx context.Context, c api.MemberCluster, p *memberUpgrade) (err error) {
	r := c.Registration
	if why := manualUpgradeHint(c); why != "" {
		p.Notes = append(p.Notes, why)
		if r == nil || r.Removing || !r.Edge && c.Edges == 0 {
			return nil
		}
	}
	if u.memberContext != "" {
		p.userAccess, err = u.contexts.Named(ctx, u.memberContext, r.UID)
	} else {
		p.userAccess, err = u.contexts.Find(ctx, c.Name, r.Server, r.UID)
	}
	if err != nil {
		return withHint(err, "name its context: fleetgate cluster upgrade "+c.Name+" --member-context CONTEXT")
	}
	if r.Origin == "" {
		if err := p.userAccess.PlanManifests(ctx, &p.Upgrade, r.Scope); err != nil {
			return err
		}
	}
	answer, err := u.changeCluster(ctx, "edge", api.EdgeRequest{Cluster: c.Name})
	if err != nil {
		return err
	}
	if p.hasEdgeReplicas, err = p.userAccess.PlanEdge(ctx, &p.Upgrade, answer.Manifests); err != nil {
		return err
	}
	return u.addVoterNote(ctx, p, answer.Manifests)
}

// manualUpgradeHint returns a note on why this command does not upgrade a cluster's permissions, and how to do it by
// hand. It returns "" for a cluster that `fleetgate cluster add` registered. The permissions of other clusters may
// belong to another service account, or be managed in a repository.
func manualUpgradeHint(c api.MemberCluster) string {
	const apply = "fleetgate cluster add --print%s | kubectl --context CONTEXT apply --server-side -f -"
	switch r := c.Registration; {
	case c.Refused != "" && r == nil:
		return "it is not registered: " + c.Refused
	case r == nil:
		return fmt.Sprintf("it is in the configuration of the replicas. If they run there, their manifests bring its "+
			"permissions and CRD. Otherwise apply the output of this command, with the flags of its scope: "+apply, "")
	case r.Removing:
		return "it is being removed"
	case r.Origin != "":
		return fmt.Sprintf("it is registered by %s, so apply its permissions and CRD yourself: "+apply, r.Origin,
			r.Scope.Flags())
	}
	return ""
}

// addVoterNote adds a note on how to upgrade the voting replica that runs in a member cluster, if its image differs
// from the image in edgeManifests. The command does not upgrade it: the Raft group lacks a vote while that replica
// restarts, so the operator must choose the moment.
func (u *clusterUpgrade) addVoterNote(ctx context.Context, p *memberUpgrade, edgeManifests string) error {
	pod := registration.VoterPod(p.name)
	if !slices.ContainsFunc(u.replicas, func(r api.Replica) bool { return strings.HasPrefix(r.ID, pod+"-") }) {
		return nil
	}
	want, err := registration.EdgeImage(edgeManifests)
	if err != nil {
		return err
	}
	have, err := p.userAccess.Image(ctx, strings.TrimSuffix(pod, "-0"))
	if err == nil && have != want {
		p.Notes = append(p.Notes, fmt.Sprintf("its voter does not run %s. While all other replicas are live, apply what "+
			"fleetgate cluster voter %s prints", want, p.name))
	}
	return err
}

// printPlan prints the plan for one cluster.
func (u *clusterUpgrade) printPlan(p memberUpgrade) {
	switch {
	case p.err != nil:
		_, _ = fmt.Fprintf(u.out, "%s cannot be upgraded\n", p.name)
		return
	case p.userAccess == nil:
		_, _ = fmt.Fprintf(u.out, "%s is not changed\n", p.name)
	case len(p.Changes) == 0:
		_, _ = fmt.Fprintf(u.out, "%s (context %s) needs no change\n", p.name, p.userAccess.Context)
	default:
		_, _ = fmt.Fprintf(u.out, "%s (context %s) needs these changes:\n", p.name, p.userAccess.Context)
	}
	for _, line := range slices.Concat(p.Changes, p.Notes) {
		_, _ = fmt.Fprintln(u.out, "  "+line)
	}
}

// apply carries out a cluster's upgrade plan, and waits until the cluster's edge replicas are ready. It waits even if
// the plan does not change the edge replicas, because an earlier run of the command may have changed them and then
// timed out.
func (u *clusterUpgrade) apply(ctx context.Context, p memberUpgrade) error {
	within, cancel := context.WithTimeout(ctx, u.timeout)
	defer cancel()
	if err := p.userAccess.ApplyUpgrade(within, p.Upgrade); err != nil {
		return err
	}
	said := ""
	err := poll(ctx, u.timeout, func(ctx context.Context) (bool, error) {
		if !p.hasEdgeReplicas {
			return true, nil
		}
		progress, err := p.userAccess.EdgeProgress(ctx)
		if progress != "" && progress != said {
			_, _ = fmt.Fprintf(u.out, "%s: %s\n", p.name, progress)
			said = progress
		}
		return progress == "", err
	})
	if err != nil {
		return fmt.Errorf("its edge replicas are not ready: %w; see kubectl --context %s -n %s describe pods", err,
			p.userAccess.Context, registration.Namespace)
	}
	if len(p.Changes) > 0 || said != "" {
		_, _ = fmt.Fprintf(u.out, "%s is upgraded\n", p.name)
	}
	return nil
}

// upgradeFailures returns an error that names each cluster that failed, with the reason.
func upgradeFailures(plans []memberUpgrade) error {
	var lines []string
	for _, p := range plans {
		if p.err != nil {
			lines = append(lines, fmt.Sprintf("  %s: %v", p.name, p.err))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d member clusters failed:\n%s", len(lines), len(plans), strings.Join(lines, "\n"))
}
