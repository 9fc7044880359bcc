package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/member/provision"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// openConfiguredClusters creates the source of every configured member cluster, before anything uses the sources. It
// does not connect to any cluster.
func (r *Registry) openConfiguredClusters() error {
	for _, config := range r.cfg.Clusters {
		c, err := r.openConfiguredCluster(config)
		if err != nil {
			return fmt.Errorf("member cluster %s: %w", config.Name, err)
		}
		r.clusterSet.add(c)
	}
	return nil
}

// openConfiguredCluster returns a member cluster with the source of its objects. The source is a directory of
// manifests, the API server that a kubeconfig names, or the API server of the cluster in which this replica runs.
func (r *Registry) openConfiguredCluster(config ClusterConfig) (*Cluster, error) {
	c := r.newCluster(config)
	if len(c.Dirs) > 0 {
		var err error
		c.Source, err = directory.New(directory.Config{Name: c.Name, Dirs: c.Dirs, StatusDir: c.StatusDir,
			Identifier: identityAssigner{r}, Logger: r.Log})
		return c, err
	}
	known, _ := r.Store.Cluster(c.Name)
	return c, r.createClients(c, c.connection(known.UID))
}

// createClients creates the clients for a member cluster's API server. If c.Source is already set, createClients only
// updates its scope, because a new source would not know which objects have already been delivered.
func (r *Registry) createClients(c *Cluster, to kubeclient.Cluster) (err error) {
	to.Name, to.Replica, to.Logger, to.Scope = c.Name, r.cfg.Pod, r.Log, c.Scope
	to.MaxObjects, to.MaxBytes = r.cfg.MaxObjects, r.cfg.MaxMegabytes<<20
	if !c.Scope.ReadOnly {
		if c.Infrastructure, err = provision.New(to); err != nil {
			return err
		}
	}
	if present, ok := c.Source.(*kube.Source); ok {
		present.SetScope(c.Scope)
		return nil
	}
	c.Source, err = kube.New(to, r.MayAddFinalizer)
	return err
}

// Request returns a function that tells a cluster's source which Secrets and ConfigMaps to start and stop delivering.
// It returns nil if the source delivers every object without being asked.
func (r *Registry) Request(cluster string) func(added, dropped []event.Ref) {
	if !r.CreatesEndpointSlices(cluster) {
		return nil
	}
	return func(added, dropped []event.Ref) { r.clusterSet.requestObjects(cluster, added, dropped) }
}

// CreatesEndpointSlices reports whether a cluster creates EndpointSlices for its Services. A cluster with an API server
// does. In a directory cluster, the user writes the EndpointSlices.
func (r *Registry) CreatesEndpointSlices(cluster string) bool {
	_, isDirectory := r.Source(cluster).(*directory.Source)
	return !isDirectory
}

// ConfiguredAddresses returns the addresses to report for the Gateways of a cluster whose Envoys Fleetgate does not
// run. They come from the cluster's configuration.
func (r *Registry) ConfiguredAddresses(cluster string) []string {
	if c := r.Get(cluster); c != nil {
		return c.Addresses
	}
	return nil
}

// IsFollowing reports whether this replica currently receives the changes of a cluster.
func (r *Registry) IsFollowing(cluster string) bool {
	c := r.Get(cluster)
	if c == nil || c.sourceFailure.Load() != nil || c.IsIdle() {
		return false
	}
	s, ok := c.Source.(member.Prover)
	return ok && s.Connected()
}

// Heard implements serving.Config.Heard: it returns the last time at which a cluster's changes are known to have
// reached this replica. For a directory of manifests it returns the current time, because only the connection to an API
// server can fail unnoticed.
func (r *Registry) Heard(ctx context.Context, cluster string) time.Time {
	c := r.Get(cluster)
	if c == nil {
		return time.Time{}
	}
	if s, ok := c.Source.(*kube.Source); ok {
		return s.Heard(ctx)
	}
	return time.Now()
}

// CatchUp implements shard.Config.CatchUp.
func (r *Registry) CatchUp(ctx context.Context, cluster string, urgent <-chan struct{}) error {
	return withSource(ctx, r.Get(cluster), func(ctx context.Context, s member.Prover) error {
		return s.CatchUp(ctx, urgent)
	})
}

// Relist implements shard.Config.Relist.
func (r *Registry) Relist(ctx context.Context, cluster string, place record.Place) error {
	return withSource(ctx, r.Get(cluster), func(ctx context.Context, s member.Marking) error {
		return s.Relist(ctx, place)
	})
}

// Doubts implements shard.Config.Doubts.
func (r *Registry) Doubts(cluster string) map[event.Ref]time.Time {
	if s, ok := r.Source(cluster).(*kube.Source); ok {
		return s.Doubts()
	}
	return nil
}

// withSource calls f with the source of a cluster, and with a context that is also canceled when the cluster is
// removed.
func withSource[S any](ctx context.Context, c *Cluster, f func(context.Context, S) error) error {
	if c == nil {
		return errors.New("this replica does not have that member cluster")
	}
	s, ok := c.Source.(S)
	if !ok {
		return errors.New("its source cannot tell whether it is current")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.lifetime, cancel)()
	return f(ctx, s)
}

// IsPaused implements shard.Config.Paused.
func (r *Registry) IsPaused(cluster string) bool {
	entry, _ := r.Store.Cluster(cluster)
	return entry.Paused
}

// sourceRestartDelay is the delay before a failed source is restarted.
const sourceRestartDelay = 10 * time.Second

// KeepFollowing watches a member cluster until ctx is done. A source that fails affects only its own cluster: the last
// known state of that cluster is still served, and the source is restarted.
func (r *Registry) KeepFollowing(ctx context.Context, c *Cluster) {
	follow := func() error {
		return contain.Call(r.Log, "reading member cluster "+c.Name, func() error { return r.followCluster(ctx, c) })
	}
	restartUntilDone(ctx, sourceRestartDelay, follow, func(err error) {
		c.sourceFailure.Store(new(fmt.Sprintf("its source stopped and is restarted: %v", err)))
		r.Log.Error("watching a member cluster failed, retrying", "cluster", c.Name, "err", err)
	})
}

// restartUntilDone calls run, which should not return before ctx is done. Whenever run returns early, restartUntilDone
// passes its error to the last argument, sleeps for the given duration, and calls run again.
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

// Problems returns the problems of a member cluster's source.
func (c *Cluster) Problems() []member.Problem {
	out := c.Source.Problems()
	for _, why := range []*string{c.sourceFailure.Load(), c.taskFailure.Load()} {
		if why != nil {
			out = append(out, member.Problem{File: "cluster " + c.Name, Message: *why})
		}
	}
	return out
}

// changedRecordKeys returns the record keys of the objects that the events changed.
func changedRecordKeys(cluster string, events []event.Event) (keys []record.Key) {
	for _, e := range events {
		if k, ok := translate.RecordOf(cluster, e); ok {
			keys = append(keys, k)
		}
	}
	return keys
}

// servedObjects returns the objects of a cluster that are currently served.
func (r *Registry) servedObjects(cluster string) (out []event.Ref) {
	for _, k := range r.pipe.ObjectsIn(cluster) {
		kind, namespace, name := translate.ObjectOf(k)
		out = append(out, event.Ref{Kind: kind, Namespace: namespace, Name: name})
	}
	return out
}

// followCluster runs a member cluster's source until ctx is done.
func (r *Registry) followCluster(ctx context.Context, c *Cluster) error {
	cluster := c.Name
	// Wait until the cluster is loaded from the store: serving proxies should get the CPU first after a start, and
	// Expect below needs the cluster's records.
	if r.pipe != nil {
		if err := r.pipe.AwaitCluster(ctx, cluster, 0); err != nil {
			return err
		}
	}
	files, isDirectory := c.Source.(*directory.Source)
	// An edge replica deletes no records, so it need not know which objects have disappeared.
	if s, ok := c.Source.(*kube.Source); ok && r.cfg.EdgeOf == "" {
		s.Expect(r.servedObjects(cluster))
	}
	pruned := !isDirectory // only the objects of a directory have stored identities to prune
	err := runSource(ctx, c.Source, func(events []event.Event, synced bool, marks record.Marks) {
		c.sourceFailure.Store(nil)
		c.readDemand.eventCount.Add(uint64(len(events)))
		if c.eventSink != nil {
			c.eventSink(events, synced)
		} else {
			r.manager.ObserveMarked(cluster, events, synced, marks)
		}
		r.OnEvents()
		if !isDirectory {
			r.TouchStatus(changedRecordKeys(cluster, events)) // another client may have changed the status
			return
		}
		if synced && !pruned && r.proposesIdentities(cluster) && len(c.Source.Problems()) == 0 {
			pruned = identityAssigner{r}.pruneDeletedObjects(ctx, cluster, files.Has)
		}
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// runSource runs a source, and passes its events to sink. If the source reports watermarks (how far it has read the
// cluster), sink receives those too.
func runSource(ctx context.Context, source member.Source, sink func([]event.Event, bool, record.Marks)) error {
	if s, ok := source.(member.Marking); ok {
		return s.RunMarked(ctx, sink)
	}
	return source.Run(ctx, func(events []event.Event, synced bool) { sink(events, synced, nil) })
}
