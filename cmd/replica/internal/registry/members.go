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
	authority      []byte // PEM certificate of the CA of the cluster's edge replicas, nil = it has none
	Source         member.Source
	Infrastructure *provision.Client         // nil = Fleetgate runs nothing there: it is a directory, or only read
	deliver        func([]event.Event, bool) // see DeliverTo
	demand         *demand

	// the cluster's registration, nil = the cluster is in the configuration of this replica
	registration atomic.Pointer[store.Cluster]
	renewed      chan struct{} // receives after registration has changed

	life    context.Context // ends when the cluster leaves
	leave   context.CancelFunc
	running sync.WaitGroup // tasks that run for the cluster

	Provisioner atomic.Pointer[fleet.Provisioner]   // while this replica is its writer
	Rollout     atomic.Pointer[api.Rollout]         // while this replica leads; nil = its fleets are up to date
	Backends    atomic.Pointer[xbackend.Controller] // while this replica is its writer
	unconnected atomic.Pointer[[]fleet.RunningPod]  // the same; see watchUnconnected
	stuck       atomic.Pointer[[]string]            // the same

	answered atomic.Pointer[time.Time] // see Registry.Answered
	asking   atomic.Bool

	failure atomic.Pointer[string] // why the source ended although it should run, nil = it runs
	warning atomic.Pointer[string] // what its writer could not do for the cluster, nil = nothing
}

func (r *Registry) newMember(c ClusterConfig) *Cluster {
	life, leave := context.WithCancel(context.Background())
	return &Cluster{ClusterConfig: c, renewed: make(chan struct{}, 1), life: life, leave: leave, demand: &demand{}}
}

// members holds the member clusters that this replica reads: those of its configuration, and those that are registered.
type members struct {
	mu      sync.Mutex
	all     map[string]*Cluster
	wanted  map[string]map[event.Ref]bool // by cluster: see want
	changed chan struct{}                 // closed and replaced when a cluster joins
}

func newMembers() *members {
	return &members{all: map[string]*Cluster{}, wanted: map[string]map[event.Ref]bool{},
		changed: make(chan struct{})}
}

// add adds a member cluster.
func (m *members) add(c *Cluster) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all[c.Name] = c
	if s, ok := c.Source.(member.OnDemandSource); ok && m.wanted[c.Name] != nil {
		s.Want(slices.Collect(maps.Keys(m.wanted[c.Name])))
	}
	close(m.changed)
	m.changed = make(chan struct{})
}

// remove removes a member cluster. It returns once all tasks of the cluster have ended.
func (m *members) remove(c *Cluster) {
	m.mu.Lock()
	delete(m.all, c.Name)
	delete(m.wanted, c.Name)
	m.mu.Unlock()
	c.leave()
	c.running.Wait()
}

// Get returns a member cluster, or nil if there is none of this name.
func (m *members) Get(name string) *Cluster {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.all[name]
}

// List returns all member clusters, sorted by name.
func (m *members) List() []*Cluster {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.SortedFunc(maps.Values(m.all), func(a, b *Cluster) int {
		return strings.Compare(a.Name, b.Name)
	})
}

// want changes which Secrets and ConfigMaps of a cluster are requested. The cluster may join later: its shards are in
// the store before this replica has opened it.
func (m *members) want(cluster string, added, dropped []event.Ref) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, ref := range dropped {
		delete(m.wanted[cluster], ref)
	}
	for _, ref := range added {
		if m.wanted[cluster] == nil {
			m.wanted[cluster] = map[event.Ref]bool{}
		}
		m.wanted[cluster][ref] = true
	}
	if c := m.all[cluster]; c != nil {
		if s, ok := c.Source.(member.Requester); ok {
			s.Request(added, dropped)
		}
	}
}

// Each runs a function for every member cluster, including those that join later, until the cluster leaves or ctx is
// done. It returns after all these functions have.
func (m *members) Each(ctx context.Context, run func(context.Context, *Cluster)) {
	var running sync.WaitGroup
	defer running.Wait()
	started := map[*Cluster]bool{}
	for {
		m.mu.Lock()
		changed := m.changed
		for _, c := range m.all {
			if started[c] {
				continue
			}
			started[c] = true
			c.running.Add(1)
			running.Go(func() {
				defer c.running.Done()
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				defer context.AfterFunc(c.life, cancel)()
				contain.Keep(ctx, nil, "serving member cluster "+c.Name, func(ctx context.Context) { run(ctx, c) })
			})
		}
		maps.DeleteFunc(started, func(c *Cluster, _ bool) bool { return m.all[c.Name] != c })
		m.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// DeliverTo passes the events of the cluster to a function, in place of the shard manager. It must be called before
// the cluster is followed.
func (c *Cluster) DeliverTo(f func(events []event.Event, synced bool)) { c.deliver = f }

// Provisioning returns the cluster's provisioner, or nil unless this replica runs its fleets. c may be nil.
func (c *Cluster) Provisioning() *fleet.Provisioner {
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

// Trusted returns the CA certificates that the pods of fleets trust: the group's and, if the cluster has edge replicas,
// theirs too. While a fleet moves from one to the other, its pods may connect to either.
func (c *Cluster) Trusted(group []byte) []byte {
	if c.authority == nil {
		return group
	}
	return slices.Concat(bytes.TrimSpace(group), []byte("\n"), c.authority)
}
