package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/xds"
)

// The group survives the loss of a cluster if its replicas run in three clusters: each replica has a vote, and two of
// them can elect a leader. A voter (--voter-in) is such a replica in a cluster other than the one where Fleetgate was
// installed. It is like every other replica of the group, except that
//   - it connects to all member clusters, including its own, with the credentials in their registrations;
//   - it gets the group's keys from another replica, which authenticates it by asking the voter's cluster, as for edge
//     replicas. Therefore its manifests contain no secret, and can be kept in a repository;
//   - it never bootstraps a group.
//
// Replicas in different clusters reach each other through load balancers, one for each replica (see Address). This
// requires neither connected pod networks nor DNS names that resolve in several clusters. `fleetgate cluster voter`
// prints the manifests for a cluster. If voters were installed with values of the Helm chart instead, users would have
// to look up the addresses of the other replicas, and copy their keys.

// Voter holds the settings of a voter.
type Voter struct {
	Cluster             string // Cluster is empty if this replica is not a voter.
	Peers               []string
	GroupCA, GroupToken string // GroupCA and GroupToken are file paths.
	Reach               registry.GroupAddresses
}

// IsOnlyReplica returns a function that reports whether this replica is the voter of a proxy's cluster, and is also the
// only replica whose address the proxy knows.
func (v Voter) IsOnlyReplica(db *store.Store) func(xds.Identity) bool {
	return func(proxy xds.Identity) bool {
		if v.Cluster == "" || proxy.Cluster != v.Cluster {
			return false
		}
		entry, _ := db.Cluster(proxy.Cluster)
		return entry.Edge != nil && entry.Edge.XDS == v.Reach.XDS
	}
}

// voterKeysURLPath is the URL path at which the certificate port serves the group's keys to voters.
const voterKeysURLPath = "/v1/voter-keys"

// RequestKeys requests the keys of the group from its replicas.
func (v Voter) RequestKeys(ctx context.Context) (keys map[string][]byte, err error) {
	var errs []error
	for _, peer := range v.Peers {
		client := &enroll.Client{Address: v.Reach.CertificatesBeside(peer), ServerName: pki.ServerName,
			Cluster: v.Cluster, Authority: v.GroupCA, Token: v.GroupToken}
		answer, err := client.Post(ctx, voterKeysURLPath+"?cluster="+url.QueryEscape(v.Cluster), nil, nil)
		if err == nil {
			err = json.Unmarshal(answer, &keys)
		}
		if err == nil {
			return keys, nil
		}
		errs = append(errs, fmt.Errorf("requesting the keys of the group from %s: %w", client.Address, err))
	}
	return nil, errors.Join(errs...)
}

// ServeOwnCluster waits until this voter has the complete configuration of the cluster in which it runs, and then
// directs that cluster's Envoys to the voter. It does nothing while the cluster has edge replicas.
func (v Voter) ServeOwnCluster(ctx context.Context, s *session.Session) error {
	events, cancel := s.Store.Subscribe()
	defer cancel()
	select {
	case <-ctx.Done():
		return nil
	case <-s.Pipeline.Completed(v.Cluster):
	}
	retry := time.NewTicker(time.Second)
	defer retry.Stop()
	for check := true; ; {
		if check && s.Group.Ready() == nil {
			check = v.advertiseAddresses(ctx, s) != nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-retry.C:
		case e, ok := <-events:
			if !ok {
				return nil
			}
			check = check || e.ClustersMoved || e.Reset
		}
	}
}

func (v Voter) advertiseAddresses(ctx context.Context, s *session.Session) error {
	entry, _ := s.Store.Cluster(v.Cluster)
	if !entry.Voter || registry.UsesEdgeReplicas(entry) {
		return nil
	}
	here := store.Edge{XDS: v.Reach.XDS, Certificates: v.Reach.Certificates}
	if reflect.DeepEqual(entry.Edge, &here) {
		return nil
	}
	err := s.Registry.Change(ctx, v.Cluster, func(c *store.Cluster) { c.Edge = &here })
	if err != nil && ctx.Err() == nil {
		s.Log.Debug("the Envoys of this cluster do not use its voter yet", "err", err)
	}
	return err
}
