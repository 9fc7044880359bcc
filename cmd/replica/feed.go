package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/translate/record"
)

// edgeAccount is the service account of edge replicas, in the namespace registration.Namespace of their cluster. Anyone
// who can create pods there can read the cluster's Secrets anyway.
const edgeAccount = "fleetgate-edge"

// edgeFeed returns the handler that sends edge replicas their copy of the store. Their proxies report through this
// replica, so the leader treats them like all others: they count for statuses, and records that they reject are pinned.
func (r *replica) edgeFeed(pods *enroll.Server) *edge.Feed {
	return &edge.Feed{Store: r.db, Log: r.log, Report: r.statuses.Acks.Local, Offer: r.offerEdge, Keys: r.keys.Notice,
		Admit: r.admitEdge, Refuse: r.referEdges,
		Open: func(c store.Change) (store.Change, error) { return recode(c, r.keys.Key.Open) },
		Authenticate: func(w http.ResponseWriter, req *http.Request, cluster string) (string, bool) {
			pod, ok := pods.Pod(w, req, cluster, checkEdge)
			return pod.Name, ok
		},
		Traffic: func(cluster string) ([]byte, error) {
			return r.issuer.Authority().Delegate(record.TrustDomain(cluster))
		},
		Committed: func(ctx context.Context) (uint64, error) {
			if !r.joined() {
				return 0, group.ErrNoLeader
			}
			ctx, cancel := context.WithTimeout(ctx, edgeTimeout)
			defer cancel()
			return r.group.AskCommitIndex(ctx)
		},
	}
}

// edgeTimeout bounds how long a replica waits for the leader on behalf of an edge replica.
const edgeTimeout = 10 * time.Second

func checkEdge(p enroll.Pod) error {
	if p.Namespace != registration.Namespace || p.ServiceAccount != edgeAccount {
		return fmt.Errorf("%w: service account %s/%s is not that of edge replicas, %s/%s", enroll.ErrDenied, p.Namespace,
			p.ServiceAccount, registration.Namespace, edgeAccount)
	}
	return nil
}

// edgeManifests returns the manifests of a registered cluster's edge replicas, or moves its proxies back to the group.
func (r *replica) edgeManifests(ctx context.Context, q api.EdgeRequest) (answer api.ClusterAnswer, err error) {
	if q.Remove {
		return answer, r.registry.Change(ctx, q.Cluster, func(c *store.Cluster) {
			if registry.UsesEdgeReplicas(*c) {
				c.Edge = nil
			}
		})
	}
	entry, _ := r.db.Cluster(q.Cluster)
	if !entry.Registered() {
		return answer, fmt.Errorf("there is no registered member cluster %q: register it with fleetgate cluster add",
			q.Cluster)
	}
	authority, err := os.ReadFile(r.cfg.ProxyCA)
	if err != nil {
		return answer, fmt.Errorf("reading the CA certificate of this replica: %w", err)
	}
	_, certificates := r.cfg.reach().At(entry.XDS, entry.Certificates)
	if entry.Voter { // it has all configuration, even while other clusters are unreachable
		certificates = r.cfg.FleetCertificates
	}
	w, err := registry.MergeWorkload(entry.EdgeWorkload, q.Workload)
	if err != nil {
		return answer, err
	}
	manifests, err := registration.Edge{Cluster: q.Cluster, Audience: fleet.Audience(q.Cluster), Image: r.cfg.FleetImage,
		Group: certificates, Authority: authority, HasViewRole: entry.Voter || entry.Home}.Manifests()
	if err == nil {
		manifests, err = registry.WorkloadOf(w).Adapt(manifests)
	}
	if err == nil {
		err = r.registry.KeepWorkload(ctx, entry, w, func(c *store.Cluster) *[]byte { return &c.EdgeWorkload })
	}
	return api.ClusterAnswer{Manifests: manifests, Workload: &w}, err
}

// edgeCall is the name of the call by which the leader learns of edge replicas.
const edgeCall = "edge"

type edgeRequest struct {
	Cluster string
	Edge    store.Edge
}

// offerEdge has the leader move the proxies of a cluster to its edge replicas.
func (r *replica) offerEdge(ctx context.Context, cluster string, o edge.Offer) error {
	if !r.joined() {
		return group.ErrNoLeader
	}
	body, err := json.Marshal(edgeRequest{cluster, store.Edge(o)})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, edgeTimeout)
	defer cancel()
	_, err = r.group.CallLeader(ctx, edgeCall, body)
	return err
}

// handleEdge records the edge replicas of a member cluster on the leader. From then on the fleets of the cluster use
// them.
func (r *replica) handleEdge(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q edgeRequest
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, fmt.Errorf("decoding the offer of an edge replica: %w", err)
	}
	if err := registry.CheckOffer(q.Edge); err != nil {
		return nil, err
	}
	if entry, _ := r.db.Cluster(q.Cluster); reflect.DeepEqual(entry.Edge, &q.Edge) {
		return nil, nil
	}
	r.log.Info("the Envoys of a member cluster move to its edge replicas", "cluster", q.Cluster, "xds", q.Edge.XDS)
	return nil, r.registry.Change(ctx, q.Cluster, func(c *store.Cluster) { c.Edge = &q.Edge })
}
