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
	"github.com/fleetgate/fleetgate/cluster/internal/hedge"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// A watch for each of thousands of certificates would cost goroutines and connections on both sides, and all would
// start again after each restart of the API server. So many requested objects of a kind share one watch of that kind's
// metadata, which only tells when to read one of them again. Nothing is kept of objects that are not requested.
//
// RBAC may forbid that watch for the whole cluster. Namespaces with many requested objects then get one each, and all
// other objects keep a watch of their own.

const (
	manyRequests = 16 // above this many requests of one kind, they share a watch
	// An API server that is starting may forbid everything for a moment, so a watch that has worked gets this long.
	forbiddenPatience = 10 * time.Second
	retryRefused      = 5 * time.Minute
)

// index tells the followers of requested objects in one place when to read them. Only the loop uses it.
type index struct {
	in      place
	watch   *follower // watches the metadata; nil = refused, until retry
	members map[key]*follower
	queue   []*follower // members that must be read

	ready     bool      // the first list has arrived or failed
	revision  string    // resourceVersion of the last list or event, "" = none
	floor     string    // resourceVersion of the newest consistent read
	floorAt   time.Time // when that began
	forbidden time.Time // since when the watch is forbidden, zero = it is not
	refused   bool      // the index has no members: its watch is forbidden or exceeds the budget
	retry     time.Time
}

// reading is the state of an object that is read when its index says so. Only the loop uses it.
type reading struct {
	via        *index    // nil = the object has a watch of its own
	due        bool      // the object must be read, or read again
	active     bool      // a request is in flight
	consistent time.Time // when it began, if it is a consistent read
}

// indexOf returns the index that serves a requested object, and starts it if necessary. It returns nil if the object
// needs a watch of its own.
func (r *runner) indexOf(k *kind, namespace string) *index {
	if !k.namespaced {
		return nil
	}
	places := []place{{kind: k}, {k, namespace}}
	if len(r.scope.Load().Namespaces) > 0 {
		places = places[1:]
	}
	for _, in := range places {
		if r.indexes[in] == nil && r.requestsIn(in) > manyRequests {
			r.indexes[in] = &index{in: in, members: map[key]*follower{}}
			r.startIndex(r.indexes[in])
		}
		if x := r.indexes[in]; x != nil && !x.refused {
			return x
		}
	}
	return nil
}

func (r *runner) startIndex(x *index) {
	names := *x.in.kind
	names.metadata, names.trim = true, trimToVersion
	x.watch = &follower{kind: &names, version: names.versions[0], in: x.in.namespace, feeds: x, out: r.inbox,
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

// trimToVersion keeps the name and the version of an object. Annotations can contain the data of a Secret.
func trimToVersion(o member.Object) {
	if m, ok := o.(*metav1.PartialObjectMetadata); ok {
		m.ObjectMeta = metav1.ObjectMeta{Namespace: m.Namespace, Name: m.Name, ResourceVersion: m.ResourceVersion}
	}
}

// add makes a follower a member, and queues its first read.
func (x *index) add(f *follower) {
	id := key{f.only.Namespace, f.only.Name}
	f.via, f.stop = x, func() { delete(x.members, id) }
	x.members[id] = f
	x.markDue(f)
}

// markDue queues a read. If one is in flight, its answer may be outdated, and the next one is queued after it.
func (x *index) markDue(f *follower) {
	if !f.due && !f.active {
		x.queue = append(x.queue, f)
	}
	f.due = true
}

// handleIndex processes what the watch of an index observed.
func (r *runner) handleIndex(x *index, d delta) {
	switch {
	case d.result:
		r.handleIndexResult(x, d.failed, time.Now())
		return
	case d.whole:
		r.listIndex(x, d.objects)
		x.raiseFloor(d.revision, x.watch.started)
	case d.changed != nil:
		r.compareVersion(x, keyOf(d.changed), d.changed.GetResourceVersion())
	case d.lost != nil:
		r.compareVersion(x, *d.lost, "")
	}
	x.revision = d.revision
}

// listIndex applies a complete list. An index that was refused takes over the objects that have a watch of their own.
func (r *runner) listIndex(x *index, objects []member.Object) {
	versions := make(map[key]string, len(x.members))
	for _, o := range objects {
		if x.members[keyOf(o)] != nil {
			versions[keyOf(o)] = o.GetResourceVersion()
		}
	}
	for id := range x.members {
		r.compareVersion(x, id, versions[id])
	}
	if x.refused {
		for ref, f := range r.single {
			if f.via == nil && f.kind == x.in.kind && x.in.covers(key{ref.Namespace, ref.Name}) {
				r.stopSingle(f)
			}
		}
	}
	x.ready, x.refused = true, false
}

// compareVersion queues a read of a member unless the given version, "" = absent, is the one that was delivered.
func (r *runner) compareVersion(x *index, id key, version string) {
	f := x.members[id]
	if f == nil {
		return
	}
	delivered := ""
	r.mu.Lock()
	if o := r.kept[f.kind].objects[id]; o != nil {
		delivered = o.ResourceVersion
	}
	r.mu.Unlock()
	if f.active || delivered != version {
		x.markDue(f)
	}
}

// handleIndexResult processes the outcome of a request of an index's watch.
func (r *runner) handleIndexResult(x *index, err error, now time.Time) {
	if needsNoReport(err) {
		return
	}
	forbidden := apierrors.IsForbidden(err)
	if !forbidden {
		x.forbidden = time.Time{}
	} else if x.forbidden.IsZero() {
		x.forbidden = now
	}
	if errors.Is(err, kubeclient.ErrFull) ||
		forbidden && (x.revision == "" || now.Sub(x.forbidden) >= forbiddenPatience) {
		r.refuseIndex(x, err, now)
		return
	}
	r.note(x.watch.what(), err)
	x.ready = x.ready || err != nil
}

// refuseIndex gives up an index for a while. followWanted finds other followers for its members.
func (r *runner) refuseIndex(x *index, why error, now time.Time) {
	if !x.refused {
		r.log.Info("cannot watch the metadata of a kind, so its requested objects are watched separately",
			"what", x.watch.what(), "err", kubeclient.SanitizeError(why))
	}
	r.stopIndex(x)
	for _, f := range x.members {
		r.stopSingle(f)
	}
	*x = index{in: x.in, members: x.members, refused: true, retry: now.Add(retryRefused)}
}

// runIndexes starts the reads that are due, stops indexes without requests, and tries refused ones again.
func (r *runner) runIndexes(now time.Time) {
	for in, x := range r.indexes {
		switch {
		case len(x.members) == 0 && r.requestsIn(in) == 0:
			r.stopIndex(x)
			delete(r.indexes, in)
		case x.watch == nil && !now.Before(x.retry):
			r.startIndex(x)
		case x.ready:
			r.startReads(x)
		}
	}
}

func (r *runner) startReads(x *index) {
	for len(x.queue) > 0 && r.reads < parallelReads {
		f := x.queue[0]
		x.queue[0], x.queue = nil, x.queue[1:]
		if !r.current(f) {
			continue
		}
		changed, revision := f.synced, x.floorFor(f)
		f.due, f.active, f.consistent = false, true, time.Time{}
		if revision == "" {
			f.consistent = time.Now()
		}
		r.reads++
		r.running.Go(func() {
			err := contain.Call(r.log, "reading an object by name", func() error {
				return f.readOnce(r.ctx, r.api, revision, changed)
			})
			if err != nil { // the pause limits the rate of failing requests
				select {
				case <-time.After(reconfirm):
				case <-r.ctx.Done():
				}
			}
			f.put(delta{read: true, failed: err})
		})
	}
}

// floorFor returns the resourceVersion that the next read of a member must reach, "" = the newest. The watch of the
// index may lag, and the shard's last owner may have read a later version. So the answer must be as new as the request.
func (x *index) floorFor(f *follower) (revision string) {
	if x.floor == "" || x.floorAt.Before(f.started) {
		return ""
	}
	revision = x.floor
	for _, other := range []string{x.revision, f.revision} {
		if kubeclient.IsOlder(revision, other) {
			revision = other
		}
	}
	return revision
}

// raiseFloor takes the result of a consistent read. Thousands of requests that came before it need none of their own.
func (x *index) raiseFloor(revision string, began time.Time) {
	if revision != "" && began.After(x.floorAt) {
		x.floor, x.floorAt = revision, began
	}
}

// finishRead processes the end of a read, and queues the next one if it has failed or may be outdated.
func (r *runner) finishRead(f *follower, err error) {
	r.reads--
	again := f.due || err != nil
	f.due, f.active = false, false
	if err == nil {
		f.via.raiseFloor(f.revision, f.consistent)
	}
	if again && r.current(f) {
		f.via.markDue(f)
	}
}

// readOnce reads the follower's object with a list, because RBAC grants no get. The answer is not older than revision,
// and the index reports every later change. Unlike the newest version, that needs no request to etcd. changed means
// that the object was read before, so that its last manager has made a change.
func (f *follower) readOnce(ctx context.Context, a *api, revision string, changed bool) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	defer func() { _ = f.arriving.Release() }()
	client := a.listWatch(f.arriving, f.kind, f.version, f.only.Namespace, f.only.Name, func(error) {})
	read := func(ctx context.Context) (runtime.Object, error) {
		list, err := client.ListWithContext(ctx, metav1.ListOptions{ResourceVersion: revision})
		if apierrors.IsTimeout(err) { // the cache of this API server has not reached the revision
			return client.ListWithContext(ctx, metav1.ListOptions{})
		}
		return list, err
	}
	var list runtime.Object
	var err error
	if changed {
		list, err = hedge.Do(ctx, read, func(runtime.Object) { _ = f.arriving.Release() })
	} else { // A new owner reads thousands, which must not multiply on a slow server.
		list, err = read(ctx)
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
