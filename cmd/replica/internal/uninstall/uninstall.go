// SPDX-License-Identifier: Apache-2.0

// Package uninstall removes Fleetgate's finalizers when its installation is deleted, and takes a replica out of the
// group when its pod is scaled away. What no replica could remove, fleetgate check finds.
package uninstall

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"
)

const (
	checkInterval    = 5 * time.Second // how often the leader checks whether the installation is being deleted
	stopCheckTimeout = 3 * time.Second // limits how long a stop for another reason waits for an API server
	// releaseTimeout is well within the minute for which an API server accepts the token of a deleted service account.
	releaseTimeout = 20 * time.Second
	// retireTimeout limits how long a replica that is scaled away waits to leave the group. The pod's grace period is
	// longer.
	retireTimeout = 30 * time.Second
)

// Installation is the set of Kubernetes objects that a replica was installed with, as in installation.Lifecycle.
type Installation interface {
	Stays(ctx context.Context) (bool, error)
	Keep(ctx context.Context, holding bool) (stays bool, err error)
	Release(ctx context.Context) error
	ScaledAway(pod string) bool
}

// Cluster is a member cluster in which GatewayClasses may have Fleetgate's finalizer, as in kube.Source.
type Cluster interface {
	Holding(controllers []string) bool
	Release(ctx context.Context, controllers []string) error
}

// Watcher follows the installation of one replica. The zero Watcher belongs to a replica outside of a Pod, and does
// nothing.
type Watcher struct {
	Installation Installation // nil = other replicas remove the finalizers, or none does
	// Voter is set for a voter in another cluster. It adds no finalizer, because it cannot tell when the installation
	// is deleted: a replica of the home cluster adds it when it leads again.
	Voter       bool
	Pod         string
	Controllers []string
	Clusters    func() []Cluster
	Log         *slog.Logger
}

// MayHold reports whether a finalizer may be added to a GatewayClass.
func (w Watcher) MayHold(ctx context.Context) (bool, error) {
	if w.Voter || w.Installation == nil {
		return !w.Voter, nil
	}
	return w.Installation.Keep(ctx, true)
}

// Lead maintains the finalizers of the installation, and removes all finalizers once it is being deleted. It runs while
// this replica leads.
func (w Watcher) Lead(ctx context.Context) {
	if w.Installation == nil {
		return
	}
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		if err := w.reconcile(ctx); err != nil && ctx.Err() == nil {
			w.Log.Warn("reconciling the finalizers of GatewayClasses failed, retrying", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (w Watcher) reconcile(ctx context.Context) error {
	holding := slices.ContainsFunc(w.Clusters(), func(c Cluster) bool { return c.Holding(w.Controllers) })
	stays, err := w.Installation.Keep(ctx, holding)
	if err != nil || stays {
		return err
	}
	return w.release(ctx)
}

// release removes the finalizer from every GatewayClass, and then from the objects that grant the permission to do so.
func (w Watcher) release(ctx context.Context) error {
	var errs []error
	for _, c := range w.Clusters() {
		errs = append(errs, c.Release(ctx, w.Controllers))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return w.Installation.Release(ctx)
}

// ScaledAway reports whether a replica's pod was removed by scaling the StatefulSet down.
func (w Watcher) ScaledAway(pod string) bool {
	return w.Installation != nil && w.Installation.ScaledAway(pod)
}

// stays asks whether the installation stays, without holding up a replica that stops.
func (w Watcher) stays(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, stopCheckTimeout)
	defer cancel()
	return w.Installation.Stays(ctx)
}

// Retire calls leaveGroup if this replica's pod does not come back. Otherwise two of three replicas that are removed at
// once would cost the group its quorum.
func (w Watcher) Retire(leaveGroup func(context.Context) error) {
	if w.Installation == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), retireTimeout)
	defer cancel()
	if stays, err := w.stays(ctx); err != nil || !stays || !w.ScaledAway(w.Pod) {
		return
	}
	if err := leaveGroup(ctx); err != nil {
		w.Log.Warn("cannot leave the group before stopping for good", "err", err)
		return
	}
	w.Log.Info("the StatefulSet was scaled down: this replica has left the group")
}

const findLeftovers = "fleetgate --context NAME check lists what remains in a cluster"

// Leave removes all finalizers if the installation is being deleted. It does not depend on leadership: all replicas
// stop at once, and each finds the work of the others done. Call it after this replica has left the group, so that no
// finalizer is added again.
func (w Watcher) Leave() {
	if w.Installation == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	for ctx.Err() == nil {
		stays, err := w.stays(ctx)
		if stays || err != nil { // Another replica may have released everything, including the permissions.
			return
		}
		if err = w.release(ctx); err == nil {
			w.Log.Info("the installation is being deleted: removed all finalizers. Member clusters that were " +
				"not removed still grant it permissions: " + findLeftovers)
			return
		}
		w.Log.Warn("the installation is being deleted: removing finalizers failed, retrying", "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second / 2):
		}
	}
	last, done := context.WithTimeout(context.Background(), stopCheckTimeout)
	defer done()
	if err := w.Installation.Release(last); err != nil { // An unreachable cluster must not block the deletion.
		w.Log.Warn("cannot release the installation: "+findLeftovers, "err", err)
	}
}
