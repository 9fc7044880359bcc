package replica

import (
	"context"
	"errors"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
)

// Intervals and timeouts for releasing GatewayClasses when the install is deleted.
const (
	releaseCheckInterval = 5 * time.Second // how often the leader checks whether the install is being deleted
	stopCheckTimeout     = 3 * time.Second // limits how long a stop for another reason waits for an API server
	// well within the minute for which an API server accepts the token of a deleted service account
	releaseTimeout = 20 * time.Second
)

// openInstall finds the Kubernetes objects that this replica was installed with, if it runs as a Pod.
func (r *replica) openInstall() error {
	if r.cfg.HomeNamespace == "" || r.cfg.EdgeOf != "" || r.cfg.VoterIn != "" { // other replicas hold their finalizers
		return nil
	}
	home, err := r.cfg.home()
	if err != nil {
		return err
	}
	r.installed = home.Lifecycle(r.cfg.Pod)
	return nil
}

// hold returns the check that precedes adding a finalizer to a GatewayClass, or nil outside of a Pod. A voter in
// another cluster adds none, because it cannot protect the permissions that are needed to remove it: the home
// installation adds it when it leads again.
func (r *replica) hold() func(context.Context) (bool, error) {
	if r.cfg.VoterIn != "" {
		return func(context.Context) (bool, error) { return false, nil }
	}
	if r.installed == nil {
		return nil
	}
	return r.installed.Hold
}

// maintainHold keeps this install's permissions from being deleted while it has a finalizer on a GatewayClass. When the
// install is being deleted, maintainHold releases both. It runs while this replica leads.
func (r *replica) maintainHold(ctx context.Context) {
	if r.installed == nil {
		return
	}
	tick := time.NewTicker(releaseCheckInterval)
	defer tick.Stop()
	for {
		if err := r.holdOrRelease(ctx); err != nil && ctx.Err() == nil {
			r.log.Warn("reconciling the finalizers of GatewayClasses failed, retrying", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (r *replica) holdOrRelease(ctx context.Context) error {
	stays, err := r.installed.Keep(ctx, r.holding())
	if err != nil || stays {
		return err
	}
	return r.removeFinalizers(ctx)
}

// scaledAway reports whether a replica's pod was removed by scaling the StatefulSet down.
func (r *replica) scaledAway(pod string) bool {
	return r.installed != nil && r.installed.ScaledAway(pod)
}

// retireTimeout bounds how long a replica that is scaled away waits to leave the group. The pod's grace period is
// longer.
const retireTimeout = 30 * time.Second

// retire removes this replica from the group if its pod does not come back. Otherwise two of three replicas that are
// removed at once would cost the group its quorum.
func (r *replica) retire() {
	if r.installed == nil || r.group == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), retireTimeout)
	defer cancel()
	ask, done := context.WithTimeout(ctx, stopCheckTimeout)
	stays, err := r.installed.Stays(ask)
	done()
	if err != nil || !stays || !r.scaledAway(r.cfg.Pod) {
		return
	}
	if err := r.group.Leave(ctx); err != nil {
		r.log.Warn("cannot leave the group before stopping for good", "err", err)
		return
	}
	r.log.Info("the StatefulSet was scaled down: this replica has left the group")
}

// clusters returns the sources of the member clusters that have an API server.
func (r *replica) clusters() []*kube.Source {
	var out []*kube.Source
	for _, c := range r.registry.List() {
		if s, ok := c.Source.(*kube.Source); ok {
			out = append(out, s)
		}
	}
	return out
}

func (r *replica) holding() bool {
	for _, s := range r.clusters() {
		if s.Holding(r.cfg.ControllerNames) {
			return true
		}
	}
	return false
}

// removeFinalizers removes this install's finalizer from every GatewayClass, and then from the objects that grant its
// permissions.
func (r *replica) removeFinalizers(ctx context.Context) error {
	var errs []error
	for _, s := range r.clusters() {
		errs = append(errs, s.Release(ctx, r.cfg.ControllerNames))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return r.installed.Release(ctx)
}

// leave releases everything that this install holds in its clusters, if the install is being deleted. It is the last
// step of a stopping replica. It does not depend on leadership: all replicas of a deleted install stop at once, and
// each finds the work of the others done. It runs after this replica has left the group, so that nothing is held again.
func (r *replica) leave() {
	if r.installed == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	for ctx.Err() == nil {
		ask, done := context.WithTimeout(ctx, stopCheckTimeout)
		stays, err := r.installed.Stays(ask)
		done()
		if stays || err != nil {
			// on an error the state is unknown, or another replica has already released everything, including the
			// permissions
			return
		}
		if err = r.removeFinalizers(ctx); err == nil {
			r.log.Info("the install is being deleted: removed all finalizers")
			return
		}
		r.log.Warn("the install is being deleted: removing finalizers failed, retrying", "err", err)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second / 2):
		}
	}
	last, done := context.WithTimeout(context.Background(), stopCheckTimeout)
	defer done()
	if err := r.installed.Release(last); err != nil { // an unreachable cluster must not block the deletion
		r.log.Warn("cannot release the install: remove the finalizer from its service account and its binding "+
			"fleetgate-release by hand", "err", err)
	}
}
