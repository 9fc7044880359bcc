// Package registry manages the member clusters of a replica. A cluster comes from the replica's configuration, or is
// registered with the group by a user, a Secret or a file. The registry opens and watches each cluster's source. On the
// leader, it also changes registrations.
package registry

import (
	"context"
	"log/slog"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Parts holds the dependencies that a Registry gets from the rest of the replica.
type Parts struct {
	Store      *store.Store
	Key        *seal.Key   // encrypts the credentials of clusters
	ProxyCerts *pki.Source // used to test an xDS address
	Acks       *converge.Acks
	Log        *slog.Logger

	Lifecycle *installation.Lifecycle                 // nil outside of a Pod
	OpenHome  func() (*installation.Namespace, error) // connects to Config.HomeNamespace
	// MayAddFinalizer is called before a finalizer is added to a GatewayClass. It may be nil.
	MayAddFinalizer func(context.Context) (bool, error)
	// Reports returns the reports of live replicas, by replica ID. Only the leader has the reports of all replicas.
	Reports func() map[string]shard.Report
	// OnEvents is called after a cluster has delivered events.
	OnEvents func()
	// TouchStatus schedules a check of the given objects' statuses, which another client may have changed.
	TouchStatus func([]record.Key)
}

// Registry holds the member clusters of one replica.
type Registry struct {
	cfg Config
	Parts
	*clusterSet

	// These fields are nil until Join is called, and always nil in an edge replica.
	group   *group.Group
	manager *shard.Manager
	pipe    *serving.Pipeline

	// Needed returns a function that reports whether this replica must read a cluster now. The caller of Join sets it.
	Needed func() func(cluster string) bool
	// The caller of Join also sets Relay and Writes. Relay forwards calls to the replica that reads a cluster. Writes
	// reports whether this replica is a cluster's writer: the one replica that writes statuses and other objects to
	// that cluster.
	Relay  *relay.Relay
	Writes func(cluster string) bool

	declarations   declarationResults // used only while this replica leads
	registrationMu sync.Mutex         // held while registered member clusters are opened, changed and closed
}

// Open returns a Registry with a source for every configured and registered member cluster. It does not connect to any
// cluster.
func Open(cfg Config, parts Parts) (*Registry, error) {
	r := &Registry{cfg: cfg, Parts: parts, clusterSet: newClusterSet()}
	if err := r.openConfiguredClusters(); err != nil {
		return nil, err
	}
	r.syncRegisteredClusters()
	return r, nil
}

// Join sets the dependencies that exist only in a member of the group. It must be called before the registry's tasks
// start. The clusters deliver their events to manager.
func (r *Registry) Join(g *group.Group, manager *shard.Manager, pipe *serving.Pipeline) {
	r.group, r.manager, r.pipe = g, manager, pipe
	g.Handle(hasClusterFileCallName, r.handleHasClusterFile)
}

// RunLeaderTasks runs the leader's tasks for member clusters until ctx is done.
func (r *Registry) RunLeaderTasks(ctx context.Context) {
	var wg sync.WaitGroup
	run := func(what string, task func(context.Context)) { wg.Go(func() { contain.Keep(ctx, r.Log, what, task) }) }
	run("renewing the tokens of clusters", func(ctx context.Context) { r.Each(ctx, r.renewCredentials) })
	run("watching edge replicas", func(ctx context.Context) { r.Each(ctx, r.fallBackFromEdge) })
	run("finishing the removal of clusters", r.finishClusterRemovals)
	run("following the declarations of clusters", r.followDeclarations)
	wg.Wait()
}

// Write runs the registry's writer tasks until ctx is done. A cluster's writer is the one replica that writes to that
// cluster. The tasks record the UID and the pod ranges of each such cluster, and look for its unconnected Envoy pods.
// The last argument is writers.Local.While, which runs a task as long as this replica is a cluster's writer.
func (r *Registry) Write(ctx context.Context, runWhileWriter func(context.Context, string, func(context.Context))) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { contain.Keep(ctx, r.Log, "watching unconnected clusters", r.watchUnconnectedPods) })
	r.Each(ctx, func(ctx context.Context, c *Cluster) {
		runWhileWriter(ctx, c.Name, func(ctx context.Context) {
			r.recordClusterUID(ctx, c)
			r.recordPodRanges(ctx, c)
		})
	})
}

// Source returns a cluster's source, or nil if this replica has no such member cluster.
func (r *Registry) Source(cluster string) member.Source {
	if c := r.Get(cluster); c != nil {
		return c.Source
	}
	return nil
}
