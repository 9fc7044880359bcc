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

// statusView provides the statuses of one view. It shows what kubectl would print, unless that cannot follow what is
// served: the object is gone, or its cluster is paused, is not being read, or has deletions held back. The status is
// then composed as the status writer would write it.
type statusView struct {
	*Builder
	detached []string                  // detached lists the clusters whose objects may not be the ones that are served.
	has      func(cluster string) bool // has selects the clusters of the part.
	// basis identifies these clusters, if the routes may be cached. Only their writer learns of all changes.
	basis string
	// counts means that routes are counted although they are not cached.
	counts bool
}

// detachedClusters returns statusView.detached for a view that has its member clusters.
func detachedClusters(v *api.View) (out []string) {
	for _, c := range v.Clusters {
		if v.Unread(c) != "" || c.Held > 0 {
			out = append(out, c.Name)
		}
	}
	return out
}

// canCompose reports whether this replica has all that a status of a cluster is made from. Only the leader and the
// cluster's writer have the ACKs of all its proxies.
func (b statusView) canCompose(cluster string) bool {
	return (b.Statuses.Leading() || b.Statuses.Writes(cluster)) && b.Pipeline.IsComplete(cluster)
}

// read reads the status of an object from its cluster, and reports whether it must be composed anew.
func (b statusView) read(cluster string, o record.Object, into any) (compose bool) {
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
	return (!found || slices.Contains(b.detached, cluster)) && b.canCompose(cluster)
}

func (b statusView) isOurs(c gatewayv1.GatewayController) bool {
	return slices.Contains(b.ControllerNames, string(c))
}

func (b statusView) gatewayStatus(k record.Key, s assemble.GatewayStatus,
	c status.Convergence) (st gatewayv1.GatewayStatus) {
	if b.read(k.Cluster, s.Object, &st) {
		return status.Gateway(s, b.Statuses.State.Addresses(k), c, metav1.Time{}, st)
	}
	return st
}

func (b statusView) listenerSetStatus(k record.Key, s assemble.ListenerSetStatus) (st gatewayv1.ListenerSetStatus) {
	if b.read(k.Cluster, s.Object, &st) {
		return status.ListenerSet(s, b.Statuses.State.Converged(s.Fleet, s.Index, s.Gateway), metav1.Time{}, st)
	}
	return st
}

// policyStatus also composes the status of a policy that has the condition Programmed, because the written one may be
// older than a change of its targets or its credentials.
func (b statusView) policyStatus(k record.Key, s assemble.PolicyStatus) (st gatewayv1.PolicyStatus) {
	if b.read(k.Cluster, s.Object, &st) ||
		record.HasTargets(s.Object.Kind) && b.canCompose(k.Cluster) {
		s = b.Statuses.State.Complete(k, s)
		return status.EnforcedPolicy(s, status.Enforcements(&b.Statuses.State, s), metav1.Time{}, st, b.isOurs)
	}
	return st
}

// routeStatus also composes the status during and right after a rollback, which does not change the object.
func (b statusView) routeStatus(k record.Key, s assemble.RouteStatus) (st gatewayv1.RouteStatus) {
	if !s.RolledBack && !b.read(k.Cluster, s.Object, &st) && !slices.ContainsFunc(st.Parents, saysRolledBack) {
		return st
	}
	return status.Route(s, func(fleet string) status.Convergence {
		c := b.Statuses.State.Converged(fleet, s.Index, k)
		if !c.Live() { // The missing ACKs may cause no write of the status.
			b.Statuses.RouteViews.Touch([]record.Key{k})
		}
		return c
	}, metav1.Time{}, st, b.isOurs)
}
