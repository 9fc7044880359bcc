package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
)

// The group survives the loss of a cluster if its replicas run in three clusters: each replica has a vote, and two of
// them can elect a leader. A voter (--voter-in) is such a replica in a cluster other than the one where Fleetgate was
// installed. It is like every other replica of the group, except that
//   - it connects to all member clusters, including its own, with the credentials in their registrations;
//   - it gets the group's keys from another replica, which authenticates it by asking the voter's cluster, as for edge
//     replicas. Therefore its manifests contain no secret, and can be kept in a repository;
//   - it never bootstraps a group.
//
// Replicas in different clusters reach each other through load balancers, one for each replica (see locate). This
// requires neither connected pod networks nor DNS names that resolve in several clusters. `fleetgate cluster voter`
// prints the manifests for a cluster. If voters were installed with values of the Helm chart instead, users would have
// to look up the addresses of the other replicas, and copy their keys.

// voterProblems returns an error for each setting that a voter lacks.
func (c *Config) voterProblems() []error {
	if c.VoterIn == "" {
		return nil
	}
	var errs []error
	for name, value := range map[string]string{"group-ca": c.GroupCA, "home-namespace": c.HomeNamespace} {
		if value == "" {
			errs = append(errs, fmt.Errorf("--%s is missing: a voter needs it", name))
		}
	}
	if c.EdgeOf != "" {
		errs = append(errs, errors.New("--voter-in and --edge-of: a replica is either a voter or an edge replica"))
	}
	if len(c.Clusters) > 0 {
		errs = append(errs, errors.New("--voter-in: a voter knows all clusters from its group: remove --cluster"))
	}
	return errs
}

// addressFile holds the address at which replicas in other clusters reach this one. If it is empty, they use
// --advertise. The file is in --keys-dir, so that a restarted container needs no API server.
const addressFile = "address"

// readAddress replaces the advertised addresses of this replica with the one in addressFile.
func (c *Config) readAddress() error {
	if c.HomeNamespace == "" {
		return nil
	}
	address, err := os.ReadFile(filepath.Join(c.KeysDir, addressFile))
	if err != nil || len(address) == 0 {
		return err
	}
	inside, _, _ := net.SplitHostPort(c.Advertise)
	outside, _, _ := net.SplitHostPort(string(address))
	for i, p := range c.Peers {
		if p == c.Advertise {
			c.Peers[i] = string(address)
		}
	}
	if host, port, _ := net.SplitHostPort(c.XDSAdvertise); host == inside {
		c.XDSAdvertise = net.JoinHostPort(outside, port)
	}
	c.Advertise = string(address)
	return nil
}

// findAddress returns the address at which replicas in other clusters reach this one, "" if there is none.
func (c *Config) findAddress(ctx context.Context, home *installation.Namespace) (string, error) {
	address, err := home.Address(ctx, c.Pod)
	if err == nil && address != "" {
		err = registry.CheckHostPort(address)
	}
	if err == nil && address == "" && c.VoterIn != "" {
		err = errors.New("Service fleetgate-voter has no address yet: if this cluster has no load balancers, name one in " +
			"its annotation fleetgate.io/address")
	}
	return address, err
}

// locate determines the address at which other clusters reach this replica, when its pod starts. Only a voter has to
// wait for it: other replicas use an address inside their cluster until followAddress finds another one.
func (c *Config) locate(ctx context.Context) error {
	if c.HomeNamespace == "" || c.EdgeOf != "" {
		return nil
	}
	if err := c.readAddress(); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	home, err := c.home()
	if err != nil {
		return err
	}
	backoff := retry.Backoff{First: time.Second / 4, Longest: 5 * time.Second}
	for {
		address, err := c.findAddress(ctx, home)
		if err == nil {
			if err := atomicfile.Write(filepath.Join(c.KeysDir, addressFile), []byte(address), 0o600); err != nil {
				return fmt.Errorf("storing the address of this replica: %w", err)
			}
			return c.readAddress()
		}
		pause := backoff.Next()
		c.logger(os.Stderr).Warn("cannot determine the address for other clusters, retrying", "in", pause.String(),
			"err", err)
		if c.VoterIn == "" {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
	}
}

// addressCheckInterval is how often a voter reads the address of its load balancer.
const addressCheckInterval = 5 * time.Second

// followAddress stops this replica when its address for other clusters changes. After its restart, the replica asks the
// group to use the new address.
func (r *replica) followAddress(ctx context.Context) error {
	home, err := r.cfg.home()
	if err != nil {
		return err
	}
	file := filepath.Join(r.cfg.KeysDir, addressFile)
	tick := time.NewTicker(addressCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		now, err := r.cfg.findAddress(ctx, home)
		old, _ := os.ReadFile(file) // there is none if locate did not wait
		if err != nil || now == string(old) {
			continue
		}
		if err := atomicfile.Write(file, []byte(now), 0o600); err != nil {
			return err
		}
		return fmt.Errorf("other clusters reach this replica at %q instead of %q: it restarts", now, old)
	}
}

// keysPath is the URL path at which the certificate port serves the group's keys to voters.
const keysPath = "/v1/voter-keys"

// requestKeys requests the keys of the group from its replicas.
func (c *Config) requestKeys(ctx context.Context) (keys map[string][]byte, err error) {
	var errs []error
	for _, peer := range c.Peers {
		client := &enroll.Client{Address: c.reach().CertificatesBeside(peer), ServerName: pki.ServerName,
			Cluster:   c.VoterIn,
			Authority: c.GroupCA, Token: c.GroupToken}
		answer, err := client.Post(ctx, keysPath+"?cluster="+url.QueryEscape(c.VoterIn), nil, nil)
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

// serveKeys returns a handler that sends the group's keys to the voters of member clusters.
func (r *replica) serveKeys(pods *enroll.Server) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		cluster := req.URL.Query().Get("cluster")
		pod, ok := pods.Pod(w, req, cluster, func(p enroll.Pod) error { return r.checkVoter(cluster, p) })
		if !ok {
			return
		}
		set, err := keys.Read(r.cfg.KeysDir)
		if err != nil {
			http.Error(w, "this replica cannot read the keys of the group", http.StatusServiceUnavailable)
			return
		}
		r.log.Info("a voter gets the keys of the group", "cluster", cluster, "pod", pod.Name)
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(set.Entries)
	}
}

// checkVoter returns an error unless a pod is the voter of a cluster that may have one.
func (r *replica) checkVoter(cluster string, p enroll.Pod) error {
	if entry, _ := r.db.Cluster(cluster); !entry.Voter {
		return fmt.Errorf("%w: no voter may run in member cluster %s: allow it with fleetgate cluster voter %s",
			enroll.ErrDenied, cluster, cluster)
	}
	if p.Namespace != registration.Namespace || p.ServiceAccount != registration.VoterAccount {
		return fmt.Errorf("%w: service account %s/%s is not that of voters, %s/%s", enroll.ErrDenied, p.Namespace,
			p.ServiceAccount, registration.Namespace, registration.VoterAccount)
	}
	return nil
}

// serveOwnCluster makes the Envoys of this voter's cluster connect to the voter once it has their configuration, unless
// the cluster also has edge replicas.
func (r *replica) serveOwnCluster(ctx context.Context) error {
	events, cancel := r.db.Subscribe()
	defer cancel()
	select {
	case <-ctx.Done():
		return nil
	case <-r.pipe.Completed(r.cfg.VoterIn):
	}
	retry := time.NewTicker(time.Second)
	defer retry.Stop()
	for check := true; ; {
		if check && r.group.Ready() == nil {
			check = r.offerVoter(ctx) != nil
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

func (r *replica) offerVoter(ctx context.Context) error {
	entry, _ := r.db.Cluster(r.cfg.VoterIn)
	if !entry.Voter || registry.UsesEdgeReplicas(entry) {
		return nil
	}
	here := store.Edge{XDS: r.cfg.FleetXDS, Certificates: r.cfg.FleetCertificates}
	if reflect.DeepEqual(entry.Edge, &here) {
		return nil
	}
	err := r.registry.Change(ctx, r.cfg.VoterIn, func(c *store.Cluster) { c.Edge = &here })
	if err != nil && ctx.Err() == nil {
		r.log.Debug("the Envoys of this cluster do not use its voter yet", "err", err)
	}
	return err
}

// voterManifests returns the manifests of the voter of a member cluster. For the cluster in which Fleetgate was
// installed, these only give an address to one of its replicas.
func (r *replica) voterManifests(ctx context.Context, q api.VoterRequest) (answer api.ClusterAnswer, err error) {
	if q.Remove {
		return answer, r.registry.Change(ctx, q.Cluster, func(c *store.Cluster) {
			if c.Voter = false; !registry.UsesEdgeReplicas(*c) {
				c.Edge = nil
			}
		})
	}
	entry, _ := r.db.Cluster(q.Cluster)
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
	pod := r.registry.HomeOf(q.Cluster)
	if answer, err = r.renderVoter(q.Cluster, pod, w); err != nil || answer.Manifests == "" {
		return answer, err
	}
	answer.Workload = &w
	if answer.Manifests, err = registry.WorkloadOf(w).Adapt(answer.Manifests); err == nil {
		err = r.registry.KeepWorkload(ctx, entry, w, func(c *store.Cluster) *[]byte { return &c.VoterWorkload })
	}
	if err != nil || entry.Voter || pod != "" {
		return answer, err
	}
	return answer, r.registry.Change(ctx, q.Cluster, func(c *store.Cluster) { c.Voter = true })
}

// renderVoter returns the manifests of a voter, or a note that says what they wait for. home is the pod of a replica
// that was installed in the cluster, "" = none.
func (r *replica) renderVoter(cluster, home string, w api.Workload) (answer api.ClusterAnswer, err error) {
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
		answer.Manifests = registration.Relocate(answer.Manifests, r.cfg.installedIn())
		return answer, err
	}
	peers, why := r.peersOutside(registration.VoterPod(cluster))
	if why != "" {
		return api.ClusterAnswer{Notes: []string{why}}, nil
	}
	authority, err := os.ReadFile(r.cfg.ProxyCA)
	if err != nil {
		return answer, fmt.Errorf("reading the CA certificate of this replica: %w", err)
	}
	answer.Manifests, err = registration.Voter{Cluster: cluster, Audience: fleet.Audience(cluster),
		Image: r.cfg.FleetImage, Address: address, Peers: peers, Authority: authority,
		Settings: r.cfg.voterSettings(os.LookupEnv)}.Manifests()
	return answer, err
}

// peersOutside returns the addresses of all replicas except one. If other clusters cannot reach all of them yet, it
// returns the reason instead.
func (r *replica) peersOutside(except string) (peers []string, why string) {
	for _, m := range r.group.Members() {
		if strings.HasPrefix(m.ID, except+"-") {
			continue
		}
		if registry.InsideCluster(m.Address) {
			return nil, fmt.Sprintf("other clusters cannot reach replica %s at %s: of the replicas where Fleetgate was "+
				"installed, keep one (kubectl -n %s scale statefulset/fleetgate --replicas=1), and apply what fleetgate "+
				"cluster voter prints for that cluster, whose Service fleetgate-voter must get an address", m.ID, m.Address,
				r.cfg.installedIn())
		}
		peers = append(peers, m.Address)
	}
	return peers, ""
}

// shared lists the optional settings that must be the same on all replicas of a group.
var shared = []string{"access-log", "access-program", "clusters-from", "controller-name", "heartbeat-timeout", "limit",
	"listen-address", "log-format", "log-level", "proxy-image-pull-secret", "rate-limit-ca", "rate-limit-service",
	"rollout-order"}

// sharedSettings returns the environment variables of this replica that contain shared settings.
func sharedSettings(getenv func(string) (string, bool)) map[string]string {
	out := map[string]string{}
	for _, name := range shared {
		if value, ok := getenv(envName(name)); ok {
			out[envName(name)] = value
		}
	}
	return out
}
