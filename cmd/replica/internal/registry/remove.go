package registry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/shard"
)

// Remove removes a member cluster at the request of a user, unless an object or a file declares the cluster. It returns
// a note for each part of the clean-up that failed.
func (r *Registry) Remove(ctx context.Context, cluster string) (notes []string, err error) {
	if entry, _ := r.Store.Cluster(cluster); r.declarations.hasOrigin(entry.Origin) {
		return nil, fmt.Errorf("member cluster %s is registered by %s: delete that, or its label", cluster,
			entry.Origin)
	}
	return r.removeCluster(ctx, cluster)
}

// maxRecordsRemovedPerEntry is the maximum number of records that one log entry removes.
const maxRecordsRemovedPerEntry = 1000

// removalBlocker returns the reason why a configured member cluster must not be removed now, or "" if there is none.
// The cluster must be gone from the configuration of every replica; until then, the new configuration is still being
// rolled out. A replica that has sent no report blocks the removal too, because its configuration is unknown.
func removalBlocker(cluster string, members []string, known map[string]shard.Report) string {
	for _, id := range members {
		report, heard := known[id]
		if !heard {
			return fmt.Sprintf("replica %s has sent no report and may still have %s in its configuration: start it, "+
				"or remove it from the group first", id, cluster)
		}
		if hasConfiguredCluster(report, cluster) {
			return fmt.Sprintf("replica %s still has %s in its configuration: remove it from the configuration of "+
				"all replicas first", id, cluster)
		}
	}
	return ""
}

// hasConfiguredCluster reports whether a replica has a member cluster in its configuration.
func hasConfiguredCluster(r shard.Report, cluster string) bool {
	return slices.ContainsFunc(r.Clusters, func(c shard.ClusterReport) bool { return c.Name == cluster && c.Fixed })
}

// removeCluster removes a member cluster. It first deletes the resources that Fleetgate runs in the cluster, and then
// the cluster's records. It returns a note for each part of the clean-up that failed.
func (r *Registry) removeCluster(ctx context.Context, cluster string) (notes []string, err error) {
	if !slices.Contains(r.pipe.ClustersInStore(), cluster) {
		return nil, fmt.Errorf("there is no member cluster %q", cluster)
	}
	entry, _ := r.Store.Cluster(cluster)
	writer := r.Relay.Reader(cluster)
	if !entry.Registered() {
		var members []string
		for _, m := range r.Store.Replicas() {
			members = append(members, m.ID)
		}
		if why := removalBlocker(cluster, members, r.Reports()); why != "" {
			return nil, errors.New(why)
		}
	} else if pod := r.ReplicaPodIn(cluster); pod != "" {
		return nil, fmt.Errorf("replica %s runs in %s, and has it in its configuration: uninstall Fleetgate there, "+
			"and remove the replica from the group, first", pod, cluster)
	} else if voter := r.voterIDIn(cluster); voter != "" {
		return nil, fmt.Errorf("replica %s of the group runs in %s: delete what fleetgate cluster voter printed for "+
			"it, and remove the replica from the group (fleetgate replica remove %[1]s), first", voter, cluster)
	} else if !entry.Removing {
		if err := r.Change(ctx, cluster, func(c *store.Cluster) { c.Removing = true }); err != nil {
			return nil, err
		}
	}
	if group.IsDryRun(ctx) {
		return nil, nil
	}
	ctx = context.WithoutCancel(ctx) // a removal that has begun is completed, even if the client disconnects
	r.Log.Warn("removing a member cluster: its Gateways are no longer served", "cluster", cluster)
	if entry.Registered() {
		r.awaitRegistrationsOnWriter(ctx, writer) // From here on, no replica provisions fleets in the cluster.
		notes = r.cleanUpCluster(ctx, entry)
	}
	for {
		res, err := r.group.Propose(ctx, store.Command{RemoveCluster: &store.RemoveClusterCommand{Cluster: cluster,
			Limit: maxRecordsRemovedPerEntry}})
		if err != nil {
			return notes, fmt.Errorf("removing %s: %w; try again", cluster, err)
		}
		if res.Left == 0 {
			return notes, nil
		}
	}
}

// cleanUpTimeout bounds how long a removal waits for the API server of the cluster.
const cleanUpTimeout = 20 * time.Second

// cleanUpCluster writes the final statuses in a cluster, and removes Fleetgate's Envoys and finalizers. It uses the
// cluster's registered credentials.
func (r *Registry) cleanUpCluster(ctx context.Context, entry store.Cluster) (notes []string) {
	note := r.cleanUpErrorReporter(&notes, entry.Name)
	c, err := r.openWithNewClients(ctx, entry)
	if err != nil {
		note("its Envoys, finalizers and statuses remain in the cluster; to clean up, add it again once it answers, "+
			"and remove it", err)
		return notes
	}
	source := c.Source.(*kube.Source)
	dropped, _ := r.objectsLosingStatusUpdates(scopeChange{cluster: entry.Name, oldScope: entry.Scope})
	note(noteStatusesRemain, r.writeFinalStatuses(ctx, source, dropped,
		status.Ending{Message: "member cluster " + entry.Name + " was removed from Fleetgate"}))
	ctx, cancel := context.WithTimeout(ctx, cleanUpTimeout)
	defer cancel()
	note(noteFinalizersRemain, source.Release(ctx, r.cfg.ControllerNames))
	if c.Infrastructure != nil {
		note("some of its Envoys may still run; delete what has the label app.kubernetes.io/managed-by=fleetgate",
			c.Infrastructure.RemoveAll(ctx))
	}
	return notes
}

// finishClusterRemovals completes the removals that a former leader has begun.
func (r *Registry) finishClusterRemovals(ctx context.Context) {
	for _, entry := range r.Store.Clusters() {
		for entry.Removing && ctx.Err() == nil {
			_, err := r.removeCluster(ctx, entry.Name)
			if err == nil {
				break
			}
			r.Log.Warn("completing the removal of a member cluster failed, retrying", "cluster", entry.Name, "err", err)
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
			entry, _ = r.Store.Cluster(entry.Name)
		}
	}
}

// ReplicaPodIn returns the pod name of a replica that is configured to run in the member cluster, or "" if there is
// none. If there are several, it returns the lowest name.
func (r *Registry) ReplicaPodIn(cluster string) string {
	var pods []string
	for id, report := range r.Reports() {
		if slices.ContainsFunc(report.Clusters, func(c shard.ClusterReport) bool {
			return c.Name == cluster &&
				c.Home
		}) {
			pod, _ := store.PodOf(id)
			pods = append(pods, pod)
		}
	}
	if len(pods) == 0 {
		return ""
	}
	return slices.Min(pods)
}

// voterIDIn returns the ID of the voter that runs in a member cluster, or "" if there is none.
func (r *Registry) voterIDIn(cluster string) string {
	for _, m := range r.group.Members() {
		if isVoterOf(m, cluster) {
			return m.ID
		}
	}
	return ""
}
