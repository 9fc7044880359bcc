package kube

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Intervals of Run.
const (
	identifyEvery = 30 * time.Second // interval at which the identity of the cluster is checked
	rediscover    = 5 * time.Minute  // interval of discovery while the watch of CRDs works, for built-in kinds
	// reconfirm is the shortest interval between retries of a failed request, or of a failed identity check.
	reconfirm = time.Second
)

// runner is the state of one Run. Only the loop changes it.
type runner struct {
	*Source
	ctx          context.Context
	sink         func([]member.Event, bool, record.Marks)
	running      sync.WaitGroup
	id           types.UID // of the cluster
	followed     map[place]*follower
	single       map[member.Ref]*follower
	indexes      map[place]*index
	reads        int       // in flight, of members of indexes
	requested    time.Time // when followWanted last took the requests
	discovered   time.Time // when the last discovery began that has succeeded for every kind
	guessed      bool      // kinds whose discovery fails are followed anyway
	lastListed   time.Time // when firstListGracePeriod last began
	wrongCluster bool      // all followers are stopped until the known cluster answers
	events       []member.Event
	fresh        []member.Object // routes in events that are new or have a new generation
	announced    bool            // sink was called with synced = true

	crowded  map[*follower]bool // followers whose objects did not fit into the budget
	relisted time.Time          // time of their last relist
	flooding map[*follower]bool // followers whose changes are delayed

	redefined redefinitions

	inquiries map[topic]*inquiry
	fetches   map[string]*fetch // by the namespace of the routes that wait
}

// Run implements member.Source.
func (s *Source) Run(ctx context.Context, sink func(events []member.Event, synced bool)) error {
	announced := false
	return s.RunMarked(ctx, func(events []member.Event, synced bool, _ record.Marks) {
		if len(events) > 0 || synced != announced {
			announced = synced
			sink(events, synced)
		}
	})
}

// RunMarked implements member.Marking.
func (s *Source) RunMarked(ctx context.Context, sink func([]member.Event, bool, record.Marks)) error {
	ctx, stop := context.WithCancel(ctx)
	r := &runner{Source: s, ctx: ctx, sink: sink, followed: map[place]*follower{},
		single: map[member.Ref]*follower{}, indexes: map[place]*index{},
		crowded: map[*follower]bool{}, flooding: map[*follower]bool{}}
	r.events = s.postponed
	defer func() { s.postponed = r.events }()
	defer r.running.Wait()
	defer stop()
	defer r.stopSingles() // the next Run follows them again
	stopEvents, err := s.sendEvents(ctx)
	if err != nil {
		return err
	}
	defer stopEvents()
	if !r.identify() {
		return nil
	}
	r.dropUnscoped()
	r.running.Go(func() { contain.Keep(ctx, r.log, "discovering kinds", func(context.Context) { r.discover() }) })
	r.running.Go(func() { contain.Keep(ctx, r.log, "probing watches", r.probe) })
	r.running.Go(func() { contain.Keep(ctx, r.log, "trying streamed lists", r.tryStreaming) })
	r.running.Go(func() { contain.Keep(ctx, r.log, "auditing watches", r.audit) })
	for _, k := range kinds {
		if !k.custom && !k.byName {
			r.follow(k, k.versions[0])
		}
	}
	for {
		r.waitAndProcess()
		select {
		case <-ctx.Done():
			return nil
		case <-s.inbox.wake:
		case <-r.recheck():
		}
	}
}

// recheck returns a channel that fires when the loop must run without a new event: to skip kinds, or to relist objects
// that did not fit into the budget or whose CRD has changed.
func (r *runner) recheck() <-chan time.Time {
	if !r.announced || len(r.redefined.due) > 0 {
		return time.After(reconfirm)
	}
	if len(r.crowded) > 0 {
		return time.After(relist)
	}
	return nil
}

// hasDoubts reports whether deletions of a kind are waiting to be confirmed. It locks mu, because an operator may
// release held deletions at the same time.
func (r *runner) hasDoubts(k *kind) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.kept[k].hasDoubts()
}

// follow starts the followers of a kind, one for each place where its objects are read.
func (r *runner) follow(k *kind, version string) {
	if r.only != nil && !slices.Contains(r.only, k.name) {
		return
	}
	r.mu.Lock()
	r.versions[k] = version
	r.mu.Unlock()
	for _, in := range r.places(k) {
		r.followIn(in, version)
	}
}

func (r *runner) followIn(in place, version string) {
	f := &follower{kind: in.kind, version: version, in: in.namespace, out: r.inbox, arriving: r.budget.Reserve()}
	r.followed[in] = f
	f.start(r.ctx, r.api, &r.running)
}

// followerOf returns the follower that reads a kind in a namespace, or nil.
func (r *runner) followerOf(k *kind, namespace string) *follower {
	return cmp.Or(r.followed[place{kind: k}], r.followed[place{k, namespace}])
}

// waitAndProcess processes the inbox, and delivers the resulting events in one call.
func (r *runner) waitAndProcess() {
	for _, d := range r.inbox.take() {
		switch {
		case d.call != nil:
			if d.caller == r {
				d.call()
			}
		case r.isForeign(d.id) && (d.served != nil || r.current(d.from)):
			r.disconnect(kubeclient.WrongCluster(d.id, r.id))
		case d.served != nil:
			r.handleDiscovery(d)
		case !r.current(d.from):
		case d.flood:
			r.flooding[d.from] = true
		case d.behind || d.resumed:
			d.from.behind = d.behind
		case !r.advance(d):
		case d.from.feeds != nil:
			r.handleIndex(d.from.feeds, d)
		case d.result:
			r.handleResult(d.from, d.failed)
		default:
			r.handleDelta(d)
		}
	}
	r.skipUnlisted(time.Now())
	r.relistCrowded(time.Now())
	r.relistRedefined(time.Now())
	r.checkFloods()
	r.followWanted()
	r.runIndexes(time.Now())
	r.confirm()
	r.fetchMissingBackends()
	r.deliver()
	r.answerRelistings()
}

// current reports whether a follower is still in use. Deltas of a stopped follower are stale.
func (r *runner) current(f *follower) bool {
	if f.feeds != nil {
		return f.feeds.watch == f
	}
	if f.only != nil {
		return r.single[*f.only] == f
	}
	return r.followed[place{f.kind, f.in}] == f
}

// handleResult processes the outcome of a follower's request.
func (r *runner) handleResult(f *follower, err error) {
	what := f.what()
	f.recordOutcome(err)
	if needsNoReport(err) {
		return
	}
	if apierrors.IsForbidden(err) && r.namespaceGone(f) {
		if !f.synced || r.keeps(f) {
			r.list(delta{from: f, whole: true})
		}
		err, f.failures = nil, 0
	}
	r.note(what, err)
	r.reportDenied(f, err)
	r.skipNewer(f, err)
	unanswered := (*url.Error)(nil)
	if (f.kind.custom || f.kind.optional) && apierrors.IsNotFound(err) || errors.As(err, &unanswered) && r.Connected() {
		r.rediscover()
	}
	if f.kind.name == kindCRD && apierrors.IsForbidden(err) {
		f.synced = true // not required: CRDs only show the version of the Gateway API
	}
}

// needsNoReport reports whether a request has failed only because its reflector must relist, or was stopped.
func needsNoReport(err error) bool {
	return apierrors.IsResourceExpired(err) || apierrors.IsGone(err) || errors.Is(err, context.Canceled)
}

// handleDelta processes what a follower observed.
func (r *runner) handleDelta(d delta) {
	k := d.from.kind
	d.from.denied, d.from.failures = false, 0
	switch {
	case d.whole && d.from.only != nil:
		r.applySingle(*d.from.only, d.objects, d.by)
		d.from.synced = true
	case d.whole:
		r.list(d)
	case d.changed != nil:
		if !r.relevant(k, d.changed) {
			return
		}
		r.recordRoute(k, d.changed)
		var changed bool
		var err error
		r.locked(func() { changed, err = r.kept[k].upsert(d.changed) })
		if err != nil {
			r.recordCrowded(d.from, err)
		}
		if changed {
			r.emit(k, d.changed, d.by)
		}
	case d.lost != nil:
		r.mu.Lock()
		r.kept[k].markMissing(*d.lost)
		r.mu.Unlock()
	}
}

// list applies a complete list of a kind. The objects that it lacks stay until verify has checked them.
func (r *runner) list(d delta) {
	k := d.from.kind
	objects := slices.DeleteFunc(d.objects, func(o member.Object) bool { return !r.relevant(k, o) })
	for _, o := range objects {
		r.recordRoute(k, o)
	}
	var changed []member.Object
	var err error
	r.locked(func() {
		r.kept[k].tallyIn(d.from.in).newest = 0
		changed, err = r.kept[k].replace(objects, d.from.covers, k.suspicious)
	})
	r.recordCrowded(d.from, err)
	for _, o := range changed {
		r.emit(k, o, "")
	}
	r.reportMissing(d.from)
	d.from.behind, d.from.listedAt = false, time.Now()
	if !d.from.synced {
		d.from.synced = true
		r.extendGracePeriod(k)
		r.note(d.from.firstList(), nil)
	}
	r.holdLostAccess(d.from)
	if r.unknown[k] && r.listed(k) {
		delete(r.unknown, k)
		r.events = append(r.events, unknownKind(k, false))
	}
}

// locked calls f with mu, and releases that even if an object makes f panic.
func (r *runner) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// emit adds the event of a created or updated object; by is who changed it, "" = unknown.
func (r *runner) emit(k *kind, o member.Object, by string) {
	r.events = append(r.events, member.Event{Kind: k.name, Namespace: o.GetNamespace(),
		Name: o.GetName(), Object: o, By: by})
}

// deliver passes the collected events to the sink, and reports whether every kind has been listed.
func (r *runner) deliver() {
	later := slices.Concat(r.postponeForBackends(), r.checkAccess())
	defer func() { r.events = later }()
	synced := r.complete() && (r.announced || len(later) == 0)
	moved, doubts := r.mark(later), r.noteDoubts(later)
	if len(r.events) == 0 && (!synced || r.announced && !moved && !doubts) {
		return
	}
	r.events = newest(r.events)
	slices.SortStableFunc(r.events, func(a, b member.Event) int { return rank[a.Kind] - rank[b.Kind] })
	r.mu.Lock()
	r.synced, r.classesSkipped = synced, r.unknown[classKind] && !r.missing[classKind]
	r.events = slices.DeleteFunc(r.events, func(e member.Event) bool { return r.unwanted[e.Ref()] })
	for i, e := range r.events {
		r.events[i].Packed = r.packed(e)
	}
	r.mu.Unlock()
	r.noteUnreadable(r.events)
	r.sink(r.events, synced, r.marks)
	r.announced = synced
}

// postpone removes the events that must wait from r.events, and returns them.
func (r *runner) postpone(waits func(member.Event) bool) (later []member.Event) {
	r.events = slices.DeleteFunc(newest(r.events), func(e member.Event) bool {
		if !waits(e) {
			return false
		}
		later = append(later, e)
		return true
	})
	return later
}

// packed returns the kept form of an event's object, or nil if another version is kept. The caller holds mu.
func (r *runner) packed(e member.Event) *member.Compact {
	if e.Object == nil {
		return nil
	}
	kept := r.kept[kindOf(e.Kind)].objects[key{e.Namespace, e.Name}]
	if kept == nil || kept.ResourceVersion != e.Object.GetResourceVersion() {
		return nil
	}
	return kept
}

// newest returns the last event of each object.
func newest(events []member.Event) []member.Event {
	last := make(map[member.Ref]int, len(events))
	for i, e := range events {
		last[e.Ref()] = i
	}
	if len(last) == len(events) {
		return events
	}
	out := make([]member.Event, 0, len(last))
	for i, e := range events {
		if last[e.Ref()] == i {
			out = append(out, e)
		}
	}
	return out
}

// complete reports whether every served kind has been listed completely at least once, or was reported as unknown.
func (r *runner) complete() bool {
	if r.announced {
		return true
	}
	if r.discovered.IsZero() && !r.guessed {
		return false
	}
	for _, f := range r.followed {
		if !f.synced && !f.denied && !f.skipped && (f.kind != access || !r.hidden[f.in]) {
			return false
		}
	}
	return true
}
