package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Register registers a member cluster at the request of a user, or replaces the credentials of a registered one.
func (r *Registry) Register(ctx context.Context, q api.RegisterRequest) (api.ClusterAnswer, error) {
	return r.registerCluster(ctx, q, "")
}

// registerCluster registers a member cluster, or replaces the credentials of a registered cluster. It connects to the
// cluster first, so that broken credentials never replace working credentials. origin is the object or file that
// declares the cluster, or "" if a user registers the cluster.
func (r *Registry) registerCluster(ctx context.Context, q api.RegisterRequest, origin string) (answer api.ClusterAnswer,
	err error) {
	known, _ := r.Store.Cluster(q.Cluster)
	next, err := r.buildRegistration(q, known, origin)
	if err != nil {
		return answer, err
	}
	if q.DryRun {
		return r.previewRegistration(ctx, known, next, q.XDS != ""), nil
	}
	access, err := kubeclient.ParseKubeconfig([]byte(q.Kubeconfig))
	if err != nil {
		return answer, err
	}
	uid, err := kubeclient.Identify(ctx, access.Config(r.cfg.Pod))
	if err != nil {
		return answer, fmt.Errorf("replica %s cannot read %s with these credentials: %w", r.cfg.Pod, access, err)
	}
	next.UID = string(uid)
	if err := r.setCredentials(&next, access); err != nil {
		return answer, err
	}
	if !known.Registered() || known.Scope.Equal(next.Scope) || group.IsDryRun(ctx) {
		return answer, r.commitRegistration(ctx, next)
	}
	answer.Notes, err = r.changeScope(ctx, known.Scope, next)
	return answer, err
}

// buildRegistration returns the registration that a request asks for, without credentials. If a user's request omits a
// setting, the current value is kept. If the request comes from a declaring object or file (origin is not empty), it
// replaces all settings.
func (r *Registry) buildRegistration(q api.RegisterRequest, known store.Cluster, origin string) (next store.Cluster,
	err error) {
	next = known
	if next.Scope, err = scope.New(q.Scope.Namespaces, q.Scope.FleetsIn, q.Scope.ReadOnly); err != nil {
		return next, err
	}
	if err := r.validateRegistration(q, known, origin); err != nil {
		return next, err
	}
	next.Name, next.Origin, next.XDS, next.Certificates = q.Cluster, origin, q.XDS, q.Certificates
	if known.Registered() && origin == "" {
		next.XDS, next.Certificates = cmp.Or(q.XDS, known.XDS), cmp.Or(q.Certificates, known.Certificates)
	}
	if origin == "" {
		q.Labels = labels.Merge(known.Labels, q.Labels)
	}
	if err := r.setLabels(&next, q.Labels); err != nil {
		return next, err
	}
	if len(q.Addresses) > 0 || !known.Registered() {
		next.Addresses = q.Addresses
	}
	// The Envoys of the home cluster, where Fleetgate is installed, connect to the replicas in that cluster, even if
	// the leader runs elsewhere.
	if c := r.Get(q.Cluster); c != nil && c.InCluster {
		next.XDS, next.Certificates, next.Addresses, next.Home = c.XDS, c.Certificates, c.Addresses, true
	}
	if q.EdgeXDS != "" && !known.Registered() {
		next.Edge = &store.Edge{XDS: q.EdgeXDS, Certificates: r.cfg.GroupAddresses.CertificatesBeside(q.EdgeXDS),
			Authority: q.EdgeAuthority}
		err = ValidateEdge(*next.Edge)
	}
	return next, err
}

// previewRegistration returns the answer to a dry run. If the request sets a new xDS address, it tests whether a
// replica answers there.
func (r *Registry) previewRegistration(ctx context.Context, known, next store.Cluster,
	requestSetsXDS bool) (answer api.ClusterAnswer) {
	answer.After.XDS, answer.After.Certificates = r.cfg.GroupAddresses.At(next.XDS, next.Certificates)
	if known.Registered() {
		answer.Before.XDS, answer.Before.Certificates = r.cfg.GroupAddresses.At(known.XDS, known.Certificates)
	}
	answer.Notes = r.describeLabelEffects(next.Name, known.Labels, next.Labels)
	if !requestSetsXDS || answer.After.XDS == answer.Before.XDS || !resolvesInEveryCluster(answer.After.XDS) {
		return answer
	}
	if err := r.dialXDS(ctx, answer.After.XDS); err != nil {
		answer.Notes = append(answer.Notes, fmt.Sprintf("%v; unless only the cluster can reach that address, its Envoys "+
			"will not become ready: check --xds", err))
	}
	return answer
}

// setCredentials encrypts credentials and stores them in a cluster's registration.
func (r *Registry) setCredentials(entry *store.Cluster, a kubeclient.Access) (err error) {
	entry.Server, entry.Issued, entry.Expires = a.Server, 0, 0
	if from, until := a.Lifetime(); !until.IsZero() {
		entry.Issued, entry.Expires = from.Unix(), until.Unix()
	}
	entry.Access, err = r.encryptCredentials(entry.Name, a)
	return err
}

// validateRegistration returns an error if a cluster must not be registered, regardless of its credentials.
func (r *Registry) validateRegistration(q api.RegisterRequest, known store.Cluster, origin string) error {
	if wrong := validation.IsDNS1123Subdomain(q.Cluster); len(wrong) > 0 {
		return fmt.Errorf("%q cannot be the name of a member cluster: %s", q.Cluster, wrong[0])
	}
	home := origin == "" && r.ReplicaPodIn(q.Cluster) != ""
	for id, report := range r.Reports() {
		// A configured cluster cannot be registered too. The home cluster is the exception, because replicas in other
		// clusters can read it only through a registration.
		if hasConfiguredCluster(report, q.Cluster) && !home {
			return fmt.Errorf("member cluster %s is in the configuration of replica %s (--cluster): remove it there "+
				"first, or choose another name", q.Cluster, id)
		}
	}
	switch {
	case known.Removing:
		return fmt.Errorf("member cluster %s is being removed: try again when it is gone", q.Cluster)
	case known.Registered() && known.Origin != origin && !known.Reclaims(origin):
		return fmt.Errorf("member cluster %s is registered by %s: change it there, or choose another name", q.Cluster,
			describeOrigin(known.Origin))
	}
	if q.UID != "" {
		if why := r.Store.CheckCluster(store.ClusterCommand{Cluster: store.Cluster{Name: q.Cluster, UID: q.UID},
			Expect: known.Modified}); why != "" {
			return errors.New(why)
		}
	}
	if q.Scope.ReadOnly || home || known.Registered() && q.XDS == "" && q.Certificates == "" {
		return nil // The cluster runs no Envoys, or has its own replicas, or keeps its current addresses.
	}
	xds := q.XDS
	if xds == "" {
		xds = known.XDS
	}
	return r.validateGroupAddresses(xds, q.Certificates)
}

// validateGroupAddresses returns an error if the Envoys of another cluster cannot reach the group at the given
// addresses.
func (r *Registry) validateGroupAddresses(xds, certificates string) error {
	xds, certificates = r.cfg.GroupAddresses.At(xds, certificates)
	for _, address := range []string{xds, certificates} {
		if err := CheckHostPort(address); err != nil {
			return err
		}
		if IsClusterLocal(address) {
			return fmt.Errorf("the Envoys of another cluster cannot reach %s, a Service of this cluster: make it "+
				"reachable from outside (a load balancer for ports 18000 and 18001 of Service fleetgate-xds), and "+
				"name that address with --xds HOST:PORT, or with the annotation fleetgate.io/xds of what registers "+
				"the cluster", address)
		}
	}
	return nil
}

func describeOrigin(origin string) string {
	if origin == "" {
		return "fleetgate cluster add"
	}
	return origin
}

// commitRegistration commits a cluster's registration. It fails if the stored registration has changed since the caller
// read it, as shown by next.Modified.
func (r *Registry) commitRegistration(ctx context.Context, next store.Cluster) error {
	if next.Created == 0 {
		next.Created = time.Now().Unix()
	}
	next.OwnNetwork = next.OwnNetwork || r.joinsWithOwnNetwork(next)
	return r.commit(ctx, &store.ClusterCommand{Cluster: next, Expect: next.Modified})
}

// commit proposes a command, or only checks it in a dry run.
func (r *Registry) commit(ctx context.Context, command *store.ClusterCommand) error {
	next := command.Cluster
	if group.IsDryRun(ctx) {
		if why := r.Store.CheckCluster(*command); why != "" {
			return errors.New(why)
		}
		return nil
	}
	res, err := r.group.Propose(ctx, store.Command{Cluster: command})
	if err != nil {
		return fmt.Errorf("member cluster %s: %w", next.Name, err)
	}
	if res.Code == "" {
		return nil
	}
	now, _ := r.Store.Cluster(next.Name)
	next.Modified, next.DrainIndex, next.PodRanges = now.Modified, now.DrainIndex, now.PodRanges
	if reflect.DeepEqual(now, next) { // The proposal was sent twice, and the first copy succeeded.
		return nil
	}
	return errors.New(res.Message)
}

// Change passes the registration of a registered cluster to the callback, which modifies it, and then commits the
// result.
func (r *Registry) Change(ctx context.Context, cluster string, change func(*store.Cluster)) error {
	entry, known := r.Store.Cluster(cluster)
	if !known || !entry.Registered() {
		return fmt.Errorf("there is no registered member cluster %q; a cluster from --cluster is changed in the "+
			"configuration of the replicas", cluster)
	}
	change(&entry)
	return r.commitRegistration(ctx, entry)
}

// directoryUIDPrefix is the prefix of the made-up UID that a directory of manifests gets when it is first paused. A
// directory has no UID of its own, but only a cluster with a UID can be paused.
const directoryUIDPrefix = "directory "

// Pause pauses or resumes a member cluster. It works for both registered and configured clusters.
func (r *Registry) Pause(ctx context.Context, cluster string, on bool) error {
	entry, stored := r.Store.Cluster(cluster)
	switch c := r.Get(cluster); {
	case !stored && c == nil:
		return fmt.Errorf("there is no member cluster %q; see fleetgate cluster list", cluster)
	case entry.Paused == on:
		return nil
	case on && !entry.Registered() && r.Store.Level() < format.PausingConfigured:
		return fmt.Errorf("replicas of an earlier release would not pause %s, which is in their configuration: run "+
			"fleetgate upgrade finish first", cluster)
	case entry.UID == "" && (c == nil || len(c.Dirs) == 0):
		// Drain may have stored an entry for a cluster whose UID is not known yet.
		return fmt.Errorf("member cluster %s has never been read: see fleetgate cluster check %[1]s", cluster)
	case entry.UID == "":
		entry.Name, entry.UID = cluster, directoryUIDPrefix+cluster
	}
	entry.Paused = on
	return r.commitRegistration(ctx, entry)
}

// RenewToken uses a registered cluster's current token to request a new token, and stores the new token.
func (r *Registry) RenewToken(ctx context.Context, cluster string) error {
	entry, known := r.Store.Cluster(cluster)
	if !known || !entry.Registered() {
		return fmt.Errorf("there is no registered member cluster %q", cluster)
	}
	if entry.Origin != "" {
		return fmt.Errorf("the credentials of member cluster %s come from %s: change them there", cluster, entry.Origin)
	}
	access, err := UnsealAccess(r.Key, entry)
	if err != nil {
		return err
	}
	if _, account := access.Account(); account != "" && entry.Expires == 0 {
		return fmt.Errorf("the token of member cluster %s does not expire, and only a user can revoke it: replace it "+
			"with fleetgate cluster add CONTEXT --name %[1]s", cluster)
	}
	if group.IsDryRun(ctx) { // An issued token cannot be revoked, so a dry run only tests the current token.
		_, err := kubeclient.Identify(ctx, access.Config(r.cfg.Pod))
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
	if err := r.setCredentials(&entry, access); err != nil {
		return err
	}
	return r.commitRegistration(ctx, entry)
}

// tokenRenewalRetryDelay is the delay after a failed renewal of a token. Renewal starts while at least half of the
// token's lifetime remains, which leaves time for retries.
const tokenRenewalRetryDelay = time.Minute

// tokenRenewalTime returns when a token should be renewed: an hour after it was issued, or after half of its lifetime
// if that is sooner. With such early renewals, the stored token has almost its whole lifetime left whenever the control
// plane goes down.
func tokenRenewalTime(entry store.Cluster) time.Time {
	life := time.Duration(entry.Expires-entry.Issued) * time.Second
	return time.Unix(entry.Issued, 0).Add(min(time.Hour, life/2))
}

// renewCredentials renews the token of a registered cluster whenever that is due. It runs on the leader.
func (r *Registry) renewCredentials(ctx context.Context, c *Cluster) {
	least := time.Duration(0) // minimum delay before the next attempt
	for ctx.Err() == nil {
		entry, _ := r.Store.Cluster(c.Name)
		var due <-chan time.Time // nil if the token does not expire or cannot be renewed
		if access, err := UnsealAccess(r.Key, entry); err == nil && entry.Expires > 0 && entry.Origin == "" {
			if _, account := access.Account(); account != "" {
				due = time.After(max(least, time.Until(tokenRenewalTime(entry))))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-c.registrationChanged:
			c.taskFailure.Store(nil)
			continue
		case <-due:
		}
		least = tokenRenewalRetryDelay
		if err := r.RenewToken(ctx, c.Name); err == nil {
			r.Log.Info("renewed the token of a member cluster", "cluster", c.Name)
		} else if ctx.Err() == nil {
			c.taskFailure.Store(new(fmt.Sprintf("its token cannot be renewed, and expires at %s: %v",
				time.Unix(entry.Expires, 0).UTC().Format(time.RFC3339), err)))
			r.Log.Warn("renewing the token of a member cluster failed, retrying", "cluster", c.Name, "err", err)
		}
	}
}

// openWithNewClients returns a member cluster with new API clients, for use by a single task. It returns an error if a
// different cluster answers at the registered address.
func (r *Registry) openWithNewClients(ctx context.Context, entry store.Cluster) (*Cluster, error) {
	access, err := UnsealAccess(r.Key, entry)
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
	c := r.newRegisteredCluster(entry)
	return c, r.createClients(c, kubeclient.Cluster{UID: uid,
		Connect: kubeclient.Registered(func() (kubeclient.Access, error) { return access, nil })})
}
