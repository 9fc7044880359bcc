package view

import (
	"context"
	"encoding/json"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// statusView provides the statuses of objects for one view. It normally uses the status that is stored in the member
// cluster, as kubectl would print it. The stored status may not describe the served configuration if the object is
// gone, or if its cluster is paused, is not being read, or has deletions held back. In these cases statusView computes
// the status as the status writer would.
type statusView struct {
	*Builder
	divergedClusters []string                  // the clusters whose objects may differ from the served versions
	includesCluster  func(cluster string) bool // reports whether a cluster belongs to this part of the view
	// cacheKey identifies the set of clusters in this part of the view, and is part of the key under which their routes
	// are cached. It is empty if the routes must not be cached: a replica that does not write the clusters' statuses
	// would miss changes to those statuses.
	cacheKey string
	// countUncachedRoutes makes the view count its routes even if cacheKey is empty.
	countUncachedRoutes bool
}

// findDivergedClusters returns the clusters whose objects may differ from the served versions, because the cluster is
// not being read or has deletions held back. v.Clusters must already be set.
func findDivergedClusters(v *api.View) (out []string) {
	for _, c := range v.Clusters {
		if v.Unread(c) != "" || c.Held > 0 {
			out = append(out, c.Name)
		}
	}
	return out
}

// canComposeStatuses reports whether this replica has all the inputs to compute the statuses of a cluster's objects.
// Only the leader, and the replica that writes the cluster's statuses, have the ACKs of all the cluster's proxies.
func (b statusView) canComposeStatuses(cluster string) bool {
	return (b.Statuses.Leading() || b.Statuses.Writes(cluster)) && b.Pipeline.IsComplete(cluster)
}

// readStatus decodes an object's status from its member cluster into the last argument. It returns true if the caller
// must compute the status instead, because the stored status is missing or may be outdated, and this replica is able to
// compute it.
func (b statusView) readStatus(cluster string, o record.Object, into any) (compose bool) {
	found := false
	if src := b.Registry.Source(cluster); src != nil {
		raw, _, err := src.ReadStatus(context.Background(), o.Kind, o.Namespace, o.Name)
		found = err == nil
		if found {
			err = json.Unmarshal(raw, into)
		}
		if err != nil {
			b.Log.Debug("cannot read a status", "object", o, "err", err)
		}
	}
	return (!found || slices.Contains(b.divergedClusters, cluster)) && b.canComposeStatuses(cluster)
}

func (b statusView) isOurController(c gatewayv1.GatewayController) bool {
	return slices.Contains(b.ControllerNames, string(c))
}

func (b statusView) gatewayStatus(k record.Key, s assemble.GatewayStatus,
	c status.Convergence) (st gatewayv1.GatewayStatus) {
	if b.readStatus(k.Cluster, s.Object, &st) {
		return status.Gateway(s, b.Statuses.State.Addresses(k), c, metav1.Time{}, st)
	}
	return st
}

func (b statusView) listenerSetStatus(k record.Key, s assemble.ListenerSetStatus) (st gatewayv1.ListenerSetStatus) {
	if b.readStatus(k.Cluster, s.Object, &st) {
		return status.ListenerSet(s, b.Statuses.State.Converged(s.Fleet, s.Index, s.Gateway), metav1.Time{}, st)
	}
	return st
}

// policyStatus returns the status of a policy. For an AccessPolicy or a TrafficPolicy, it computes the status whenever
// this replica can, because the stored Programmed condition may predate a change of the policy's targets or
// credentials.
func (b statusView) policyStatus(k record.Key, s assemble.PolicyStatus) gatewayv1.PolicyStatus {
	var written status.PolicyForms
	compose := b.readStatus(k.Cluster, s.Object, &written)
	st := written.AsPolicy()
	if compose || record.HasTargets(s.Object.Kind) && b.canComposeStatuses(k.Cluster) {
		s = b.Statuses.State.Complete(k, s)
		return status.EnforcedPolicy(s, status.Enforcements(&b.Statuses.State, s), metav1.Time{}, st, b.isOurController)
	}
	return st
}

// routeStatus returns the status of a route. It computes the status, instead of using the stored one, while the route
// is rolled back or the stored status still reports a rollback. A rollback does not change the route's Kubernetes
// object, so nothing shows whether the stored status is up to date.
func (b statusView) routeStatus(k record.Key, s assemble.RouteStatus) (st gatewayv1.RouteStatus) {
	if !s.RolledBack && !b.readStatus(k.Cluster, s.Object, &st) && !slices.ContainsFunc(st.Parents, reportsRollback) {
		return st
	}
	return status.Route(s, func(fleet string) status.Convergence {
		c := b.Statuses.State.Converged(fleet, s.Index, k)
		if !c.Live() { // The missing ACKs may arrive without a status write, so do not keep the route cached.
			b.Statuses.RouteViews.Touch([]record.Key{k})
		}
		return c
	}, metav1.Time{}, st, b.isOurController)
}
