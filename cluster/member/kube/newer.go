package kube

import (
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/event"
)

// firstListGracePeriod is how long the first list of a kind may fail before the Source continues without the kind. An
// API server that has just started rejects lists for a few seconds.
const firstListGracePeriod = 10 * time.Second

var errNoList = errors.New("the API server lists other kinds, but does not answer for this one")

// skipNewer lets the Source sync without a recently added kind if listing it is forbidden, as it is by the RBAC of an
// earlier release. Otherwise, after an upgrade of Fleetgate, no change from that cluster would arrive, not even of
// endpoints, until the cluster's RBAC is upgraded too.
func (r *runner) skipNewer(f *follower, err error) {
	k := f.kind
	if !k.newer || f.only != nil || f.synced || !f.isNewlyDenied(err) {
		return
	}
	f.denied = true
	r.reportUnknown(f)
}

// isNewlyDenied reports whether the error of a request shows, for the first time, that a follower may not read.
func (f *follower) isNewlyDenied(err error) bool {
	listFollows := !f.synced && f.sharedIndex == nil && f.failures == 1 // Only a streamed list was refused so far.
	return !f.denied && !listFollows && apierrors.IsForbidden(err)
}

// skipUnlisted lets the Source sync without the kinds that it cannot list, for example because a conversion webhook is
// down, or one object cannot be decrypted. Other replicas may have read objects of such a kind. So the kind's watch
// position is reported as the zero record.Mark, which postpones the work that depends on those objects. AccessPolicies
// are reported as unreadable instead.
func (r *runner) skipUnlisted(now time.Time) {
	if r.announced || r.lastListed.IsZero() || now.Sub(r.lastListed) < firstListGracePeriod || r.wrongCluster ||
		r.fails(noteDiscovery) {
		return
	}
	r.followUndiscovered()
	for _, f := range r.followed {
		arrives := f.failures <= 1 && f.arriving.Size() > 0 // One failure is normal if lists cannot be streamed.
		// An edge replica compares no marks, and needs both of its built-in kinds for endpoints.
		needed := r.only != nil && !f.kind.custom
		if f.synced || f.denied || f.skipped || arrives || needed || now.Sub(f.started) < firstListGracePeriod {
			continue
		}
		if f.failures == 0 {
			r.note(f.firstList(), errNoList)
		}
		if f.kind == access {
			f.skipped = f.failures == 0 // Another replica may be quicker, so the leader must see this one lag.
			r.hideAccessPolicies(f)
		} else {
			f.skipped = true
			r.reportUnknown(f)
		}
	}
}

// extendGracePeriod is called after each first list, so that no kind is skipped on a server that is slow for all kinds.
// A single slow kind gains no extra time from each of its namespaces.
func (r *runner) extendGracePeriod(listed *kind) {
	for _, f := range r.followed {
		if r.announced || r.lastListed.IsZero() || f.kind != listed && !f.synced && !f.denied {
			r.lastListed = time.Now()
			return
		}
	}
}

// followUndiscovered follows the custom kinds whose discovery fails, in their best version. Each is then listed or
// skipped like any other.
func (r *runner) followUndiscovered() {
	if !r.fails(noteGroups) {
		return
	}
	for _, k := range kinds {
		if _, known := r.missing[k]; k.custom && !known && r.following(k) == "" {
			r.follow(k, k.versions[0])
		}
	}
	r.guessed = true
}

// firstList returns the subject under which an unanswered first list is reported.
func (f *follower) firstList() string { return "the first list of " + f.what() }

// unknownKind returns the event that stands for all objects of a kind. A built-in kind is always served, and its event
// must not suggest that a CRD was deleted.
func unknownKind(k *kind, unknown bool) member.Event {
	if k.custom {
		return member.Event{Kind: k.name, Unknown: unknown}
	}
	return member.Event{Kind: k.name, Name: event.Any, Unknown: unknown}
}

// reportUnknown tells the sink that the objects of a follower's kind are unknown, as opposed to absent. The follower
// keeps retrying, and its first successful list clears the unknown state.
func (r *runner) reportUnknown(f *follower) {
	r.unknown[f.kind] = true
	r.events = append(r.events, unknownKind(f.kind, true))
	r.reportExpected(f)
}

// reportExpected emits an unknown event for each object of a follower that is expected but has not been read.
func (r *runner) reportExpected(f *follower) {
	k := f.kind
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.expected[k] {
		if f.covers(id) && r.kept[k].objects[id] == nil {
			r.events = append(r.events, member.Event{Kind: k.name, Namespace: id.namespace, Name: id.name, Unknown: true})
		}
	}
}
