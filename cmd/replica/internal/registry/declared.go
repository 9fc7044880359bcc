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

// declared holds the leader's results for the objects and files that declare member clusters. Its maps are keyed by
// installation.Declaration.Origin.
type declared struct {
	mu      sync.Mutex
	refused map[string]refusal
	all     map[string]bool // objects and files that exist
}

// refusal is the reason why the declaration of a cluster was refused.
type refusal struct{ cluster, why string }

// set records the result for a declaration, and reports whether it has changed.
func (d *declared) set(origin string, r refusal) (changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	changed = d.refused[origin] != r
	if d.refused == nil {
		d.refused = map[string]refusal{}
	}
	d.refused[origin] = r
	if r.why == "" {
		delete(d.refused, origin)
	}
	return changed
}

// setAll records what exists in one place, and forgets the results of what is gone from there.
func (d *declared) setAll(place string, all []installation.Declaration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[string]bool{}
	}
	maps.DeleteFunc(d.all, func(origin string, _ bool) bool { return strings.HasPrefix(origin, place) })
	for _, one := range all {
		d.all[one.Origin] = true
	}
	maps.DeleteFunc(d.refused, func(origin string, _ refusal) bool {
		return strings.HasPrefix(origin, place) && !d.all[origin]
	})
}

func (d *declared) has(origin string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.all[origin]
}

// AddRefused adds the declarations that were refused to the clusters of a view. Only the leader knows them.
func (r *Registry) AddRefused(clusters []api.MemberCluster) []api.MemberCluster {
	return r.declared.addTo(clusters)
}

// addTo adds the refused declarations to the clusters of a view.
func (d *declared) addTo(clusters []api.MemberCluster) []api.MemberCluster {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, origin := range slices.Sorted(maps.Keys(d.refused)) {
		r, found := d.refused[origin], false
		for i := range clusters {
			if c := &clusters[i]; c.Name == r.cluster && c.Registration != nil && c.Registration.Origin == origin {
				c.Refused, found = r.why, true
			}
		}
		if !found {
			clusters = append(clusters, api.MemberCluster{Name: r.cluster, Configured: true,
				Refused: origin + ": " + r.why})
		}
	}
	return clusters
}

// declarationSource is a place where objects or files declare member clusters.
type declarationSource struct {
	place  string // prefix of the origins of its declarations
	needs  string // permissions that are required to read it
	follow func(ctx context.Context, changed func([]installation.Declaration), report func(error))
	notify func(member.Notice) // emits an event on a declaring object
	// gone returns an error if a declaration that this replica no longer sees may still exist.
	gone func(ctx context.Context, origin string) error
}

// Delays of followDeclarations.
const (
	declareRetry = 15 * time.Second // after a refusal: the cluster may be reachable by then
	// between reads of credentials that an object only refers to: such tokens often expire after an hour
	refreshCredentials = time.Minute
)

// followDeclarations registers, changes and removes member clusters as declared by objects and files. It runs on the
// leader.
func (r *Registry) followDeclarations(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, open := range r.declarationSources() {
		running.Go(func() {
			contain.Keep(ctx, r.Log, "following declarations of clusters", func(ctx context.Context) {
				if d, ok := r.openSource(ctx, open); ok {
					r.followSource(ctx, d)
				}
			})
		})
	}
}

// openSource opens a source, and retries until that succeeds or ctx is done: the member cluster that has the
// declarations may not be registered yet.
func (r *Registry) openSource(ctx context.Context, open func() (declarationSource, error)) (declarationSource, bool) {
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
		case <-time.After(declareRetry):
		}
	}
}

// declarationSources returns functions that open the sources which the configuration names, and the namespace of the
// replicas.
func (r *Registry) declarationSources() (out []func() (declarationSource, error)) {
	if r.cfg.HomeNamespace != "" {
		out = append(out, r.declaredHome)
	}
	if r.cfg.ClustersDir != "" {
		out = append(out, r.declaredInFiles)
	}
	for _, from := range r.cfg.ClustersFrom {
		out = append(out, func() (declarationSource, error) { return r.declaredBy(from) })
	}
	return out
}

// declaredInFiles returns the source of kubeconfigs in a directory.
func (r *Registry) declaredInFiles() (declarationSource, error) {
	dir := r.cfg.ClustersDir
	return declarationSource{place: installation.FileOrigin + " " + dir + "/", needs: "a readable directory",
		gone:   r.fileGone,
		notify: func(member.Notice) {},
		follow: func(ctx context.Context, changed func([]installation.Declaration), report func(error)) {
			installation.FollowFiles(ctx, dir, changed, report)
		}}, nil
}

// declaredHome returns the source of Secrets that declare member clusters: the namespace in which Fleetgate was
// installed. A voter reads it with the registration of that cluster.
func (r *Registry) declaredHome() (declarationSource, error) {
	if r.cfg.VoterIn == "" {
		home, err := r.Home()
		if err != nil {
			return declarationSource{}, err
		}
		d := objects(home, r.cfg.HomeNamespace, installation.OwnSecrets)
		d.notify, d.gone = r.notifyHome, uninstalling(r.Installed)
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
	d, stays := objects(home, r.cfg.InstalledIn, installation.OwnSecrets), uninstalling(home.Lifecycle(homePod))
	d.notify = r.notifyHome
	d.gone = func(ctx context.Context, origin string) error {
		if err := r.verifyIdentity(ctx, to.Name, to); err != nil {
			return err
		}
		return stays(ctx, origin)
	}
	return d, nil
}

// homePod is a pod of the StatefulSet in deploy/replicas.yaml.
const homePod = "fleetgate-0"

// verifyIdentity returns an error unless the API server still has the UID that we recorded. If another cluster answers
// at this address, the absence of an object does not mean that it was deleted.
func (r *Registry) verifyIdentity(ctx context.Context, cluster string, to kubeclient.Cluster) error {
	known, _ := r.Store.Cluster(cluster)
	uid, err := kubeclient.Identify(ctx, kubeclient.Prepare(to.Connect, r.cfg.Pod))
	if err == nil && string(uid) != known.UID {
		err = kubeclient.WrongCluster(uid, types.UID(known.UID))
	}
	return err
}

// declaredBy returns the source of objects of another project that declare member clusters.
func (r *Registry) declaredBy(from Place) (declarationSource, error) {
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
	d := objects(in, from.Namespace, by)
	d.notify = func(n member.Notice) { r.Notify(from.Cluster, n) }
	d.gone = func(ctx context.Context, _ string) error { return r.verifyIdentity(ctx, from.Cluster, to) }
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

// objects returns the source of the objects in a namespace that declare member clusters.
func objects(in *installation.Namespace, namespace string, by installation.Convention) declarationSource {
	return declarationSource{place: by.Origin(namespace), needs: "list and watch " + by.Needs(),
		follow: func(ctx context.Context, changed func([]installation.Declaration), report func(error)) {
			in.FollowClusters(ctx, by, changed, report)
		}}
}

func (r *Registry) notifyHome(n member.Notice) {
	for _, c := range r.List() {
		entry := c.registration.Load()
		if c.InCluster || entry != nil && entry.Home {
			r.Notify(c.Name, n)
		}
	}
}

// uninstalling returns a function for declarationSource.gone. It returns an error if Fleetgate is being uninstalled, or
// if that is unknown: the Secrets then disappear for that reason, and the clusters must not be removed.
func uninstalling(l *installation.Lifecycle) func(context.Context, string) error {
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

// fileCall is the name of the call that asks a replica whether it has a file.
const fileCall = "has-cluster-file"

// fileGone returns an error if any replica may still have a file. Each replica reads its own directory, and these do
// not change at the same time.
func (r *Registry) fileGone(ctx context.Context, origin string) error {
	for _, m := range r.Store.Replicas() {
		answer, err := r.group.Call(ctx, m.ID, fileCall, []byte(origin))
		if err != nil {
			return fmt.Errorf("replica %s may still have it: %w", m.ID, err)
		}
		if string(answer) != "" {
			return fmt.Errorf("replica %s still has it", m.ID)
		}
	}
	return nil
}

// handleFileCall answers whether this replica has a file that declares a member cluster.
func (r *Registry) handleFileCall(_ context.Context, _ string, origin []byte) ([]byte, error) {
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

func (r *Registry) followSource(ctx context.Context, d declarationSource) {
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
			r.Log.Warn("cannot read what registers member clusters, retrying", "where", d.place, "needs", d.needs,
				"err", err)
		}
		reported = now
	}
	go contain.Keep(ctx, r.Log, "reading declarations of clusters", func(ctx context.Context) {
		d.follow(ctx, deliver, report)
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
			again = time.After(declareRetry)
		} else if slices.ContainsFunc(all, func(d installation.Declaration) bool { return d.Credentials != nil }) {
			again = time.After(refreshCredentials)
		}
	}
}

// applyDeclarations reconciles the registrations with all declarations of a source. It reports whether that succeeded
// for each of them.
func (r *Registry) applyDeclarations(ctx context.Context, in declarationSource, all []installation.Declaration) (
	done bool) {
	r.declared.setAll(in.place, all)
	var running errgroup.Group // a cluster that does not answer must not delay the others
	for _, d := range all {
		running.Go(func() error {
			return contain.Call(r.Log, "registering "+d.Cluster, func() error { return r.applyDeclaration(ctx, in, d) })
		})
	}
	done = running.Wait() == nil
	gone, why := vanished(r.Store.Clusters(), in.place, r.declared.has)
	if why != "" {
		r.Log.Warn("member clusters are not removed, although their declarations are gone", "why", why)
		return done
	}
	for _, entry := range gone {
		err := in.gone(ctx, entry.Origin)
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

// vanished returns the member clusters that are no longer declared in a place. If most of several declarations are gone
// at once, that is more often a fault than intended. vanished then returns no clusters but a reason, which tells the
// user to remove them.
func vanished(entries []store.Cluster, place string, exists func(origin string) bool) (gone []store.Cluster,
	why string) {
	known, names := 0, []string(nil)
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Origin, place) {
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

// applyDeclaration registers a declared member cluster, if something has changed, and notifies the author of the
// declaration of the result.
func (r *Registry) applyDeclaration(ctx context.Context, in declarationSource, d installation.Declaration) error {
	err := r.registerDeclared(ctx, d)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	result := refusal{}
	notice := member.Notice{APIVersion: d.Object.APIVersion, Kind: d.Object.Kind, Namespace: d.Object.Namespace,
		Name: d.Object.Name, UID: d.Object.UID, Reason: "Registered",
		Text: "member cluster " + d.Cluster + " is registered"}
	if err != nil {
		result = refusal{d.Cluster, err.Error()}
		notice.Warning, notice.Reason = true, "NotRegistered"
		notice.Text = "member cluster " + d.Cluster + " is not registered: " + err.Error()
	}
	if !r.declared.set(d.Origin, result) {
		return err
	}
	if err != nil {
		r.Log.Warn("a declared member cluster is not registered", "cluster", d.Cluster, "origin", d.Origin, "err", err)
	}
	in.notify(notice)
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
	sealed, err := r.sealAccess(d.Cluster, access)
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
