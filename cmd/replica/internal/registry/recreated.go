// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// Resume ends the pause of a member cluster. With a UID, it also accepts a configured cluster that was recreated. Such
// a cluster cannot be removed and added again, as a registered one can.
func (r *Registry) Resume(ctx context.Context, q api.ClusterResumeRequest) (none api.ClusterAnswer, _ error) {
	entry, _ := r.Store.Cluster(q.Cluster)
	if q.UID == "" || q.UID == entry.UID {
		return none, r.Pause(ctx, q.Cluster, false)
	}
	c := r.cfg.Cluster(q.Cluster)
	if c == nil {
		return none, fmt.Errorf("the leader, %s, has no API server of %q in its configuration: if that is a "+
			"registered cluster, remove it and add it again", r.cfg.Pod, q.Cluster)
	}
	found, err := kubeclient.Identify(ctx, kubeclient.Prepare(c.connection("").Connect, r.cfg.Pod))
	if err != nil {
		return none, fmt.Errorf("member cluster %s: %w", q.Cluster, err)
	}
	if string(found) != q.UID {
		return none, fmt.Errorf("namespace kube-system of member cluster %s has UID %s, not %s", q.Cluster, found, q.UID)
	}
	entry.Name, entry.UID, entry.Paused = q.Cluster, q.UID, false
	return none, r.commit(ctx, &store.ClusterCommand{Cluster: entry, Expect: entry.Modified, Recreated: true})
}

// followUID restarts the tasks of a cluster whose source expects a different UID than the store has. It keeps the
// source, so objects that the new cluster lacks appear as deletions, and are guarded like any other deletions.
func (r *Registry) followUID(entry store.Cluster) {
	c, uid := r.Get(entry.Name), types.UID(entry.UID)
	source, ok := r.Source(entry.Name).(*kube.Source)
	if !ok || uid == "" {
		return
	}
	now, cancel := context.WithCancel(context.Background())
	cancel()
	if expected, err := source.UID(now); err != nil || expected == uid {
		return
	}
	r.clusterSet.stop(c)
	source.SetUID(uid)
	next, to := r.newCluster(c.ClusterConfig), c.connection(entry.UID)
	next.Source, next.edgeCA, next.readDemand = source, c.edgeCA, c.readDemand
	if c.Registered() { // A voter in another cluster reads the home cluster by its registration.
		next.registration.Store(c.registration.Load())
		to = r.connectionOf(entry)
	}
	if err := r.createClients(next, to); err != nil {
		r.Log.Error("Fleetgate cannot run Envoys in a member cluster", "cluster", entry.Name, "err", err)
	}
	r.clusterSet.add(next)
	r.Log.Info("a member cluster has a new UID", "cluster", entry.Name, "uid", uid)
}
