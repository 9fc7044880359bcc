package kube

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// requests holds the objects that are requested by name. Source.mu guards it.
type requests struct {
	wanted     map[member.Ref]bool
	counts     map[place]int       // of wanted, in the whole cluster and in each namespace
	unfollowed map[member.Ref]bool // wanted, and without a follower
	// Removed from wanted since followWanted last ran. If they are requested again, they are delivered again.
	unwanted map[member.Ref]bool
}

func newRequests() requests {
	return requests{wanted: map[member.Ref]bool{}, counts: map[place]int{}, unfollowed: map[member.Ref]bool{},
		unwanted: map[member.Ref]bool{}}
}

// setWanted adds or removes a request. It ignores kinds that are not read by name.
func (q *requests) setWanted(ref member.Ref, wanted bool) {
	k := kindOf(ref.Kind)
	if k == nil || !k.byName || q.wanted[ref] == wanted {
		return
	}
	by := 1
	if wanted {
		q.wanted[ref], q.unfollowed[ref] = true, true
	} else {
		delete(q.wanted, ref)
		delete(q.unfollowed, ref)
		q.unwanted[ref], by = true, -1
	}
	for _, in := range []place{{kind: k}, {k, ref.Namespace}} {
		if q.counts[in] += by; q.counts[in] == 0 {
			delete(q.counts, in)
		}
	}
}

func (s *Source) requestsIn(in place) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[in]
}

// Want implements member.OnDemandSource.
func (s *Source) Want(refs []member.Ref) {
	now := make(map[member.Ref]bool, len(refs))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ref := range refs {
		now[ref] = true
		s.setWanted(ref, true)
	}
	for ref := range s.wanted {
		s.setWanted(ref, now[ref])
	}
	s.inbox.signal()
}

// Request implements member.Requester.
func (s *Source) Request(added, dropped []member.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ref := range dropped {
		s.setWanted(ref, false)
	}
	for _, ref := range added {
		s.setWanted(ref, true)
	}
	s.inbox.signal()
}

// followWanted starts a follower for every requested object that has none, and stops those of objects that are no
// longer requested.
func (r *runner) followWanted() {
	if r.wrongCluster {
		return
	}
	r.mu.Lock()
	unfollowed, unwanted := r.unfollowed, r.unwanted
	r.unfollowed, r.unwanted = map[member.Ref]bool{}, map[member.Ref]bool{}
	for ref := range unwanted {
		r.kept[kindOf(ref.Kind)].drop(key{ref.Namespace, ref.Name})
	}
	r.mu.Unlock()
	if len(unwanted) > 0 { // What was read before a request does not answer it.
		r.events = slices.DeleteFunc(r.events, func(e member.Event) bool { return unwanted[e.Ref()] })
	}
	r.requested = time.Now()
	for ref := range unwanted {
		if f := r.single[ref]; f != nil {
			f.stop()
			delete(r.single, ref)
		}
		delete(r.answered, ref)
		r.note(nameOf(ref), nil)
	}
	for ref := range unfollowed {
		if r.single[ref] == nil {
			r.followSingle(ref)
		}
	}
}

// followSingle starts the follower of a requested object. If its kind is not served, or not discovered yet, the next
// call of followWanted tries again.
func (r *runner) followSingle(ref member.Ref) {
	k := kindOf(ref.Kind)
	version := k.versions[0]
	if k.optional {
		r.mu.Lock()
		version = r.versions[k]
		r.mu.Unlock()
	}
	if version == "" {
		r.markUnfollowed(ref)
		return
	}
	f := &follower{kind: k, version: version, only: &ref, out: r.inbox, arriving: r.budget.Reserve(),
		ended: r.ctx.Done(), started: r.requested}
	r.single[ref] = f
	if x := r.indexOf(k, ref.Namespace); x != nil {
		x.add(f)
	} else {
		f.start(r.ctx, r.api, &r.running)
	}
}

// stopSingle stops the follower of a requested object. followWanted starts a new one.
func (r *runner) stopSingle(f *follower) {
	f.stop()
	delete(r.single, *f.only)
	r.markUnfollowed(*f.only)
}

func (s *Source) markUnfollowed(ref member.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wanted[ref] {
		s.unfollowed[ref] = true
	}
}

// stopSingles stops the followers of all requested objects, and their indexes.
func (r *runner) stopSingles() {
	for _, f := range r.single {
		r.stopSingle(f)
	}
	for _, x := range r.indexes {
		r.stopIndex(x)
	}
	clear(r.indexes)
}

// nameOf returns the name of a requested object in problems.
func nameOf(ref member.Ref) string { return ref.Kind + " " + ref.Namespace + "/" + ref.Name }

// applySingle applies the complete list of a single-object follower: the object, or nothing if it does not exist.
// by is who changed it, "" = unknown.
func (r *runner) applySingle(ref member.Ref, objects []member.Object, by string) {
	k := kindOf(ref.Kind)
	id := key{ref.Namespace, ref.Name}
	r.mu.Lock()
	_, had := r.kept[k].objects[id]
	lacks := had && len(objects) == 0
	if lacks { // verify checks which cluster has answered
		r.kept[k].gone[id] = unlisted
	}
	r.mu.Unlock()
	if lacks {
		return
	}
	r.answered[ref] = true
	if len(objects) == 0 {
		r.events = append(r.events, member.Event{Kind: k.name, Namespace: ref.Namespace,
			Name: ref.Name})
		return
	}
	r.mu.Lock()
	_, err := r.kept[k].upsert(objects[0])
	r.mu.Unlock()
	r.recordCrowded(r.single[ref], err)
	if err == nil {
		r.emit(k, objects[0], by)
	}
}

// reportDenied reports once that a requested object may not be read, so that the component that requested it can show
// this to its users. The known version of the object is kept.
func (r *runner) reportDenied(f *follower, err error) {
	if f.only == nil || !f.isNewlyDenied(err) {
		return
	}
	f.denied = true
	r.events = append(r.events, member.Event{Kind: f.kind.name, Namespace: f.only.Namespace,
		Name: f.only.Name, Unknown: true, Denied: true})
}
