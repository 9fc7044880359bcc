package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// FollowRegistrations opens, changes and closes member clusters as their registrations in the store change, until ctx
// is done.
func (r *Registry) FollowRegistrations(ctx context.Context) error {
	events, cancel := r.Store.Subscribe()
	defer cancel()
	r.syncRegisteredClusters()
	for {
		select {
		case <-ctx.Done():
			return nil
		case e, ok := <-events:
			if !ok {
				return nil
			}
			if e.ClustersMoved {
				r.syncRegisteredClusters()
			}
		}
	}
}

// syncRegisteredClusters opens, updates and closes this replica's member clusters to match the registrations in the
// store. It closes a cluster as soon as its removal has begun.
func (r *Registry) syncRegisteredClusters() {
	r.registrationMu.Lock()
	defer r.registrationMu.Unlock()
	registered := map[string]store.Cluster{}
	entries := r.Store.Clusters()
	for _, entry := range entries {
		if entry.Registered() && !entry.Removing {
			registered[entry.Name] = entry
		}
	}
	for _, c := range r.List() {
		// This replica may have missed that the cluster was removed and then added again.
		entry, stays := registered[c.Name]
		if old := c.registration.Load(); old != nil && (!stays || old.Created != entry.Created) {
			r.clusterSet.remove(c)
			r.Log.Info("a member cluster has left", "cluster", c.Name)
			if r.manager != nil {
				r.manager.Forget(c.Name)
			}
		}
	}
	for _, entry := range entries {
		r.followUID(entry)
	}
	for _, entry := range registered {
		c := r.Get(entry.Name)
		if c == nil {
			r.openRegisteredCluster(entry)
		} else if old := c.registration.Load(); old != nil && old.Modified != entry.Modified {
			r.applyRegistration(c, entry)
		}
	}
}

func (r *Registry) openRegisteredCluster(entry store.Cluster) {
	c := r.newRegisteredCluster(entry)
	c.registration.Store(&entry)
	if err := r.createClients(c, r.connectionOf(entry)); err != nil {
		r.Log.Error("cannot open a member cluster", "cluster", entry.Name, "err", err)
		return
	}
	r.clusterSet.add(c)
	r.Log.Info("a member cluster has joined", "cluster", entry.Name, "server", entry.Server)
}

// connectionOf returns the connection to a registered cluster. It always uses the current credentials.
func (r *Registry) connectionOf(entry store.Cluster) kubeclient.Cluster {
	return kubeclient.Cluster{UID: types.UID(entry.UID),
		Connect: kubeclient.Registered(func() (kubeclient.Access, error) {
			now, _ := r.Store.Cluster(entry.Name)
			return UnsealAccess(r.Key, now)
		})}
}

// applyRegistration applies a changed registration. New credentials cause no interruption: the next request uses them,
// and running watches continue. If the group's addresses or the scope have changed, the cluster's tasks restart with
// the same source, which remembers the objects that it has already delivered.
func (r *Registry) applyRegistration(c *Cluster, entry store.Cluster) {
	config := r.ConfigOf(entry)
	rescoped := !config.Scope.Equal(c.Scope)
	if rescoped || config.XDS != c.XDS || config.Certificates != c.Certificates ||
		!bytes.Equal(edgeCAOf(entry), c.edgeCA) || !slices.Equal(config.Addresses, c.Addresses) {
		next := r.newRegisteredCluster(entry)
		next.Source, next.Infrastructure, next.registrationChanged = c.Source, c.Infrastructure, c.registrationChanged
		next.readDemand = c.readDemand
		next.registration.Store(&entry)
		r.clusterSet.remove(c)
		if rescoped {
			next.Infrastructure = nil
			if err := r.createClients(next, r.connectionOf(entry)); err != nil {
				r.Log.Error("Fleetgate cannot run Envoys in a member cluster", "cluster", entry.Name, "err", err)
			}
		}
		r.clusterSet.add(next)
	}
	c.registration.Store(&entry)
	loop.Notify(c.registrationChanged)
}

// ConfigOf returns the configuration of a registered cluster.
func (r *Registry) ConfigOf(entry store.Cluster) ClusterConfig {
	c := ClusterConfig{Name: entry.Name, Addresses: entry.Addresses, Scope: entry.Scope}
	if entry.Edge != nil {
		c.XDS, c.Certificates = entry.Edge.XDS, entry.Edge.Certificates
		return c
	}
	c.XDS, c.Certificates = r.cfg.GroupAddresses.At(entry.XDS, entry.Certificates)
	return c
}

// newRegisteredCluster returns a Cluster for a registration. The Cluster has no source yet.
func (r *Registry) newRegisteredCluster(entry store.Cluster) *Cluster {
	c := r.newCluster(r.ConfigOf(entry))
	c.edgeCA = edgeCAOf(entry)
	return c
}

func edgeCAOf(entry store.Cluster) []byte {
	if entry.Edge == nil {
		return nil
	}
	return entry.Edge.Authority
}

// AccessContext returns the additional authenticated data that binds encrypted credentials to their cluster.
func AccessContext(cluster string) []byte { return []byte("access to member cluster " + cluster) }

func (r *Registry) encryptCredentials(cluster string, a kubeclient.Access) ([]byte, error) {
	plain, err := json.Marshal(a)
	if err != nil {
		return nil, fmt.Errorf("encoding the credentials of member cluster %s: %w", cluster, err)
	}
	return r.Key.Seal(plain, AccessContext(cluster))
}

// UnsealAccess decrypts and returns the credentials of a registered cluster.
func UnsealAccess(key *seal.Key, entry store.Cluster) (a kubeclient.Access, err error) {
	plain, err := key.Open(entry.Access, AccessContext(entry.Name))
	if err != nil {
		return a, fmt.Errorf("the credentials of member cluster %s: %w; give this replica the seal key of its group "+
			"(--seal-key-file)", entry.Name, err)
	}
	if err := json.Unmarshal(plain, &a); err != nil {
		return a, fmt.Errorf("decoding the credentials of member cluster %s: %w", entry.Name, err)
	}
	return a, nil
}

// recordClusterUID stores the UID of a configured member cluster. With that UID, replicas notice if a different cluster
// later answers at the same address, even after a restart. It runs on the cluster's writer.
func (r *Registry) recordClusterUID(ctx context.Context, c *Cluster) {
	src, ok := c.Source.(*kube.Source)
	if !ok || c.registration.Load() != nil {
		return
	}
	uid, err := src.UID(ctx)
	if err != nil {
		return
	}
	c.taskFailure.Store(nil)
	next, _ := r.Store.Cluster(c.Name) // The entry exists if the cluster was drained before it was first read.
	if next.UID == string(uid) {
		return
	}
	next.Name, next.UID = c.Name, string(uid)
	err = r.commitRegistration(ctx, next)
	for ctx.Err() == nil && (errors.Is(err, group.ErrNoLeader) || errors.Is(err, group.ErrNotReached)) {
		// This replica stays the writer during an election, so retry. No pause is needed, because each attempt waits
		// for a leader.
		err = r.commitRegistration(ctx, next)
	}
	if err != nil && ctx.Err() == nil {
		c.taskFailure.Store(new(fmt.Sprintf("%v. Give each cluster one name only", err)))
		r.Log.Warn("cannot record the identity of a member cluster", "cluster", c.Name, "err", err)
	}
}
