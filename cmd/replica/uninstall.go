package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/uninstall"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
)

// holdCall asks the leader whether a writer may add a finalizer to a GatewayClass. The leader releases the installation
// when no class has one, so it must know first.
const holdCall call.Call[call.Empty, bool] = "may-hold"

func (r *replica) mayHold(ctx context.Context) (bool, error) {
	if g := r.membership.Group(); g != nil {
		return holdCall.AskLeader(ctx, g, call.Empty{})
	}
	return r.uninstall.MayHold(ctx)
}

// openInstall finds the Kubernetes objects that this replica was installed with, if it runs as a Pod.
func (r *replica) openInstall() error {
	r.uninstall = uninstall.Watcher{Voter: r.cfg.VoterIn != "", Pod: r.cfg.Pod, Controllers: r.cfg.ControllerNames,
		Log: r.log, Clusters: r.heldClusters}
	if !r.cfg.atHome() { // The replicas at home hold the finalizers.
		return nil
	}
	home, err := r.cfg.home()
	if err != nil {
		return err
	}
	r.installed = home.Lifecycle(r.cfg.Pod)
	r.uninstall.Installation = r.installed
	return nil
}

// heldClusters returns the member clusters in which GatewayClasses may have our finalizer.
func (r *replica) heldClusters() []uninstall.Cluster {
	all := map[string]uninstall.Cluster{}
	for _, c := range r.registry.List() {
		if s, ok := c.Source.(*kube.Source); ok {
			all[c.Name] = s
		}
	}
	return uninstall.WithReports(all, func() map[string]shard.Report {
		if r.db.Level() < format.Writers { // The leader reads all clusters, and others may not say what they hold.
			return nil
		}
		return r.membership.Reports()
	})
}
