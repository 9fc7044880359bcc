// SPDX-License-Identifier: Apache-2.0

// Package uninstall removes Fleetgate's finalizers when its installation is deleted, and takes a replica out of the
// group when its pod is scaled away. What no replica could remove, fleetgate check finds.
package uninstall

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

const (
	checkInterval = 5 * time.Second // how often the leader checks whether the installation is being deleted
	// settleTime is how long a finalizer can be on its way to a class and back to this replica's copy: one request, and
	// as long again for the watch.
	settleTime = 2 * kubeclient.RequestTimeout
	// releaseTimeout limits the removal of all finalizers, and lastTimeout a last attempt for those of the installation.
	// Both are within the pod's grace period, and the minute for which the token of a deleted account is accepted.
	releaseTimeout = 30 * time.Second
	lastTimeout    = 10 * time.Second
	// retireTimeout limits how long a replica that is scaled away waits to leave the group. The pod's grace period is
	// longer.
	retireTimeout = 30 * time.Second
	// retireCheckTimeout limits how long a replica that stops for another reason keeps its proxies waiting.
	retireCheckTimeout = 3 * time.Second
)

// Installation is the set of Kubernetes objects that a replica was installed with, as in installation.Lifecycle.
type Installation interface {
	Stays(ctx context.Context) (bool, error)
	Prepare(ctx context.Context) (stays bool, err error)
	Keep(ctx context.Context, holding bool) (stays bool, err error)
	Release(ctx context.Context) error
	ScaledAway(pod string) bool
}

// Cluster is a member cluster in which GatewayClasses may have Fleetgate's finalizer, as in kube.Source.
type Cluster interface {
	HasListed() bool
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

	mu      sync.Mutex // keeps MayHold from coming between the decision to release the installation and the release
	settles time.Time  // until then, a class may have a finalizer that Clusters does not show
}

// MayHold reports whether a finalizer may be added to a GatewayClass.
func (w *Watcher) MayHold(ctx context.Context) (bool, error) {
	if w.Voter || w.Installation == nil {
		return !w.Voter, nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.settles = time.Now().Add(settleTime)
	return w.Installation.Keep(ctx, true)
}

// Lead maintains the finalizers of the installation, and removes all finalizers once it is being deleted. It runs while
// this replica leads.
func (w *Watcher) Lead(ctx context.Context) {
	if w.Installation == nil {
		return
	}
	w.mu.Lock()
	w.settles = time.Now().Add(settleTime) // The last leader may just have added a finalizer.
	w.mu.Unlock()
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

func (w *Watcher) reconcile(ctx context.Context) error {
	stays, err := w.keep(ctx)
	if err != nil || stays {
		return err
	}
	return w.release(ctx)
}

// keep holds the installation if a class is held, and releases it if it is certain that none is.
func (w *Watcher) keep(ctx context.Context) (stays bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	clusters := w.Clusters()
	unknown := time.Now().Before(w.settles) ||
		slices.ContainsFunc(clusters, func(c Cluster) bool { return !c.HasListed() })
	holding := slices.ContainsFunc(clusters, func(c Cluster) bool { return c.Holding(w.Controllers) })
	if unknown && !holding {
		return w.Installation.Prepare(ctx)
	}
	return w.Installation.Keep(ctx, holding)
}

// release removes the finalizer from every GatewayClass, and then from the objects that grant the permission to do so.
func (w *Watcher) release(ctx context.Context) error {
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
func (w *Watcher) ScaledAway(pod string) bool {
	return w.Installation != nil && w.Installation.ScaledAway(pod)
}

// Retire calls leaveGroup if this replica's pod does not come back. Otherwise two of three replicas that are removed at
// once would cost the group its quorum.
func (w *Watcher) Retire(leaveGroup func(context.Context) error) {
	if w.Installation == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), retireTimeout)
	defer cancel()
	brief, done := context.WithTimeout(ctx, retireCheckTimeout)
	defer done()
	if stays, err := w.Installation.Stays(brief); err != nil || !stays || !w.ScaledAway(w.Pod) {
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
//
// Nobody tries again after the last replica has stopped, and the deletion of a namespace makes an API server slow. So
// Leave ends early only if the installation stays, or if the API server is down or has revoked our rights.
func (w *Watcher) Leave() {
	if w.Installation == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	deleted := false
	for again := true; again; again = loop.Pause(ctx, time.Second/2) {
		stays, err := w.Installation.Stays(ctx)
		revoked := apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) // Another replica has finished.
		if stays || revoked || !deleted && utilnet.IsConnectionRefused(err) {
			return
		}
		if err == nil {
			deleted = true
			err = w.release(ctx)
		}
		if err == nil {
			w.Log.Info("the installation is being deleted: removed all finalizers. Member clusters that were " +
				"not removed still grant it permissions: " + findLeftovers)
			return
		}
		w.Log.Warn("cannot make sure that no finalizer is left behind, retrying", "err", err)
	}
	if !deleted {
		return
	}
	last, done := context.WithTimeout(context.Background(), lastTimeout)
	defer done()
	if err := w.Installation.Release(last); err != nil { // An unreachable cluster must not block the deletion.
		w.Log.Warn("cannot release the installation: "+findLeftovers, "err", err)
	}
}
