package registry

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Check tests whether the group can use a member cluster. It checks the cluster's API server, credentials, permissions
// and Envoys.
func (r *Registry) Check(ctx context.Context, q api.ClusterRequest) (answer api.ClusterAnswer, err error) {
	entry, known := r.Store.Cluster(q.Cluster)
	if !known || !entry.Registered() {
		return r.checkConfiguredCluster(ctx, q.Cluster, entry.UID)
	}
	access, err := UnsealAccess(r.Key, entry)
	if err != nil {
		return answer, err
	}
	to := access.Config(r.cfg.Pod)
	points := registration.Check(ctx, to, entry.UID, entry.Scope)
	if len(points) > 1 { // registration.Check returns more than one result only if the API server answers.
		points = append(points, registration.CheckClass(ctx, to, r.cfg.ControllerNames))
	}
	answer.Checks = toCheckPoints(q.Cluster, points)
	answer.Checks = slices.Insert(answer.Checks, min(2, len(answer.Checks)), checkCredentialLifetime(entry, time.Now()))
	answer.Checks = append(answer.Checks, r.checkConnectionsOnWriter(ctx, entry.Name)...)
	answer.Checks = slices.Concat(answer.Checks, checkUnmanagedEnvoys(entry, r.Acks.All()), r.checkEdgeReplicas(entry),
		r.checkPodNetwork(entry.Name))
	return answer, nil
}

// checkConfiguredCluster implements Check for a cluster that comes from this replica's configuration rather than from a
// registration.
func (r *Registry) checkConfiguredCluster(ctx context.Context, cluster, uid string) (answer api.ClusterAnswer,
	err error) {
	c := r.cfg.Cluster(cluster)
	if c == nil {
		return answer, fmt.Errorf("there is no member cluster %q with an API server; see fleetgate cluster list",
			cluster)
	}
	to := kubeclient.Prepare(c.connection("").Connect, r.cfg.Pod)
	answer.Checks = toCheckPoints(cluster, registration.WithoutRenewal(registration.Check(ctx, to, uid, c.Scope)))
	answer.Checks = slices.Concat(answer.Checks, r.checkConnectionsOnWriter(ctx, cluster), r.checkPodNetwork(cluster))
	return answer, nil
}

// toCheckPoints converts the results of a cluster's checks to the admin API's type.
func toCheckPoints(cluster string, all []registration.Point) (out []api.CheckPoint) {
	for _, p := range all {
		if p.Remedy == registration.RemedyUpgrade {
			p.Remedy += " " + cluster
		}
		out = append(out, api.CheckPoint{What: p.What, OK: p.OK, Detail: p.Detail, Remedy: p.Remedy,
			Permission: p.Right != nil})
	}
	return out
}

// checkEdgeReplicas checks whether the edge replicas that the Envoys of a cluster use are connected to the group.
func (r *Registry) checkEdgeReplicas(entry store.Cluster) []api.CheckPoint {
	if !UsesEdgeReplicas(entry) {
		return nil
	}
	connected := r.ConnectedEdges(entry.Name)
	return []api.CheckPoint{{What: "edge replicas", OK: connected > 0,
		Detail: fmt.Sprintf("%d are connected to the group", connected),
		Remedy: "ask them why, with fleetgate status and the --context of their cluster"}}
}

// checkUnmanagedEnvoys returns a failed check if Envoy pods are connected from namespaces in which Fleetgate is no
// longer allowed to run Envoys.
func checkUnmanagedEnvoys(entry store.Cluster, proxies []xds.Report) []api.CheckPoint {
	left := map[string]bool{}
	for _, p := range proxies {
		cluster, namespace, gateway := record.SplitName(p.Fleet)
		if cluster == entry.Name && p.Connected && converge.IsPodUID(p.Proxy) && !entry.Scope.RunsFleets(namespace) {
			left[namespace+"/"+gateway] = true
		}
	}
	if len(left) == 0 {
		return nil
	}
	return []api.CheckPoint{{What: "Envoys", Detail: "run for " + strings.Join(slices.Sorted(maps.Keys(left)), ", ") +
		", where Fleetgate is no longer allowed to run them: nothing updates or scales them",
		Remedy: "allow these namespaces again (fleetgate cluster add), or delete the Deployments"}}
}

// checkCredentialLifetime checks how long the credentials of a cluster are still valid.
func checkCredentialLifetime(entry store.Cluster, now time.Time) api.CheckPoint {
	p := api.CheckPoint{What: "credentials", OK: true, Detail: "do not expire"}
	if entry.Expires == 0 {
		return p
	}
	left := time.Unix(entry.Expires, 0).Sub(now)
	p.Detail = fmt.Sprintf("expire in %s", left.Round(time.Minute))
	if life := time.Duration(entry.Expires-entry.Issued) * time.Second; left < life/5 {
		p.OK, p.Remedy = false, "fleetgate cluster add CONTEXT --name "+entry.Name
	}
	return p
}
