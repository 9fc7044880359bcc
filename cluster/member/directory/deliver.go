package directory

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/event"
)

// delivered is the state of an object that the sink received last.
type delivered struct {
	hash, specHash string
	identity       store.Identity
}

// flush delivers the changes, and reports whether there is more to deliver immediately. If identities cannot be
// obtained, it retries later, because an object without its identity would get the wrong precedence.
func (r *runner) flush(ctx context.Context) (again bool) {
	now := r.cfg.Now()
	if now.Before(r.retry) {
		return false
	}
	r.retry = time.Time{}
	attempt := r.nextBatch()
	plan := r.plan(attempt)
	synced := r.synced || r.files.complete() // as of the plan, because files may change during the request
	identities, err := r.identifyUnlessStale(ctx, plan)
	if err != nil {
		maps.Copy(r.unsent, attempt)
		r.doubt(plan)
		if errors.Is(err, errStale) {
			return true
		}
		if ctx.Err() == nil {
			r.log.Error("cannot obtain the identities of objects: their changes are delayed", "objects", len(plan),
				"error", err)
		}
		r.retry = now.Add(identifyRetry)
		return false
	}
	events, gone := r.commit(plan, identities)
	doubts, cleared := r.unknownEvents()
	if events = append(events, doubts...); len(events) > 0 || synced && !r.synced {
		r.sink(events, synced)
	}
	r.forgetStatus(gone, len(r.unknown) == 0 && (cleared || synced && !r.synced))
	r.saveBackup(synced && !r.synced)
	r.synced = synced
	r.markDelivered(attempt)
	return len(r.unsent) > 0
}

// nextBatch removes the objects to deliver next from unsent. After the first delivery, EndpointSlices are delivered
// first, in a batch of their own, since they need no identity.
func (r *runner) nextBatch() map[member.Ref]bool {
	endpoints := map[member.Ref]bool{}
	for key := range r.unsent {
		if key.Kind == endpointSlice {
			endpoints[key] = true
		}
	}
	all := r.unsent
	if len(endpoints) == 0 || len(endpoints) == len(all) || !r.synced {
		r.unsent = map[member.Ref]bool{}
		return all
	}
	for key := range endpoints {
		delete(r.unsent, key)
	}
	return endpoints
}

const endpointSlice = "EndpointSlice"

// step is one object to deliver. A nil desired means that the object was deleted.
type step struct {
	key     member.Ref
	desired *manifest.Entry
	before  delivered
}

// specHash returns "" for a deleted object.
func specHash(desired *manifest.Entry) string {
	if desired == nil {
		return ""
	}
	return desired.SpecHash
}

// plan returns the steps from the delivered state to the desired one, for the objects that may have changed.
func (r *runner) plan(changed map[member.Ref]bool) []step {
	var plan []step
	for key := range changed {
		before, was := r.delivered[key]
		switch e := r.files.inventory.desired[key]; {
		case e != nil && (!was || e.Hash != before.hash):
			plan = append(plan, step{key, e, before})
		case e == nil && was:
			plan = append(plan, step{key, nil, before})
		}
	}
	sortSteps(plan)
	return plan
}

func sortSteps(plan []step) {
	slices.SortFunc(plan, func(a, b step) int { return manifest.Compare(a.key, b.key) })
}

// commit records the plan as delivered, and returns its events. gone holds the UIDs of the deleted objects.
func (r *runner) commit(plan []step, identities []store.Identity) (events []member.Event, gone map[member.Ref]string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	gone = map[member.Ref]string{}
	for i, s := range plan {
		e := member.Event{Kind: s.key.Kind, Namespace: s.key.Namespace, Name: s.key.Name}
		if s.desired == nil {
			delete(r.delivered, s.key)
			gone[s.key] = s.before.identity.UID
		} else {
			e.Object, e.Packed = r.take(s, identities[i])
			e.Unknown = e.Object == nil
			e.By = filepath.Base(r.files.inventory.holder[s.key].path)
			r.delivered[s.key] = delivered{s.desired.Hash, s.desired.SpecHash, identities[i]}
		}
		events = append(events, e)
	}
	return events, gone
}

// take returns an object with its identity. From then on only its compact form is kept, unless advice examines it.
func (r *runner) take(s step, id store.Identity) (member.Object, *member.Compact) {
	parsed, err := s.desired.Load()
	if err != nil {
		r.log.Error("cannot deliver an object; its last known version is kept", "object", s.key.String(), "error", err)
		return nil, nil
	}
	o := identified(parsed, id)
	s.desired.Object, s.desired.Packed = nil, event.Pack(o)
	if r.files.inventory.advised[s.key] {
		s.desired.Object = o
	}
	return o, s.desired.Packed
}

// unknownEvents returns the events for objects that became unknown, or are no longer unknown. An unknown object that
// turns out to exist needs no event here, since its own event reports it. Until everything that was read has been
// delivered, no object stops being unknown. cleared reports whether the last unknown object was resolved.
func (r *runner) unknownEvents() (events []member.Event, cleared bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.files.unknown()
	note := func(key member.Ref, unknown bool) {
		events = append(events, member.Event{Kind: key.Kind, Namespace: key.Namespace,
			Name: key.Name, Unknown: unknown})
	}
	for key := range now {
		if !r.unknown[key] {
			r.unknown[key] = true
			note(key, true)
		}
	}
	for key := range r.unknown {
		if now[key] || len(r.unsent) > 0 {
			continue
		}
		delete(r.unknown, key)
		cleared = len(r.unknown) == 0
		if _, there := r.delivered[key]; !there {
			note(key, false)
		}
	}
	ref := func(e member.Event) member.Ref {
		return member.Ref{Kind: e.Kind, Namespace: e.Namespace, Name: e.Name}
	}
	slices.SortFunc(events, func(a, b member.Event) int { return manifest.Compare(ref(a), ref(b)) })
	return events, cleared
}

// identified returns a shallow copy of the object that has its identity. Objects are read-only, so the rest is shared.
// It sets no resourceVersion: only the status changes without the manifest, and ReadStatus returns the resourceVersion
// of the status.
func identified(o member.Object, id store.Identity) member.Object {
	original := reflect.ValueOf(o).Elem()
	shallow := reflect.New(original.Type())
	shallow.Elem().Set(original)
	copied := shallow.Interface().(member.Object)
	copied.SetUID(types.UID(id.UID))
	copied.SetGeneration(id.Generation)
	copied.SetCreationTimestamp(metav1.Unix(id.Created, 0))
	return copied
}

// forgetStatus removes the status of deleted objects. With sweep it also removes that of objects that were deleted
// while the source was not running.
func (r *runner) forgetStatus(gone map[member.Ref]string, sweep bool) {
	for key, uid := range gone {
		if err := r.status.forget(key, uid); err != nil {
			r.log.Warn("cannot remove a stale status", "object", key.String(), "error", err)
		}
	}
	if !sweep {
		return
	}
	for _, key := range r.status.list() {
		if !r.Has(key) {
			if err := os.Remove(r.status.path(key)); err != nil && !errors.Is(err, os.ErrNotExist) {
				r.log.Warn("cannot remove a stale status", "object", key.String(), "error", err)
			}
		}
	}
}

// saveBackup persists the last valid contents and the holders for the next start, after the sink has received the
// events. A failure affects only the next start.
func (r *runner) saveBackup(sweep bool) {
	r.mu.Lock()
	good := r.files.good
	r.files.good = map[place][]byte{}
	r.mu.Unlock()
	for at, content := range good {
		if err := r.files.backup.save(at.path, content); err != nil {
			r.log.Warn("cannot store the last valid content of a file for the next start", "file", at.path, "error",
				err)
		}
	}
	if err := r.files.backup.saveHolders(r.files.inventory.contested()); err != nil {
		r.log.Warn("cannot store which of several declarations of an object is in use; the next start may choose another",
			"error", err)
	}
	if sweep {
		r.files.backup.sweep(r.files.known)
	}
}
