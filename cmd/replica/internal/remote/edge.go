// Package remote implements the replicas that run outside of the home cluster, and the group's support for them. An
// Edge serves one cluster from a copy of the store, and a Voter is a full member of the group. On the group's replicas,
// a Feeder sends data and keys to edge replicas and voters, and a Registrar records them and renders their manifests.
package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/xds"
)

// Edge holds the components that an edge replica (--edge-of) runs instead of joining the group. An edge replica serves
// the proxies of one member cluster with the same code as any other replica, from a store that package cluster/edge
// fills. It compiles only its cluster's endpoints, which it reads from the cluster itself.
type Edge struct {
	Pod, Cluster, DataDir string
	// Group is the address at which the replicas of the group issue certificates. GroupCA and GroupToken are the paths
	// of the files with the group's CA certificate and with the token that this replica presents to the group.
	Group, GroupCA, GroupToken string
	PeerCA, ProxyCA            string // These files hold the CA certificates of the edge replicas.
	ProxyCAKey                 string // This file holds the key of ProxyCA.
	XDS, Certificates          string // These are the addresses at which proxies reach the edge replicas.
	XDSListen                  string
	InPod                      bool
	Home                       func() (*installation.Namespace, error) // Home may only be called if InPod is true.
	Log                        *slog.Logger

	// Open sets these fields.
	store    *store.Store
	follower *edge.Follower
	keys     *keys.Edge

	// Attach sets these fields.
	pipe     *serving.Pipeline
	registry *registry.Registry
}

// voterCertificates is the address at which a cluster's voter feeds edge replicas. Edge replicas may predate the voter,
// and then are configured only with the group's address in the home cluster.
const voterCertificates = "fleetgate-xds." + registration.Namespace + ".svc:18001"

// Open opens the store, and returns all records. It leaves out records that are damaged or encrypted with a lost key,
// because the group sends those records again.
func (e *Edge) Open(ring *keys.Keyring, acks *converge.Acks) (*store.Store, []*store.Record, error) {
	records, err := e.openOrSalvageStore()
	if err != nil {
		return nil, nil, err
	}
	e.keys = &keys.Edge{GroupCA: e.GroupCA, Home: e.Home, Connected: func() bool { return e.follower.Connected() },
		Credentials: func() []xds.Credentials { return e.pipe.Server().Credentials() }}
	e.follower = &edge.Follower{Store: e.store, Cluster: e.Cluster, Address: e.Group, Token: e.GroupToken,
		TLS:     func() (*tls.Config, error) { return enroll.Trust(e.GroupCA, pki.ServerName) },
		Seal:    func(c store.Change) (store.Change, error) { return convertSecretChange(c, ring.Key.Seal) },
		Reports: acks.TakeLocalReports, Reported: acks.LocalReportsChanged(),
		Traffic: func(authority []byte) error { return e.pipe.StoreAuthority(authority) },
		Keys:    e.keys.StoreKeyNotice, KeyReport: e.keys.Report, Offer: e.newOffer, Log: e.Log,
		Stamp: filepath.Join(e.DataDir, "copied"), HasEndpoints: func() bool { return e.registry.IsFollowing(e.Cluster) }}
	e.follower.HomeAddresses, e.follower.Prove = e.storeHomeAddresses, e.prove
	if e.InPod {
		e.follower.Voter = voterCertificates
	}
	records, err = e.dropUndecryptable(records, ring.Checker(e.store))
	return e.store, records, err
}

// openOrSalvageStore opens the store. If the store is damaged, openOrSalvageStore replaces it with the part that can
// still be read.
func (e *Edge) openOrSalvageStore() (records []*store.Record, err error) {
	dir := filepath.Join(e.DataDir, "store")
	open := func() error {
		records = nil
		e.store, err = store.Open(dir, store.Options{Logger: e.Log,
			Visit: func(rec *store.Record) { records = append(records, rec) }})
		return err
	}
	if errors.Is(open(), store.ErrCorrupt) {
		e.Log.Error("the store is damaged: serving its readable part until the group sends the rest", "err", err)
		readable := dir + ".readable"
		if err := errors.Join(store.Salvage(dir, readable), os.RemoveAll(dir),
			atomicfile.Rename(readable, dir)); err != nil {
			return nil, err
		}
		err = open()
	}
	return records, err
}

// Attach sets the components that are built from the store. Before Attach, only Monitor may be called.
func (e *Edge) Attach(pipe *serving.Pipeline, clusters *registry.Registry) {
	e.pipe, e.registry = pipe, clusters
}

// Monitor returns a new health monitor for this replica. The monitor polls the other edge replicas at the address from
// which proxies request their certificates.
func (e *Edge) Monitor() *standing.Monitor {
	siblings := edge.Siblings{Address: e.Certificates,
		TLS: func() (*tls.Config, error) { return enroll.Trust(e.ProxyCA, pki.ServerName) }}
	m := &standing.Monitor{Log: e.Log, Source: standing.Edge{Follower: e.follower, Siblings: siblings}}
	e.follower.Age = m.Age
	return m
}

// Route registers the HTTP handler through which other edge replicas ask how current this replica's copy of the store
// is.
func (e *Edge) Route(pages *http.ServeMux) {
	pages.HandleFunc("GET "+edge.CopyPath, e.follower.ServeCopy)
}

// dropUndecryptable finds the secrets that this replica's key cannot decrypt. It deletes them from the store, and
// returns the remaining records.
func (e *Edge) dropUndecryptable(records []*store.Record, check func(*store.Record) error) ([]*store.Record, error) {
	var gone []store.Change
	records = slices.DeleteFunc(records, func(rec *store.Record) bool {
		err := check(rec)
		if err != nil {
			gone = append(gone, store.Change{Key: rec.Key})
		}
		return err != nil
	})
	if len(gone) == 0 {
		return records, nil
	}
	e.Log.Warn("the seal key has changed: listeners lack their certificates until the group sends them", "secrets",
		len(gone))
	return records, e.store.ApplyCopy(store.Copy{Group: e.store.ClusterID(), Index: e.store.Applied(), Cluster: e.Cluster,
		Changes: gone, Drains: e.store.Drains()})
}

// Start starts the tasks that an edge replica runs instead of joining a group.
func (e *Edge) Start(run loop.Starter) error {
	c := e.registry.List()[0]
	source, ok := c.Source.(*kube.Source)
	if !ok {
		return fmt.Errorf("member cluster %s has no API server", c.Name)
	}
	source.Only(serving.EndpointKinds...)
	endpoints := serving.NewEdgeEndpoints(c.Name, e.pipe)
	endpoints.IsConnected, endpoints.LastContact = source.Connected, source.Heard
	c.DeliverTo(endpoints.Observe)
	e.follower.AskAgents = e.pipe.Server().AskAgents
	run("following the group", e.follower.Run)
	run("checking the store", e.watchForStoreDamage)
	run("aligning the indexes of fleets", e.pipe.AlignEdge)
	run("watching the endpoints of the cluster", func(ctx context.Context) error {
		e.registry.KeepFollowing(ctx, c)
		return nil
	})
	run("comparing endpoints with the group's endpoints", endpoints.Run)
	if e.InPod {
		run("following the authorities of the group", e.keys.Follow)
		run("publishing the authority of the admin port", e.publishAdminCA)
	}
	e.Log.Info("edge replica is up", "cluster", c.Name, "xds", e.XDSListen, "group", e.Group)
	return nil
}

// newOffer returns the message with which this edge replica offers to serve its cluster's proxies: the addresses and
// the CA certificate that those proxies need to reach the edge replicas.
func (e *Edge) newOffer() (edge.Offer, error) {
	authority, err := os.ReadFile(e.ProxyCA)
	return edge.Offer{XDS: e.XDS, Certificates: e.Certificates, Authority: authority}, err
}

// watchForStoreDamage returns an error once the store is damaged and the Raft group is reachable. The error stops this
// edge replica, and the next start fetches the lost data from the group. Until the group is reachable, the replica
// keeps serving from memory, which is intact.
func (e *Edge) watchForStoreDamage(ctx context.Context) error {
	damage := e.store.Watch(ctx)
	if damage == nil {
		return nil
	}
	e.Log.Error("the store is damaged: this edge replica restarts once it can reach the group", "err", damage)
	return errors.Join(damage, e.follower.AwaitGroup(ctx))
}
