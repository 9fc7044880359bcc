package replica

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/member/provision"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// openSources creates the source of every configured member cluster, before anything uses them. None connects yet.
func (r *replica) openSources() error {
	for _, config := range r.cfg.Clusters {
		c, err := r.openMember(config)
		if err != nil {
			return fmt.Errorf("member cluster %s: %w", config.Name, err)
		}
		r.members.add(c)
	}
	return nil
}

// openMember returns a member cluster with its source: a directory of manifests, the API server that a kubeconfig
// names, or that of the cluster in which this replica runs.
func (r *replica) openMember(config ClusterConfig) (*memberCluster, error) {
	c := r.newMember(config)
	if len(c.Dirs) > 0 {
		var err error
		c.source, err = directory.New(directory.Config{Name: c.Name, Dirs: c.Dirs, StatusDir: c.StatusDir,
			Identifier: identifier{r}, Logger: r.log})
		return c, err
	}
	known, _ := r.db.Cluster(c.Name)
	return c, r.connect(c, kubeclient.Cluster{UID: types.UID(known.UID),
		Connect: kubeclient.Configured(c.InCluster, c.Kubeconfig, c.Context)})
}

// connect gives a member cluster the clients for its API server. An existing source is kept, since it knows what it has
// already delivered.
func (r *replica) connect(c *memberCluster, to kubeclient.Cluster) (err error) {
	to.Name, to.Replica, to.Logger, to.Scope = c.Name, r.cfg.Pod, r.log, c.Scope
	to.MaxObjects, to.MaxBytes = r.cfg.Limits.Objects, r.cfg.Limits.Megabytes<<20
	if !c.Scope.ReadOnly {
		if c.infrastructure, err = provision.New(to); err != nil {
			return err
		}
	}
	if present, ok := c.source.(*kube.Source); ok {
		present.SetScope(c.Scope)
		return nil
	}
	c.source, err = kube.New(to, r.hold())
	return err
}

// want returns a function that requests Secrets and ConfigMaps of a cluster, or nil if its source delivers every object
// without a request.
func (r *replica) want(cluster string) func(added, dropped []event.Ref) {
	if !r.slicesFollow(cluster) {
		return nil
	}
	return func(added, dropped []event.Ref) { r.members.want(cluster, added, dropped) }
}

// slicesFollow reports whether a cluster creates EndpointSlices itself. One with an API server does; those in a
// directory are written by its author.
func (r *replica) slicesFollow(cluster string) bool {
	_, isDirectory := r.Source(cluster).(*directory.Source)
	return !isDirectory
}

// configuredAddresses returns the addresses that a cluster's configuration gives for Gateways whose fleets are not
// provisioned.
func (r *replica) configuredAddresses(cluster string) []string {
	if c := r.members.get(cluster); c != nil {
		return c.Addresses
	}
	return nil
}

// isFollowing reports whether this replica currently receives the changes of a cluster.
func (r *replica) isFollowing(cluster string) bool {
	c := r.members.get(cluster)
	if c == nil || c.failure.Load() != nil {
		return false
	}
	s, isServer := c.source.(*kube.Source)
	return !isServer || s.Connected()
}

// restartDelay is the delay before a failed source is restarted.
const restartDelay = 10 * time.Second

// keepFollowing watches a member cluster until ctx is done. A source that fails affects only its own cluster: the last
// known state of that cluster is still served, and the source is restarted.
func (r *replica) keepFollowing(ctx context.Context, c *memberCluster) {
	restartUntilDone(ctx, restartDelay, func() error { return r.follow(ctx, c) }, func(err error) {
		c.failure.Store(new(fmt.Sprintf("its source stopped and is restarted: %v", err)))
		r.log.Error("watching a member cluster failed, retrying", "cluster", c.Name, "err", err)
	})
}

// restartUntilDone runs a function that should not return before ctx is done, and restarts it after wait if it does.
func restartUntilDone(ctx context.Context, wait time.Duration, run func() error, failed func(error)) {
	for {
		err := run()
		if ctx.Err() != nil {
			return
		}
		failed(err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// problems returns the problems of a member cluster's source.
func (c *memberCluster) problems() []member.Problem {
	out := c.source.Problems()
	for _, why := range []*string{c.failure.Load(), c.warning.Load()} {
		if why != nil {
			out = append(out, member.Problem{File: "cluster " + c.Name, Message: *why})
		}
	}
	return out
}

// recordsOf returns the records of the objects that changed.
func recordsOf(cluster string, events []event.Event) (keys []record.Key) {
	for _, e := range events {
		if k, ok := translate.RecordOf(cluster, e); ok {
			keys = append(keys, k)
		}
	}
	return keys
}

// served returns the objects of a cluster that are currently served.
func (r *replica) served(cluster string) (out []event.Ref) {
	for _, k := range r.pipe.Objects() {
		if k.Cluster == cluster {
			kind, namespace, name := translate.ObjectOf(k)
			out = append(out, event.Ref{Kind: kind, Namespace: namespace, Name: name})
		}
	}
	return out
}

// follow runs a member cluster's source until ctx is done.
func (r *replica) follow(ctx context.Context, c *memberCluster) error {
	cluster := c.Name
	files, isDirectory := c.source.(*directory.Source)
	if s, ok := c.source.(*kube.Source); ok && r.cfg.EdgeOf == "" { // an edge replica deletes nothing
		s.Expect(r.served(cluster))
	}
	pruned := !isDirectory // only directory objects get their identities from the group
	err := c.source.Run(ctx, func(events []event.Event, synced bool) {
		c.failure.Store(nil)
		c.valve.pass(events, synced)
		r.noteObserved()
		if !isDirectory {
			r.touchStatus(recordsOf(cluster, events)) // another client may have changed the status
			return
		}
		if synced && !pruned && r.group.IsLeader() && len(c.source.Problems()) == 0 {
			pruned = identifier{r}.prune(ctx, cluster, files.Has)
		}
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}
