package kube

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// One watch for each of thousands of certificates would cost goroutines and connections on both sides, and all watches
// would restart whenever the API server does. So if many objects of a kind are requested, they share one watch of the
// kind's metadata, called an index. The index only signals when an object must be read again. It stores nothing about
// objects that are not requested.
//
// RBAC may forbid a cluster-wide metadata watch. Each namespace with many requested objects then gets its own index,
// and all other objects keep their individual watches.

const (
	sharedWatchThreshold = 16 // if more objects of one kind are requested, they share a watch
	// forbiddenGracePeriod is how long a watch that has worked before may fail with 403. An API server that is starting
	// may briefly forbid everything.
	forbiddenGracePeriod     = 10 * time.Second
	sharedWatchRetryInterval = 5 * time.Minute
)

// index is a shared metadata watch for one kind, in one namespace or in all. It replaces the individual watches of
// objects that are requested by name. Each such object has a follower in the members map, and the index queues a read
// for that follower when the object changes. Only the runner's loop uses an index.
type index struct {
	kindAndNamespace place
	watch            *follower // watches the metadata; nil until retryAt if the watch was forbidden or too large
	members          map[key]*follower
	readQueue        []*follower // members that must be read

	ready          bool      // the first list has arrived or failed
	revision       string    // resourceVersion of the last list or event; empty if there was none
	minRevision    string    // resourceVersion of the newest consistent read
	minRevisionAt  time.Time // when the newest consistent read began
	forbiddenSince time.Time // when the watch began to fail with 403; zero if it is allowed
	suspended      bool      // the watch is forbidden or holds too much data, so the index has no members
	retryAt        time.Time
}

// reading is the state of a follower that has no watch of its own, and reads its object whenever a shared metadata
// watch reports a change. Only the runner's loop uses it.
type reading struct {
	sharedIndex      *index    // nil if the object has its own watch
	readDue          bool      // the object must be read, or read again
	readInFlight     bool      // a request is in flight
	announced        *string   // the last version that the shared watch reported during the request; nil = none
	consistentReadAt time.Time // when the request began, if it is a consistent read
	backoff          backoff   // only the goroutine of the read uses it
}

// indexOf returns the shared metadata watch that covers an object requested by name, and starts that watch if
// necessary. It returns nil if the object needs a watch of its own.
func (r *runner) indexOf(k *kind, namespace string) *index {
	if !k.namespaced {
		return nil
	}
	places := []place{{kind: k}, {k, namespace}}
	if len(r.scope.Load().Namespaces) > 0 {
		places = places[1:]
	}
	for _, in := range places {
		if r.indexes[in] == nil && r.requestsIn(in) > sharedWatchThreshold {
			r.indexes[in] = &index{kindAndNamespace: in, members: map[key]*follower{}}
			r.startSharedWatch(r.indexes[in])
		}
		if x := r.indexes[in]; x != nil && !x.suspended {
			return x
		}
	}
	return nil
}

func (r *runner) startSharedWatch(x *index) {
	names := *x.kindAndNamespace.kind
	names.metadata, names.trim = true, trimToVersion
	x.watch = &follower{kind: &names, version: names.versions[0], in: x.kindAndNamespace.namespace, feeds: x,
		out:      r.inbox,
		arriving: r.budget.Reserve()}
	x.watch.start(r.ctx, r.api, &r.running)
}

func (r *runner) stopIndex(x *index) {
	if x.watch != nil {
		x.watch.stop()
		r.note(x.watch.what(), nil)
		x.watch = nil
	}
}

// trimToVersion drops all metadata except the namespace, name and resourceVersion, because annotations can contain the
// data of a Secret.
func trimToVersion(o member.Object) {
	if m, ok := o.(*metav1.PartialObjectMetadata); ok {
		m.ObjectMeta = metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Name, ResourceVersion: m.ResourceVersion}
	}
}

// add makes the shared watch responsible for a follower's object, and queues the first read of that object.
func (x *index) add(f *follower) {
	id := key{f.only.Namespace, f.only.Name}
	f.sharedIndex, f.stop = x, func() { delete(x.members, id) }
	x.members[id] = f
	x.queueRead(f)
}

// queueRead queues a read of the follower's object. No read of it is in flight.
func (x *index) queueRead(f *follower) {
	if !f.readDue {
		x.readQueue = append(x.readQueue, f)
	}
	f.readDue = true
}

// handleIndex processes one message from a shared metadata watch: a request's result, a complete list, a change or a
// deletion.
func (r *runner) handleIndex(x *index, d delta) {
	switch {
	case d.result:
		r.handleSharedWatchResult(x, d.failed, time.Now())
		return
	case d.whole:
		r.applySharedWatchList(x, d.objects)
		x.raiseMinRevision(d.revision, x.watch.started)
	case d.changed != nil:
		r.queueReadIfChanged(x, keyOf(d.changed), d.changed.GetResourceVersion())
	case d.lost != nil:
		r.queueReadIfChanged(x, *d.lost, "")
	}
	x.revision = d.revision
}

// applySharedWatchList processes a complete metadata list from a shared watch, and queues reads of the changed objects.
// If the shared watch was suspended until now, the individual watches that stood in for it are stopped.
func (r *runner) applySharedWatchList(x *index, objects []member.Object) {
	versions := make(map[key]string, len(x.members))
	for _, o := range objects {
		if x.members[keyOf(o)] != nil {
			versions[keyOf(o)] = o.GetResourceVersion()
		}
	}
	for id := range x.members {
		r.queueReadIfChanged(x, id, versions[id])
	}
	if x.suspended {
		for ref, f := range r.single {
			if f.sharedIndex == nil && f.kind == x.kindAndNamespace.kind &&
				x.kindAndNamespace.covers(key{ref.Namespace, ref.Name}) {
				r.stopSingle(f)
			}
		}
	}
	x.ready, x.suspended = true, false
}

// queueReadIfChanged queues a read of a requested object if the given resourceVersion differs from the one that the
// sink has. An empty version means that the object does not exist. If a read is in flight, finishRead compares, because
// the response often has that version: a watch that lags reports a new Secret while it is read for the first time.
func (r *runner) queueReadIfChanged(x *index, id key, version string) {
	f := x.members[id]
	if f == nil {
		return
	}
	if f.readInFlight {
		f.announced = &version
		return
	}
	delivered := ""
	r.mu.Lock()
	if o := r.kept[f.kind].objects[id]; o != nil {
		delivered = o.ResourceVersion
	}
	r.mu.Unlock()
	if delivered != version {
		x.queueRead(f)
	}
}

// handleSharedWatchResult processes the success or failure of a request made by a shared metadata watch.
func (r *runner) handleSharedWatchResult(x *index, err error, now time.Time) {
	if needsNoReport(err) {
		return
	}
	forbidden := apierrors.IsForbidden(err)
	if !forbidden {
		x.forbiddenSince = time.Time{}
	} else if x.forbiddenSince.IsZero() {
		x.forbiddenSince = now
	}
	if errors.Is(err, kubeclient.ErrFull) ||
		forbidden && (x.revision == "" || now.Sub(x.forbiddenSince) >= forbiddenGracePeriod) {
		r.suspendSharedWatch(x, err, now)
		return
	}
	r.note(x.watch.what(), err)
	x.ready = x.ready || err != nil
}

// suspendSharedWatch stops a shared metadata watch for sharedWatchRetryInterval. followWanted then starts other watches
// for the objects that it covered.
func (r *runner) suspendSharedWatch(x *index, why error, now time.Time) {
	if !x.suspended {
		r.log.Info("cannot watch the metadata of a kind, so its requested objects are watched separately",
			"what", x.watch.what(), "err", kubeclient.SanitizeError(why))
	}
	r.stopIndex(x)
	for _, f := range x.members {
		r.stopSingle(f)
	}
	*x = index{kindAndNamespace: x.kindAndNamespace, members: x.members, suspended: true,
		retryAt: now.Add(sharedWatchRetryInterval)}
}

// runIndexes maintains the shared metadata watches. It starts their queued reads, stops the watches that cover no
// requested objects, and restarts suspended watches whose retry is due.
func (r *runner) runIndexes(now time.Time) {
	for in, x := range r.indexes {
		switch {
		case len(x.members) == 0 && r.requestsIn(in) == 0:
			r.stopIndex(x)
			delete(r.indexes, in)
		case x.watch == nil && !now.Before(x.retryAt):
			r.startSharedWatch(x)
		case x.ready:
			r.startReads(x)
		}
	}
}

func (r *runner) startReads(x *index) {
	for len(x.readQueue) > 0 && r.reads < parallelReads {
		f := x.readQueue[0]
		x.readQueue[0], x.readQueue = nil, x.readQueue[1:]
		if !r.current(f) {
			continue
		}
		changed, revision := f.synced, x.minRevisionFor(f)
		f.readDue, f.readInFlight, f.consistentReadAt = false, true, time.Time{}
		if revision == "" {
			f.consistentReadAt = time.Now()
		}
		r.reads++
		r.running.Go(func() {
			err := contain.Call(r.log, "reading an object by name", func() error {
				return f.readOnce(r.ctx, r.api, revision, changed)
			})
			wait, slot := time.Duration(0), time.Duration(0)
			next := f.backoff.after(err, reconfirm)
			if err != nil { // Holding the slot for a while limits the rate of all failing reads.
				wait, slot = next, max(reconfirm, retryAfter(err))
			}
			pause(r.ctx, slot)
			r.post(func() { r.reads-- })
			pause(r.ctx, wait-slot)
			r.post(func() { r.finishRead(f, err) })
		})
	}
}

// minRevisionFor returns the lowest resourceVersion that the next read of a requested object may return, or "" if it
// must be a consistent read. The response must be at least as recent as the moment when the object was requested. The
// position of the shared watch is not enough: the watch may lag, and the replica that handled the object before may
// have read a later version.
func (x *index) minRevisionFor(f *follower) (revision string) {
	if x.minRevision == "" || x.minRevisionAt.Before(f.started) {
		return ""
	}
	revision = x.minRevision
	for _, other := range []string{x.revision, f.revision} {
		if kubeclient.IsOlder(revision, other) {
			revision = other
		}
	}
	return revision
}

// raiseMinRevision records the resourceVersion of a consistent read. Objects that were requested before the read began,
// possibly thousands, then need no consistent read of their own.
func (x *index) raiseMinRevision(revision string, began time.Time) {
	if revision != "" && began.After(x.minRevisionAt) {
		x.minRevision, x.minRevisionAt = revision, began
	}
}

// finishRead handles a completed read. It queues another read if this read failed or may be outdated.
func (r *runner) finishRead(f *follower, err error) {
	announced := f.announced
	f.readInFlight, f.announced = false, nil
	if err == nil {
		f.sharedIndex.raiseMinRevision(f.revision, f.consistentReadAt)
	}
	switch {
	case !r.current(f):
	case err != nil:
		f.sharedIndex.queueRead(f)
	case announced != nil:
		r.queueReadIfChanged(f.sharedIndex, key{f.only.Namespace, f.only.Name}, *announced)
	}
}

// readOnce reads the follower's object with a list request, because RBAC does not grant get. The response is not older
// than the given revision, and the shared metadata watch reports every later change. Unlike a consistent read, a read
// at a revision needs no request to etcd.
//
// The boolean argument says that the object was read before and has changed since. The object's last field manager is
// then reported as the author of the change.
func (f *follower) readOnce(ctx context.Context, a *api, revision string, changed bool) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	defer func() { _ = f.arriving.Release() }()
	client := a.listWatch(f.arriving, f.kind, f.version, f.only.Namespace, f.only.Name, func(error) {})
	list, err := client.ListWithContext(ctx, metav1.ListOptions{ResourceVersion: revision})
	if apierrors.IsTimeout(err) { // the cache of this API server has not reached the revision
		list, err = client.ListWithContext(ctx, metav1.ListOptions{})
	}
	d := delta{whole: true, size: f.arriving.Size()}
	if err == nil {
		d.revision = list.(metav1.ListInterface).GetResourceVersion()
		err = meta.EachListItem(list, func(in runtime.Object) error {
			if changed {
				d.by = lastManager(in)
			}
			if o, ok := f.kind.shape(in); ok {
				d.objects = append(d.objects, o)
			}
			return nil
		})
	}
	f.report(err)
	if err == nil {
		f.put(d)
	}
	return err
}
