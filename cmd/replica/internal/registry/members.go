package registry

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/provision"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cluster/xbackend"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/event"
)

// Cluster is a member cluster that this replica reads.
type Cluster struct {
	ClusterConfig
	edgeCA []byte // PEM certificate of the edge replicas' CA; nil without edge replicas
	Source member.Source
	// Infrastructure is nil if Fleetgate runs nothing in the cluster, because it is a directory or read-only.
	Infrastructure *provision.Client
	eventSink      func([]event.Event, bool) // see DeliverTo
	readDemand     *readDemand

	// registration is the cluster's entry in the store. It is nil if the cluster comes from this replica's
	// configuration.
	registration        atomic.Pointer[store.Cluster]
	registrationChanged chan struct{} // signaled after registration has changed

	lifetime     context.Context // canceled when the cluster is removed
	endLifetime  context.CancelFunc
	runningTasks sync.WaitGroup // counts the tasks that run for the cluster

	Provisioner     atomic.Pointer[fleet.Provisioner]   // set while this replica is the cluster's writer
	Rollout         atomic.Pointer[api.Rollout]         // set on the leader; nil if the fleets are up to date
	Backends        atomic.Pointer[xbackend.Controller] // set while this replica is the cluster's writer
	unconnectedPods atomic.Pointer[[]fleet.RunningPod]  // set on the writer by watchUnconnectedPods
	connectionHints atomic.Pointer[connectionHints]     // set on the writer by watchUnconnectedPods
	stuckPods       atomic.Pointer[[]string]            // set on the writer by watchUnconnectedPods

	lastAnsweredProbeAt atomic.Pointer[time.Time] // see Registry.LastAnswer
	probeInFlight       atomic.Bool

	sourceFailure atomic.Pointer[string] // why the source stopped unexpectedly; nil while it runs
	taskFailure   atomic.Pointer[string] // why a task of the cluster's writer failed; nil if none did
}

func (r *Registry) newCluster(c ClusterConfig) *Cluster {
	life, leave := context.WithCancel(context.Background())
	return &Cluster{ClusterConfig: c, registrationChanged: make(chan struct{}, 1), lifetime: life, endLifetime: leave,
		readDemand: &readDemand{}}
}

// clusterSet holds the member clusters that this replica reads, both configured and registered.
type clusterSet struct {
	mu               sync.Mutex
	byName           map[string]*Cluster
	requestedObjects map[string]map[event.Ref]bool // by cluster; see requestObjects
	clusterAdded     chan struct{}                 // closed and replaced when a cluster is added
}

func newClusterSet() *clusterSet {
	return &clusterSet{byName: map[string]*Cluster{}, requestedObjects: map[string]map[event.Ref]bool{},
		clusterAdded: make(chan struct{})}
}

// add adds a member cluster.
func (m *clusterSet) add(c *Cluster) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.byName[c.Name] = c
	if s, ok := c.Source.(member.OnDemandSource); ok && m.requestedObjects[c.Name] != nil {
		s.Want(slices.Collect(maps.Keys(m.requestedObjects[c.Name])))
	}
	close(m.clusterAdded)
	m.clusterAdded = make(chan struct{})
}

// remove removes a member cluster. It returns once all tasks of the cluster have ended.
func (m *clusterSet) remove(c *Cluster) {
	m.mu.Lock()
	delete(m.byName, c.Name)
	delete(m.requestedObjects, c.Name)
	m.mu.Unlock()
	m.stop(c)
}

// stop ends the tasks of a member cluster, and waits for them. No new tasks start afterwards.
func (m *clusterSet) stop(c *Cluster) {
	m.mu.Lock()
	c.endLifetime()
	m.mu.Unlock()
	c.runningTasks.Wait()
}

// Get returns a member cluster, or nil if there is none of this name.
func (m *clusterSet) Get(name string) *Cluster {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.byName[name]
}

// List returns all member clusters, sorted by name.
func (m *clusterSet) List() []*Cluster {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.SortedFunc(maps.Values(m.byName), func(a, b *Cluster) int {
		return strings.Compare(a.Name, b.Name)
	})
}

// requestObjects changes which Secrets and ConfigMaps a cluster's source must deliver. If the cluster is not in the set
// yet, the list is kept until the cluster is added: this replica may be assigned a shard of a cluster before it has
// opened that cluster.
func (m *clusterSet) requestObjects(cluster string, added, dropped []event.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ref := range dropped {
		delete(m.requestedObjects[cluster], ref)
	}
	for _, ref := range added {
		if m.requestedObjects[cluster] == nil {
			m.requestedObjects[cluster] = map[event.Ref]bool{}
		}
		m.requestedObjects[cluster][ref] = true
	}
	if c := m.byName[cluster]; c != nil {
		if s, ok := c.Source.(member.Requester); ok {
			s.Request(added, dropped)
		}
	}
}

// Each calls run in a new goroutine for every member cluster, including clusters that are added later. The context of a
// call ends when its cluster is removed or ctx is done. Each returns after ctx is done and all calls have returned.
func (m *clusterSet) Each(ctx context.Context, run func(context.Context, *Cluster)) {
	var running sync.WaitGroup
	defer running.Wait()
	started := map[*Cluster]bool{}
	for {
		m.mu.Lock()
		changed := m.clusterAdded
		for _, c := range m.byName {
			if started[c] || c.lifetime.Err() != nil {
				continue
			}
			started[c] = true
			c.runningTasks.Add(1)
			running.Go(func() {
				defer c.runningTasks.Done()
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				defer context.AfterFunc(c.lifetime, cancel)()
				contain.Keep(ctx, nil, "serving member cluster "+c.Name, func(ctx context.Context) { run(ctx, c) })
			})
		}
		maps.DeleteFunc(started, func(c *Cluster, _ bool) bool { return m.byName[c.Name] != c })
		m.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// DeliverTo makes the cluster deliver its events to f instead of the shard manager. It must be called before the
// cluster's source is started.
func (c *Cluster) DeliverTo(f func(events []event.Event, synced bool)) { c.eventSink = f }

// ActiveProvisioner returns the cluster's provisioner if this replica provisions the cluster's fleets, and nil
// otherwise. c may be nil.
func (c *Cluster) ActiveProvisioner() *fleet.Provisioner {
	if c == nil {
		return nil
	}
	return c.Provisioner.Load()
}

// Registered reports whether the cluster is registered, as opposed to being in the configuration of this replica.
func (c *Cluster) Registered() bool { return c.registration.Load() != nil }

// RunsFleets reports whether Fleetgate runs the Envoys of the Gateways in a namespace.
func (c *Cluster) RunsFleets(namespace string) bool {
	return c.Infrastructure != nil && c.Scope.RunsFleets(namespace)
}

// TrustedCAs returns the CA certificates that the cluster's Envoy pods trust: the group's CA, and the edge replicas' CA
// if the cluster has edge replicas. While a fleet moves between the group and the edge replicas, its pods may connect
// to either.
func (c *Cluster) TrustedCAs(group []byte) []byte {
	if c.edgeCA == nil {
		return group
	}
	return slices.Concat(bytes.TrimSpace(group), []byte("\n"), c.edgeCA)
}
