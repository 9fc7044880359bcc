package remote

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
)

// A Registrar records the edge replicas and voters of member clusters, and renders their manifests. Only the leader's
// Registrar receives requests.
type Registrar struct {
	Image         string
	ProxyCA       string // ProxyCA is the file with the CA certificate of the group's xDS servers.
	Reach         registry.GroupAddresses
	InstalledIn   string            // InstalledIn is the namespace of the installation in the home cluster.
	VoterSettings map[string]string // VoterSettings holds the environment variables that a voter inherits.

	Store    *store.Store
	Registry *registry.Registry
	Members  func() []group.Member
	Peers    call.Caller
	Log      *slog.Logger
	// Published returns the addresses that a cluster has in DNS.
	Published        func(cluster string) (addresses []string, known bool)
	DNSFollowsLeader bool
}

// recordEdgeCall tells the leader about the edge replicas of a cluster.
const recordEdgeCall call.Call[recordEdgeRequest, call.Empty] = "edge"

type recordEdgeRequest struct {
	Cluster string
	Edge    store.Edge
}

func (q recordEdgeRequest) isRecordedIn(db *store.Store) bool {
	entry, _ := db.Cluster(q.Cluster)
	return reflect.DeepEqual(entry.Edge, &q.Edge)
}

// Handle registers the calls that replicas make on behalf of edge replicas.
func (r *Registrar) Handle(m call.Mux) {
	recordEdgeCall.Handle(m, r.recordEdge)
	homeAddressesCall.Handle(m, r.homeAddresses)
	voterSettingsCall.Handle(m, func(context.Context, call.Empty) (map[string]string, error) {
		return r.VoterSettings, nil
	})
}

// recordEdge records the edge replicas of a member cluster. From then on the fleets of the cluster use them.
func (r *Registrar) recordEdge(ctx context.Context, q recordEdgeRequest) (none call.Empty, err error) {
	if err := registry.ValidateEdge(q.Edge); err != nil {
		return none, err
	}
	if q.isRecordedIn(r.Store) {
		return none, nil
	}
	r.Log.Info("the Envoys of a member cluster move to its edge replicas", "cluster", q.Cluster, "xds", q.Edge.XDS)
	return none, r.Registry.Change(ctx, q.Cluster, func(c *store.Cluster) { c.Edge = &q.Edge })
}

// EdgeManifests returns the manifests of a registered cluster's edge replicas. If q.Remove is set, it moves the
// cluster's proxies back to the group instead.
func (r *Registrar) EdgeManifests(ctx context.Context, q api.EdgeRequest) (answer api.ClusterAnswer, err error) {
	if q.Remove {
		return answer, r.Registry.Change(ctx, q.Cluster, func(c *store.Cluster) {
			if registry.UsesEdgeReplicas(*c) {
				c.Edge = nil
			}
		})
	}
	entry, _ := r.Store.Cluster(q.Cluster)
	if !entry.Registered() {
		return answer, fmt.Errorf("there is no registered member cluster %q: register it with fleetgate cluster add",
			q.Cluster)
	}
	authority, err := os.ReadFile(r.ProxyCA)
	if err != nil {
		return answer, fmt.Errorf("reading the CA certificate of this replica: %w", err)
	}
	_, certificates := r.Reach.At(entry.XDS, entry.Certificates)
	// Let the edge replicas copy from the cluster's own voter, which has all configuration even while other clusters
	// are unreachable.
	if entry.Voter {
		certificates = r.Reach.Certificates
	}
	w, err := registry.MergeWorkload(entry.EdgeWorkload, q.Workload)
	if err != nil {
		return answer, err
	}
	// A script may name a StorageClass after `cluster add` has installed edge replicas with the default class, and
	// Kubernetes would reject the changed manifests. A class that was named explicitly may be a mistake, so the flag
	// can still replace it.
	if present, _ := registry.MergeWorkload(entry.EdgeWorkload, nil); r.Registry.ConnectedEdges(q.Cluster) > 0 &&
		registry.WorkloadOf(present).StorageClass == "" && registry.WorkloadOf(w).StorageClass != "" {
		w.StorageClass = present.StorageClass
		answer.Notes = []string{"the running edge replicas keep their StorageClass. To change it, delete the " +
			"StatefulSet fleetgate-edge and its volumes first"}
	}
	answer.Workload = &w
	answer.Manifests, err = registration.Edge{Cluster: q.Cluster, Audience: fleet.Audience(q.Cluster), Image: r.Image,
		Group: certificates, Authority: authority, HasViewRole: entry.Voter || entry.Home}.Manifests()
	if err == nil {
		answer.Manifests, err = registry.WorkloadOf(w).Adapt(answer.Manifests)
	}
	if err == nil {
		err = r.Registry.StoreWorkload(ctx, entry, w, func(c *store.Cluster) *[]byte { return &c.EdgeWorkload })
	}
	return answer, err
}

// VoterManifests returns the manifests of a member cluster's voter. For the cluster in which Fleetgate was installed,
// the manifests only give one of the existing replicas an external address.
func (r *Registrar) VoterManifests(ctx context.Context, q api.VoterRequest) (answer api.ClusterAnswer, err error) {
	if q.Remove {
		return answer, r.Registry.Change(ctx, q.Cluster, func(c *store.Cluster) {
			c.Voter = false
			if !registry.UsesEdgeReplicas(*c) {
				c.Edge = nil
			}
		})
	}
	entry, _ := r.Store.Cluster(q.Cluster)
	switch {
	case !entry.Registered():
		return answer, fmt.Errorf("there is no registered member cluster %q: register it with fleetgate cluster add",
			q.Cluster)
	case entry.Scope.ReadOnly:
		return answer, fmt.Errorf("member cluster %s is read-only, so replicas cannot authenticate its voter: run "+
			"fleetgate cluster add again without --read-only", q.Cluster)
	}
	w, err := registry.MergeWorkload(entry.VoterWorkload, q.Workload)
	if err != nil {
		return answer, err
	}
	if q.Address != "" {
		w.Address = &q.Address
	}
	pod := r.Registry.ReplicaPodIn(q.Cluster)
	if answer, err = r.renderVoter(ctx, q.Cluster, pod, w); err != nil || answer.Manifests == "" {
		return answer, err
	}
	answer.Workload = &w
	if answer.Manifests, err = registry.WorkloadOf(w).Adapt(answer.Manifests); err == nil {
		err = r.Registry.StoreWorkload(ctx, entry, w, func(c *store.Cluster) *[]byte { return &c.VoterWorkload })
	}
	if err != nil || entry.Voter || pod != "" {
		return answer, err
	}
	return answer, r.Registry.Change(ctx, q.Cluster, func(c *store.Cluster) { c.Voter = true })
}

// renderVoter returns the manifests of a voter, or a note that explains why they cannot be rendered yet. If Fleetgate
// is installed in the cluster, home is the pod name of one of the replicas there. Otherwise it is empty.
func (r *Registrar) renderVoter(ctx context.Context, cluster, home string, w api.Workload) (answer api.ClusterAnswer,
	err error) {
	address := ""
	if w.Address != nil {
		address = *w.Address
	}
	if home != "" {
		if registry.WorkloadOf(w).ChangesPods() {
			return answer, fmt.Errorf("the pods in %s belong to its installation, so only their Service is printed: set "+
				"everything but --address and --service-annotation in the chart's values or the kustomization", cluster)
		}
		answer.Manifests, err = registration.HomeVoter(home, address)
		answer.Manifests = registration.Relocate(answer.Manifests, r.InstalledIn)
		return answer, err
	}
	peers, why := r.externalPeerAddresses(registration.VoterPod(cluster))
	if why != "" {
		return api.ClusterAnswer{Notes: []string{why}}, nil
	}
	authority, err := os.ReadFile(r.ProxyCA)
	if err != nil {
		return answer, fmt.Errorf("reading the CA certificate of this replica: %w", err)
	}
	answer.Manifests, err = registration.Voter{Cluster: cluster, Audience: fleet.Audience(cluster),
		Image: r.Image, Address: address, Peers: peers, Authority: authority,
		Settings: r.homeSettings(ctx)}.Manifests()
	return answer, err
}

const voterSettingsCall call.Call[call.Empty, map[string]string] = "voter-settings"

// homeSettings returns the settings that a voter inherits from the installation. A leader outside the home cluster has
// only the settings of its own, possibly outdated manifests, so they apply only while no replica in the home cluster
// answers.
func (r *Registrar) homeSettings(ctx context.Context) map[string]string {
	home := r.Registry.HomeCluster()
	if r.Registry.OwnCluster() == home {
		return r.VoterSettings
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for _, m := range r.Members() {
		if r.Registry.ClusterOf(m) != home {
			continue
		}
		settings, err := voterSettingsCall.Ask(ctx, r.Peers, m.ID, call.Empty{})
		if err == nil {
			return settings
		}
	}
	return r.VoterSettings
}

// externalPeerAddresses returns the addresses of all replicas, apart from the replica in the named pod. If other
// clusters cannot reach all of the addresses yet, it returns the reason instead.
func (r *Registrar) externalPeerAddresses(excludedPod string) (peers []string, why string) {
	for _, m := range r.Members() {
		if strings.HasPrefix(m.ID, excludedPod+"-") {
			continue
		}
		if registry.IsClusterLocal(m.Address) {
			return nil, fmt.Sprintf("other clusters cannot reach replica %s at %s: of the replicas where Fleetgate was "+
				"installed, keep one (kubectl -n %s scale statefulset/fleetgate --replicas=1), and apply what fleetgate "+
				"cluster voter prints for that cluster, whose Service fleetgate-voter must get an address", m.ID, m.Address,
				r.InstalledIn)
		}
		peers = append(peers, m.Address)
	}
	return peers, ""
}
