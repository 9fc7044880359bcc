package replica

import (
	"context"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/uninstall"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
)

// holdCall asks the leader whether the calling replica may add a finalizer to a GatewayClass. The leader must know of a
// new finalizer beforehand. Otherwise the leader might conclude that no GatewayClass has one, and remove the finalizers
// that keep Fleetgate's own objects from being deleted.
const holdCall call.Call[call.Empty, bool] = "may-hold"

func (r *replica) mayAddFinalizer(ctx context.Context) (bool, error) {
	if g := r.membership.Group(); g != nil {
		return holdCall.AskLeader(ctx, g, call.Empty{})
	}
	return r.uninstall.MayHold(ctx)
}

// openInstall sets up r.uninstall. In the home cluster, it also sets r.installed, which manages the Kubernetes objects
// that this replica was installed with.
func (r *replica) openInstall() error {
	r.uninstall = uninstall.Watcher{RemoteVoter: r.cfg.VoterIn != "", Pod: r.cfg.Pod, Controllers: r.cfg.ControllerNames,
		Log: r.log, Clusters: r.clustersWithFinalizers}
	if !r.cfg.atHome() { // Only the replicas in the home cluster manage the finalizers.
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

// clustersWithFinalizers returns the member clusters in which GatewayClasses may have Fleetgate's finalizer.
func (r *replica) clustersWithFinalizers() []uninstall.Cluster {
	all := map[string]uninstall.Cluster{}
	for _, c := range r.registry.List() {
		if s, ok := c.Source.(*kube.Source); ok {
			all[c.Name] = s
		}
	}
	return uninstall.WithReports(all, func() map[string]shard.Report {
		// Ignore the replicas' reports at format levels below format.Writers. At those levels the leader reads all
		// clusters itself, and other replicas might not report finalizers.
		if r.db.Level() < format.Writers {
			return nil
		}
		return r.membership.Reports()
	})
}
