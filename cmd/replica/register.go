package replica

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// registerCluster registers a member cluster, or replaces the credentials of a registered one. It connects to the
// cluster first, so that credentials that do not work never replace working ones. origin is the object or file that
// declares the cluster, or "" if a user registers it.
func (r *replica) registerCluster(ctx context.Context, q api.RegisterRequest, origin string) error {
	known, _ := r.db.Cluster(q.Cluster)
	used, err := scope.New(q.Scope.Namespaces, q.Scope.FleetsIn, q.Scope.ReadOnly)
	if err != nil {
		return err
	}
	if err := r.checkRegistration(q, known, origin); err != nil || q.DryRun {
		return err
	}
	access, err := kubeclient.ParseKubeconfig([]byte(q.Kubeconfig))
	if err != nil {
		return err
	}
	uid, err := kubeclient.Identify(ctx, access.Config(r.cfg.Pod))
	if err != nil {
		return fmt.Errorf("replica %s cannot read %s with these credentials: %w", r.cfg.Pod, access, err)
	}
	next := known
	next.Name, next.UID, next.Origin = q.Cluster, string(uid), origin
	if q.XDS != "" || !known.Registered() || origin != "" {
		next.XDS, next.Certificates = q.XDS, q.Certificates
	} else if q.Certificates != "" {
		next.Certificates = q.Certificates
	}
	if len(q.Addresses) > 0 || !known.Registered() {
		next.Addresses = q.Addresses
	}
	if c := r.members.get(q.Cluster); c != nil && c.InCluster { // its Envoys use the replicas there, whoever leads
		next.XDS, next.Certificates, next.Addresses, next.Home = c.XDS, c.Certificates, c.Addresses, true
	}
	if q.EdgeXDS != "" && !known.Registered() {
		next.Edge = &store.Edge{XDS: q.EdgeXDS, Certificates: r.cfg.certificatesBeside(q.EdgeXDS),
			Authority: q.EdgeAuthority}
		if err := checkOffer(*next.Edge); err != nil {
			return err
		}
	}
	next.Scope = used
	if err := r.setAccess(&next, access); err != nil {
		return err
	}
	if err := r.storeCluster(ctx, next); err != nil {
		return err
	}
	if known.Registered() && next.Scope.ReadOnly && !known.Scope.ReadOnly {
		r.releaseClasses(ctx, next)
	}
	return nil
}

// releaseClasses removes our finalizer from the GatewayClasses of a cluster that has become read-only. Its Envoys keep
// running: to delete them, users remove the cluster.
func (r *replica) releaseClasses(ctx context.Context, entry store.Cluster) {
	r.openRegistered() // from here on this replica adds none
	entry.Scope = scope.Scope{}
	c, err := r.openClients(ctx, entry)
	if err == nil {
		err = c.source.(*kube.Source).Release(ctx, r.cfg.ControllerNames)
	}
	if err != nil {
		r.log.Warn("GatewayClasses may still have Fleetgate's finalizer; remove it with kubectl edit", "cluster", entry.Name,
			"err", err)
	}
}

// setAccess seals credentials into a cluster's registration.
func (r *replica) setAccess(entry *store.Cluster, a kubeclient.Access) (err error) {
	entry.Server, entry.Issued, entry.Expires = a.Server, 0, 0
	if from, until := a.Lifetime(); !until.IsZero() {
		entry.Issued, entry.Expires = from.Unix(), until.Unix()
	}
	entry.Access, err = r.sealAccess(entry.Name, a)
	return err
}

// checkRegistration returns an error if a cluster must not be registered, regardless of its credentials.
func (r *replica) checkRegistration(q api.RegisterRequest, known store.Cluster, origin string) error {
	if wrong := validation.IsDNS1123Subdomain(q.Cluster); len(wrong) > 0 {
		return fmt.Errorf("%q cannot be the name of a member cluster: %s", q.Cluster, wrong[0])
	}
	home := origin == "" && r.homeOf(q.Cluster) != ""
	for id, report := range reports(r.heartbeats(), time.Now()) {
		if configures(report, q.Cluster) && !home { // replicas in other clusters read it with its registration
			return fmt.Errorf("member cluster %s is in the configuration of replica %s (--cluster): remove it there "+
				"first, or choose another name", q.Cluster, id)
		}
	}
	switch {
	case known.Removing:
		return fmt.Errorf("member cluster %s is being removed: try again when it is gone", q.Cluster)
	case known.Registered() && known.Origin != origin && !known.Reclaims(origin):
		return fmt.Errorf("member cluster %s is registered by %s: change it there, or choose another name", q.Cluster,
			originName(known.Origin))
	}
	if q.UID != "" {
		if why := r.db.CheckCluster(store.ClusterCommand{Cluster: store.Cluster{Name: q.Cluster, UID: q.UID},
			Expect: known.Modified}); why != "" {
			return errors.New(why)
		}
	}
	if q.Scope.ReadOnly || home || known.Registered() && q.XDS == "" && q.Certificates == "" {
		return nil // it runs no Envoys, or replicas as well, or its Envoys reach the group as before
	}
	xds := q.XDS
	if xds == "" {
		xds = known.XDS
	}
	return r.checkReach(xds, q.Certificates)
}

// checkReach returns an error if the Envoys of another cluster cannot reach the group at an address.
func (r *replica) checkReach(xds, certificates string) error {
	xds, certificates = r.cfg.reachedAt(xds, certificates)
	for _, address := range []string{xds, certificates} {
		if err := checkHostPort(address); err != nil {
			return err
		}
		if insideCluster(address) {
			return fmt.Errorf("the Envoys of another cluster cannot reach %s, a Service of this cluster: make it "+
				"reachable from outside (a load balancer for ports 18000 and 18001 of Service fleetgate-xds), and "+
				"name that address with --xds HOST:PORT, or with the annotation fleetgate.io/xds of what registers "+
				"the cluster", address)
		}
	}
	return nil
}

func originName(origin string) string {
	if origin == "" {
		return "fleetgate cluster add"
	}
	return origin
}

// storeCluster commits a cluster's registration, which must be based on the current one.
func (r *replica) storeCluster(ctx context.Context, next store.Cluster) error {
	if next.Created == 0 {
		next.Created = time.Now().Unix()
	}
	command := &store.ClusterCommand{Cluster: next, Expect: next.Modified}
	res, err := r.group.Propose(ctx, store.Command{Cluster: command})
	if err != nil {
		return fmt.Errorf("member cluster %s: %w", next.Name, err)
	}
	if res.Code == "" {
		return nil
	}
	now, _ := r.db.Cluster(next.Name)
	if next.Modified = now.Modified; reflect.DeepEqual(now, next) { // the proposal was sent twice
		return nil
	}
	return errors.New(res.Message)
}

// changeCluster changes the registration of a registered cluster.
func (r *replica) changeCluster(ctx context.Context, cluster string, change func(*store.Cluster)) error {
	entry, known := r.db.Cluster(cluster)
	if !known || !entry.Registered() {
		return fmt.Errorf("there is no registered member cluster %q; those of --cluster are changed in the "+
			"configuration of the replicas", cluster)
	}
	change(&entry)
	return r.storeCluster(ctx, entry)
}

// pause starts or ends a pause of a cluster.
func (r *replica) pause(ctx context.Context, cluster string, on bool) error {
	return r.changeCluster(ctx, cluster, func(c *store.Cluster) { c.Paused = on })
}

// renew replaces the token of a registered cluster with a new one, which it requests with the old one.
func (r *replica) renew(ctx context.Context, cluster string) error {
	entry, known := r.db.Cluster(cluster)
	if !known || !entry.Registered() {
		return fmt.Errorf("there is no registered member cluster %q", cluster)
	}
	if entry.Origin != "" {
		return fmt.Errorf("the credentials of member cluster %s come from %s: change them there", cluster, entry.Origin)
	}
	access, err := r.unsealAccess(entry)
	if err != nil {
		return err
	}
	access.Token, err = registration.RenewToken(ctx, access, r.cfg.Pod)
	if err != nil {
		return fmt.Errorf("%w; register it again with a user's credentials: fleetgate cluster add CONTEXT "+
			"--name %s",
			err, cluster)
	}
	if _, err := kubeclient.Identify(ctx, access.Config(r.cfg.Pod)); err != nil {
		return fmt.Errorf("the new token of member cluster %s does not work: %w", cluster, err)
	}
	if err := r.setAccess(&entry, access); err != nil {
		return err
	}
	return r.storeCluster(ctx, entry)
}

// renewRetry is the delay after a renewal that failed. Half of a token's life is left for more attempts.
const renewRetry = time.Minute

// renewCredentials renews the token of a registered cluster whenever half of its life is over. It runs on the leader.
func (r *replica) renewCredentials(ctx context.Context, c *memberCluster) {
	least := time.Duration(0) // minimum delay before the next attempt
	for ctx.Err() == nil {
		entry, _ := r.db.Cluster(c.Name)
		var due <-chan time.Time // never, if it does not expire or cannot be renewed
		if access, err := r.unsealAccess(entry); err == nil && entry.Expires > 0 && entry.Origin == "" {
			if _, account := access.Account(); account != "" {
				half := time.Unix(entry.Issued+(entry.Expires-entry.Issued)/2, 0)
				due = time.After(max(least, time.Until(half)))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-c.renewed:
			c.warning.Store(nil)
			continue
		case <-due:
		}
		least = renewRetry
		if err := r.renew(ctx, c.Name); err == nil {
			r.log.Info("renewed the token of a member cluster", "cluster", c.Name)
		} else if ctx.Err() == nil {
			c.warning.Store(new(fmt.Sprintf("its token cannot be renewed, and expires at %s: %v",
				time.Unix(entry.Expires, 0).UTC().Format(time.RFC3339), err)))
			r.log.Warn("renewing the token of a member cluster failed, retrying", "cluster", c.Name, "err", err)
		}
	}
}

// openClients returns a member cluster with clients of its own, for one task. It returns an error if another cluster
// answers at its address.
func (r *replica) openClients(ctx context.Context, entry store.Cluster) (*memberCluster, error) {
	access, err := r.unsealAccess(entry)
	if err != nil {
		return nil, err
	}
	uid, err := kubeclient.Identify(ctx, access.Config(r.cfg.Pod))
	if err == nil && string(uid) != entry.UID {
		err = kubeclient.WrongCluster(uid, types.UID(entry.UID))
	}
	if err != nil {
		return nil, err
	}
	c := r.newMember(r.configOf(entry))
	return c, r.connect(c, kubeclient.Cluster{UID: uid,
		Connect: kubeclient.Registered(func() (kubeclient.Access, error) { return access, nil })})
}

// checkCluster checks whether the group can use a registered cluster: its API server, credentials, permissions and
// Envoys.
func (r *replica) checkCluster(ctx context.Context, q api.ClusterRequest) (answer api.ClusterAnswer, err error) {
	entry, known := r.db.Cluster(q.Cluster)
	if !known || !entry.Registered() {
		return r.checkConfigured(ctx, q.Cluster, entry.UID)
	}
	access, err := r.unsealAccess(entry)
	if err != nil {
		return answer, err
	}
	answer.Checks = checkPoints(q.Cluster, registration.Check(ctx, access.Config(r.cfg.Pod), entry.UID, entry.Scope))
	answer.Checks = slices.Insert(answer.Checks, min(2, len(answer.Checks)), checkLifetime(entry, time.Now()))
	proxies := r.acks.all()
	answer.Checks = append(answer.Checks, r.checkConnections(ctx, entry, proxies)...)
	answer.Checks = append(answer.Checks, checkEnvoys(entry, proxies)...)
	return answer, nil
}

// checkConfigured checks the API server of a cluster that is in this replica's configuration.
func (r *replica) checkConfigured(ctx context.Context, cluster, uid string) (answer api.ClusterAnswer, err error) {
	c := r.cfg.cluster(cluster)
	if c == nil {
		return answer, fmt.Errorf("there is no member cluster %q with an API server; see fleetgate cluster list", cluster)
	}
	to := kubeclient.Prepare(kubeclient.Configured(c.InCluster, c.Kubeconfig, c.Context), r.cfg.Pod)
	answer.Checks = checkPoints(cluster, registration.WithoutRenewal(registration.Check(ctx, to, uid, c.Scope)))
	return answer, nil
}

// checkPoints converts the results of a cluster's checks for the admin API.
func checkPoints(cluster string, all []registration.Point) (out []api.CheckPoint) {
	for _, p := range all {
		if p.Remedy == registration.RemedyUpgrade {
			p.Remedy += " " + cluster
		}
		out = append(out, api.CheckPoint(p))
	}
	return out
}

// dialTimeout bounds how long checkConnections tries to connect.
const dialTimeout = 5 * time.Second

// checkConnections checks whether the Envoys of a cluster can connect to the replicas. If none is connected, it dials
// the xDS address in their configuration, unless only their own cluster can resolve it.
func (r *replica) checkConnections(ctx context.Context, entry store.Cluster, proxies []xds.Report) []api.CheckPoint {
	connected := 0
	for _, p := range proxies {
		if of, _, _ := record.SplitName(p.Fleet); of == entry.Name && p.Connected {
			connected++
		}
	}
	p := api.CheckPoint{What: "Envoy connections", OK: true, Detail: fmt.Sprintf("%d are connected", connected)}
	if connected > 0 {
		return []api.CheckPoint{p}
	}
	address, _ := r.cfg.reachedAt(entry.XDS, entry.Certificates)
	if entry.Scope.ReadOnly || entry.Edge != nil || address == "" || insideCluster(address) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: r.proxies.ClientConfig(pki.ServerName, "h2")}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
		p.Detail = "none is connected; replicas answer at " + address
		return []api.CheckPoint{p}
	}
	p.OK, p.Detail = false, fmt.Sprintf("none is connected, and no replica answers at %s: %v", address, err)
	p.Remedy = "see whether the load balancer of the replicas works, or name another address: fleetgate cluster add " +
		"CONTEXT --name " + entry.Name + " --xds HOST:PORT"
	return []api.CheckPoint{p}
}

// checkEnvoys returns a failed check if pods of fleets are connected from namespaces in which Fleetgate is no longer
// allowed to run Envoys.
func checkEnvoys(entry store.Cluster, proxies []xds.Report) []api.CheckPoint {
	left := map[string]bool{}
	for _, p := range proxies {
		cluster, namespace, gateway := record.SplitName(p.Fleet)
		if cluster == entry.Name && p.Connected && isUID(p.Proxy) && !entry.Scope.RunsFleets(namespace) {
			left[namespace+"/"+gateway] = true
		}
	}
	if len(left) == 0 {
		return nil
	}
	return []api.CheckPoint{{What: "Envoys", Detail: "run for " + strings.Join(slices.Sorted(maps.Keys(left)), ", ") +
		", where Fleetgate is no longer allowed to run them: nothing updates or scales them",
		Remedy: "allow these namespaces again (fleetgate cluster add), or delete the Deployments"}}
}

// checkLifetime checks how long the credentials of a cluster are still valid.
func checkLifetime(entry store.Cluster, now time.Time) api.CheckPoint {
	p := api.CheckPoint{What: "credentials", OK: true, Detail: "do not expire"}
	if entry.Expires == 0 {
		return p
	}
	left := time.Unix(entry.Expires, 0).Sub(now)
	p.Detail = fmt.Sprintf("expire in %s", left.Round(time.Minute))
	if life := time.Duration(entry.Expires-entry.Issued) * time.Second; left < life/5 {
		p.OK, p.Remedy = false, "fleetgate cluster add CONTEXT --name "+entry.Name
	}
	return p
}
