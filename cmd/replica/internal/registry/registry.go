// Package registry holds the member clusters of a replica: those of its configuration, and those that users, Secrets
// and files register with the group. It opens and follows their sources and, on the leader, changes registrations.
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

// Parts is what a Registry uses of the rest of a replica.
type Parts struct {
	Store   *store.Store
	Key     *seal.Key   // seals the credentials of clusters
	Proxies *pki.Source // to try an xDS address
	Acks    *converge.Acks
	Log     *slog.Logger

	Installed *installation.Lifecycle                 // nil outside of a Pod
	Home      func() (*installation.Namespace, error) // connects to Config.HomeNamespace
	Hold      func(context.Context) (bool, error)     // precedes adding a finalizer to a GatewayClass; may be nil
	// Reports returns the reports of live replicas, by ID: on the leader those of all.
	Reports func() map[string]shard.Report
	// Observed is called after a cluster has delivered events.
	Observed func()
	// TouchStatus is called with objects whose status another client may have changed.
	TouchStatus func([]record.Key)
}

// Registry holds the member clusters of one replica.
type Registry struct {
	cfg Config
	Parts
	*members

	// nil until Join, and in an edge replica
	group   *group.Group
	manager *shard.Manager
	pipe    *serving.Pipeline

	// Needed returns a function that reports whether this replica must read a cluster now. It is set with Join.
	Needed func() func(cluster string) bool
	// Relay and Writes are set with Join too. Writes reports whether this replica was named to write to a cluster.
	Relay  *relay.Relay
	Writes func(cluster string) bool

	declared    declared   // used only while this replica leads
	registering sync.Mutex // held while registered member clusters are opened, changed and closed
}

// Open returns a Registry with the source of every configured and registered member cluster. None connects yet.
func Open(cfg Config, parts Parts) (*Registry, error) {
	r := &Registry{cfg: cfg, Parts: parts, members: newMembers()}
	if err := r.openSources(); err != nil {
		return nil, err
	}
	r.openRegistered()
	return r, nil
}

// Join gives the registry what only a member of the group has, before anything of it runs. Events of the clusters go
// to the manager.
func (r *Registry) Join(g *group.Group, manager *shard.Manager, pipe *serving.Pipeline) {
	r.group, r.manager, r.pipe = g, manager, pipe
	g.Handle(fileCall, r.handleFileCall)
}

// Lead runs the leader's tasks for member clusters until ctx is done.
func (r *Registry) Lead(ctx context.Context) {
	var wg sync.WaitGroup
	run := func(what string, task func(context.Context)) { wg.Go(func() { contain.Keep(ctx, r.Log, what, task) }) }
	run("renewing the tokens of clusters", func(ctx context.Context) { r.Each(ctx, r.renewCredentials) })
	run("finishing the removal of clusters", r.finishRemovals)
	run("following the declarations of clusters", r.followDeclarations)
	wg.Wait()
}

// Write runs the tasks for the member clusters to which this replica writes, until ctx is done. while is
// writers.Local.While.
func (r *Registry) Write(ctx context.Context, while func(context.Context, string, func(context.Context))) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { contain.Keep(ctx, r.Log, "watching unconnected clusters", r.watchUnconnected) })
	r.Each(ctx, func(ctx context.Context, c *Cluster) {
		while(ctx, c.Name, func(ctx context.Context) { r.recordIdentity(ctx, c) })
	})
}

// Source returns a cluster's source, or nil if this replica has no such member cluster.
func (r *Registry) Source(cluster string) member.Source {
	if c := r.Get(cluster); c != nil {
		return c.Source
	}
	return nil
}
