package registry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// declarationResults tracks, on the leader, the objects and files that declare member clusters, and which of them were
// refused. Its maps are keyed by installation.Declaration.Origin.
type declarationResults struct {
	mu              sync.Mutex
	refusals        map[string]declarationRefusal
	existingOrigins map[string]bool // the declaring objects and files that exist
}

// declarationRefusal is the reason why the declaration of a cluster was refused.
type declarationRefusal struct{ cluster, reason string }

// setResult records the result for a declaration, and reports whether the result has changed.
func (d *declarationResults) setResult(origin string, r declarationRefusal) (changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	changed = d.refusals[origin] != r
	if d.refusals == nil {
		d.refusals = map[string]declarationRefusal{}
	}
	d.refusals[origin] = r
	if r.reason == "" {
		delete(d.refusals, origin)
	}
	return changed
}

// setOrigins records which declarations exist now in one namespace or directory. The origins of all declarations there
// begin with originPrefix. It also forgets the refusals of the declarations that have disappeared from there.
func (d *declarationResults) setOrigins(originPrefix string, all []installation.Declaration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.existingOrigins == nil {
		d.existingOrigins = map[string]bool{}
	}
	maps.DeleteFunc(d.existingOrigins,
		func(origin string, _ bool) bool { return strings.HasPrefix(origin, originPrefix) })
	for _, one := range all {
		d.existingOrigins[one.Origin] = true
	}
	maps.DeleteFunc(d.refusals, func(origin string, _ declarationRefusal) bool {
		return strings.HasPrefix(origin, originPrefix) && !d.existingOrigins[origin]
	})
}

func (d *declarationResults) hasOrigin(origin string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.existingOrigins[origin]
}

// AddRefused adds to the admin API's list of member clusters the reasons why declarations of clusters were refused. A
// declared cluster that is missing from the list is appended. Only the leader knows the refusals.
func (r *Registry) AddRefused(clusters []api.MemberCluster) []api.MemberCluster {
	return r.declarations.addRefusedTo(clusters)
}

// addRefusedTo implements Registry.AddRefused.
func (d *declarationResults) addRefusedTo(clusters []api.MemberCluster) []api.MemberCluster {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, origin := range slices.Sorted(maps.Keys(d.refusals)) {
		r, found := d.refusals[origin], false
		for i := range clusters {
			if c := &clusters[i]; c.Name == r.cluster && c.Registration != nil && c.Registration.Origin == origin {
				c.Refused, found = r.reason, true
			}
		}
		if !found {
			clusters = append(clusters, api.MemberCluster{Name: r.cluster, Configured: true,
				Refused: origin + ": " + r.reason})
		}
	}
	return clusters
}

// declarationSource is a namespace or a directory whose objects or files declare member clusters.
type declarationSource struct {
	originPrefix        string // prefix of the origins of the source's declarations
	requiredPermissions string // the permissions required to read the source
	watchDeclarations   func(ctx context.Context, changed func([]installation.Declaration), report func(error))
	emitEvent           func(member.Notice) // emits an event on a declaring object
	// confirmGone returns an error if a declaration that this replica no longer sees may still exist.
	confirmGone func(ctx context.Context, origin string) error
}

// These delays are used by followDeclarations.
const (
	// declarationRetryDelay is how long to wait before a refused declaration is tried again. Its cluster may be
	// reachable by then.
	declarationRetryDelay = 15 * time.Second
	// credentialRefreshInterval is how often credentials that a declaration refers to are read again. The tokens in
	// them often expire after an hour.
	credentialRefreshInterval = time.Minute
)

// followDeclarations registers, changes and removes member clusters as declared by objects and files. It runs on the
// leader.
func (r *Registry) followDeclarations(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, open := range r.declarationSourceOpeners() {
		running.Go(func() {
			contain.Keep(ctx, r.Log, "following declarations of clusters", func(ctx context.Context) {
				if d, ok := r.openDeclarationSource(ctx, open); ok {
					r.followDeclarationSource(ctx, d)
				}
			})
		})
	}
}

// openDeclarationSource calls open until it succeeds or ctx is done. It retries because the member cluster that holds
// the declarations may not be registered yet.
func (r *Registry) openDeclarationSource(ctx context.Context,
	open func() (declarationSource, error)) (declarationSource, bool) {
	for reported := ""; ; {
		d, err := open()
		if err == nil {
			return d, true
		}
		if err.Error() != reported {
			reported = err.Error()
			r.Log.Error("cannot read what registers member clusters, retrying", "err", err)
		}
		select {
		case <-ctx.Done():
			return d, false
		case <-time.After(declarationRetryDelay):
		}
	}
}

// declarationSourceOpeners returns one function for each source of declarations, which opens that source. The sources
// are the replicas' own namespace, and the directory and namespaces that the configuration names.
func (r *Registry) declarationSourceOpeners() (out []func() (declarationSource, error)) {
	if r.cfg.HomeNamespace != "" {
		out = append(out, r.openHomeSecretDeclarations)
	}
	if r.cfg.ClustersDir != "" {
		out = append(out, r.openFileDeclarations)
	}
	for _, from := range r.cfg.ClustersFrom {
		out = append(out, func() (declarationSource, error) { return r.openThirdPartyDeclarations(from) })
	}
	return out
}

// openFileDeclarations returns the source that reads kubeconfig files from Config.ClustersDir.
func (r *Registry) openFileDeclarations() (declarationSource, error) {
	dir := r.cfg.ClustersDir
	return declarationSource{originPrefix: installation.FileOrigin + " " + dir + "/",
		requiredPermissions: "a readable directory",
		confirmGone:         r.confirmFileGone,
		emitEvent:           func(member.Notice) {},
		watchDeclarations: func(ctx context.Context, changed func([]installation.Declaration), report func(error)) {
			installation.FollowFiles(ctx, dir, changed, report)
		}}, nil
}

// openHomeSecretDeclarations returns a declarationSource for the Secrets in the namespace in which Fleetgate is
// installed. A voter is a replica that runs in another cluster, so it reads that namespace with the credentials that
// are registered for the home cluster.
func (r *Registry) openHomeSecretDeclarations() (declarationSource, error) {
	if r.cfg.VoterIn == "" {
		home, err := r.OpenHome()
		if err != nil {
			return declarationSource{}, err
		}
		d := newObjectDeclarationSource(home, r.cfg.HomeNamespace, installation.OwnSecrets)
		d.emitEvent, d.confirmGone = r.emitEventInHomeCluster, newUninstallCheck(r.Lifecycle)
		return d, nil
	}
	to, err := r.HomeConnection()
	if err != nil {
		return declarationSource{}, err
	}
	home, err := installation.NewNamespace(to.Connect, r.cfg.Pod, r.cfg.InstalledIn)
	if err != nil {
		return declarationSource{}, err
	}
	d, stays := newObjectDeclarationSource(home, r.cfg.InstalledIn, installation.OwnSecrets),
		newUninstallCheck(home.Lifecycle(firstHomePodName))
	d.emitEvent = r.emitEventInHomeCluster
	d.confirmGone = func(ctx context.Context, origin string) error {
		if err := r.verifyClusterUID(ctx, to.Name, to); err != nil {
			return err
		}
		return stays(ctx, origin)
	}
	return d, nil
}

// firstHomePodName is the name of the first pod of the StatefulSet in deploy/replicas.yaml. A voter uses it to check
// whether Fleetgate is being uninstalled from the home cluster.
const firstHomePodName = "fleetgate-0"

// verifyClusterUID returns an error unless the cluster still has the UID that the store has recorded for it. Callers
// check this before they treat a missing object as deleted, because a different cluster may now answer at the same
// address.
func (r *Registry) verifyClusterUID(ctx context.Context, cluster string, to kubeclient.Cluster) error {
	known, _ := r.Store.Cluster(cluster)
	uid, err := kubeclient.Identify(ctx, kubeclient.Prepare(to.Connect, r.cfg.Pod))
	if err == nil && string(uid) != known.UID {
		err = kubeclient.WrongCluster(uid, types.UID(known.UID))
	}
	return err
}

// openThirdPartyDeclarations returns the source that reads another project's objects as declarations of member
// clusters.
func (r *Registry) openThirdPartyDeclarations(from DeclarationLocation) (declarationSource, error) {
	by := installation.Conventions[from.Kind]
	by.Cluster, by.Programs = from.Cluster, r.cfg.AccessPrograms
	to, err := r.connectionTo(from.Cluster)
	if err != nil {
		return declarationSource{}, err
	}
	in, err := installation.NewNamespace(to.Connect, r.cfg.Pod, from.Namespace)
	if err != nil {
		return declarationSource{}, err
	}
	d := newObjectDeclarationSource(in, from.Namespace, by)
	d.emitEvent = func(n member.Notice) { r.Notify(from.Cluster, n) }
	d.confirmGone = func(ctx context.Context, _ string) error { return r.verifyClusterUID(ctx, from.Cluster, to) }
	return d, nil
}

// connectionTo returns the connection to a member cluster with an API server, whether it is configured or registered.
func (r *Registry) connectionTo(cluster string) (kubeclient.Cluster, error) {
	if at := r.cfg.Cluster(cluster); at != nil {
		return kubeclient.Cluster{Connect: kubeclient.Configured(at.InCluster, at.Kubeconfig, at.Context)}, nil
	}
	entry, _ := r.Store.Cluster(cluster)
	if !entry.Registered() {
		return kubeclient.Cluster{}, fmt.Errorf("there is no member cluster %q with an API server", cluster)
	}
	return r.connectionOf(entry), nil
}

// newObjectDeclarationSource returns a source that reads declarations from the objects in a namespace.
func newObjectDeclarationSource(in *installation.Namespace, namespace string,
	by installation.Convention) declarationSource {
	return declarationSource{originPrefix: by.Origin(namespace), requiredPermissions: "list and watch " + by.Needs(),
		watchDeclarations: func(ctx context.Context, changed func([]installation.Declaration), report func(error)) {
			in.FollowClusters(ctx, by, changed, report)
		}}
}

func (r *Registry) emitEventInHomeCluster(n member.Notice) {
	for _, c := range r.List() {
		entry := c.registration.Load()
		if c.InCluster || entry != nil && entry.Home {
			r.Notify(c.Name, n)
		}
	}
}

// newUninstallCheck returns a function for declarationSource.confirmGone. The function returns an error if Fleetgate is
// being uninstalled, or if it cannot tell. Uninstalling deletes the declaring Secrets, and that must not remove the
// clusters.
func newUninstallCheck(l *installation.Lifecycle) func(context.Context, string) error {
	return func(ctx context.Context, _ string) error {
		if l == nil {
			return nil
		}
		stays, err := l.Stays(ctx)
		if err == nil && !stays {
			err = errors.New("Fleetgate is being uninstalled")
		}
		return err
	}
}

// hasClusterFileCallName is the name of the call that asks a replica whether it still has a given file that declares a
// member cluster.
const hasClusterFileCallName = "has-cluster-file"

// confirmFileGone returns an error if any replica may still have the declaring file. Each replica reads its own
// directory, and the directories do not change at the same time.
func (r *Registry) confirmFileGone(ctx context.Context, origin string) error {
	for _, m := range r.Store.Replicas() {
		answer, err := r.group.Call(ctx, m.ID, hasClusterFileCallName, []byte(origin))
		if err != nil {
			return fmt.Errorf("replica %s may still have it: %w", m.ID, err)
		}
		if string(answer) != "" {
			return fmt.Errorf("replica %s still has it", m.ID)
		}
	}
	return nil
}

// handleHasClusterFile answers whether this replica has a file that declares a member cluster.
func (r *Registry) handleHasClusterFile(_ context.Context, _ string, origin []byte) ([]byte, error) {
	if r.cfg.ClustersDir == "" {
		return nil, nil
	}
	all, err := installation.DeclaredIn(r.cfg.ClustersDir)
	for _, d := range all {
		if d.Origin == string(origin) {
			return []byte("yes"), err
		}
	}
	return nil, err
}

func (r *Registry) followDeclarationSource(ctx context.Context, d declarationSource) {
	newest := make(chan []installation.Declaration, 1)
	reported := ""
	deliver := func(all []installation.Declaration) {
		select {
		case <-newest:
		default:
		}
		newest <- all
	}
	report := func(err error) {
		now := ""
		if err != nil {
			now = err.Error()
		}
		if now != reported && now != "" && ctx.Err() == nil {
			r.Log.Warn("cannot read what registers member clusters, retrying", "where", d.originPrefix,
				"needs", d.requiredPermissions, "err", err)
		}
		reported = now
	}
	go contain.Keep(ctx, r.Log, "reading declarations of clusters", func(ctx context.Context) {
		d.watchDeclarations(ctx, deliver, report)
	})
	var all []installation.Declaration
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case all = <-newest:
		case <-again:
		}
		again = nil
		if !r.applyDeclarations(ctx, d, all) {
			again = time.After(declarationRetryDelay)
		} else if slices.ContainsFunc(all, func(d installation.Declaration) bool { return d.Credentials != nil }) {
			again = time.After(credentialRefreshInterval)
		}
	}
}

// applyDeclarations reconciles the registrations with all declarations of a source. It reports whether every
// declaration was applied.
func (r *Registry) applyDeclarations(ctx context.Context, in declarationSource, all []installation.Declaration) (
	done bool) {
	r.declarations.setOrigins(in.originPrefix, all)
	var running errgroup.Group // A cluster that does not answer must not delay the other clusters.
	for _, d := range all {
		running.Go(func() error {
			return contain.Call(r.Log, "registering "+d.Cluster, func() error { return r.applyDeclaration(ctx, in, d) })
		})
	}
	done = running.Wait() == nil
	gone, why := undeclaredClusters(r.Store.Clusters(), in.originPrefix, r.declarations.hasOrigin)
	if why != "" {
		r.Log.Warn("member clusters are not removed, although their declarations are gone", "why", why)
		return done
	}
	for _, entry := range gone {
		err := in.confirmGone(ctx, entry.Origin)
		if err == nil {
			_, err = r.removeCluster(ctx, entry.Name)
		}
		if err != nil {
			r.Log.Warn("a member cluster is not removed yet, although its declaration is gone", "cluster", entry.Name,
				"origin", entry.Origin, "err", err)
			done = false
		}
	}
	return done
}

// undeclaredClusters returns the member clusters whose declaring object or file no longer exists. It considers only
// clusters whose origin begins with originPrefix.
//
// If several declarations disappear at once, and they are more than half of those considered, a fault is more likely
// than intent. undeclaredClusters then returns no clusters, and a message that tells the user how to remove the
// clusters by hand.
func undeclaredClusters(entries []store.Cluster, originPrefix string,
	exists func(origin string) bool) (gone []store.Cluster,
	why string) {
	known, names := 0, []string(nil)
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Origin, originPrefix) {
			continue
		}
		known++
		if !exists(entry.Origin) {
			gone, names = append(gone, entry), append(names, entry.Name)
		}
	}
	if len(gone) > 1 && 2*len(gone) > known {
		return nil, fmt.Sprintf("%d of %d are gone at once; create what registered them again, or remove the clusters "+
			"with fleetgate cluster remove: %s", len(gone), known, strings.Join(names, ", "))
	}
	return gone, ""
}

// applyDeclaration registers a declared member cluster if the declaration has changed. If the outcome differs from that
// of the previous attempt, it emits a Kubernetes event on the declaring object.
func (r *Registry) applyDeclaration(ctx context.Context, in declarationSource, d installation.Declaration) error {
	err := r.registerDeclared(ctx, d)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	result := declarationRefusal{}
	notice := member.Notice{APIVersion: d.Object.APIVersion, Kind: d.Object.Kind, Namespace: d.Object.Namespace,
		Name: d.Object.Name, UID: d.Object.UID, Reason: "Registered",
		Text: "member cluster " + d.Cluster + " is registered"}
	if err != nil {
		result = declarationRefusal{d.Cluster, err.Error()}
		notice.Warning, notice.Reason = true, "NotRegistered"
		notice.Text = "member cluster " + d.Cluster + " is not registered: " + err.Error()
	}
	if !r.declarations.setResult(d.Origin, result) {
		return err
	}
	if err != nil {
		r.Log.Warn("a declared member cluster is not registered", "cluster", d.Cluster, "origin", d.Origin, "err", err)
	}
	in.emitEvent(notice)
	return err
}

func (r *Registry) registerDeclared(ctx context.Context, d installation.Declaration) error {
	if err := d.Check(); err != nil {
		return err
	}
	kubeconfig := d.Kubeconfig
	if d.Credentials != nil {
		var err error
		if kubeconfig, err = d.Credentials(ctx); err != nil {
			return err
		}
	}
	access, err := kubeclient.ParseKubeconfig(kubeconfig)
	if err != nil {
		return err
	}
	sealed, err := r.encryptCredentials(d.Cluster, access)
	if err != nil {
		return err
	}
	entry, _ := r.Store.Cluster(d.Cluster)
	if entry.Origin == d.Origin && bytes.Equal(entry.Access, sealed) && !entry.Removing && entry.XDS == d.XDS &&
		entry.Certificates == d.Certificates && entry.Scope.Equal(d.Scope) && maps.Equal(entry.Labels, d.Labels) {
		return nil
	}
	_, err = r.registerCluster(ctx, api.RegisterRequest{Cluster: d.Cluster, Kubeconfig: string(kubeconfig), XDS: d.XDS,
		Certificates: d.Certificates, Scope: d.Scope, Labels: d.Labels}, d.Origin)
	return err
}
