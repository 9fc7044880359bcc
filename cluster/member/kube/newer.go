package kube

import (
	"errors"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// failingPatience is how long a first list may fail before the Source goes on without it. An API server that has just
// started refuses lists for some seconds.
const failingPatience = 10 * time.Second

// skipNewer lets the Source sync without a kind that the RBAC of an earlier release does not allow it to list.
// Otherwise an upgrade would stop all changes from a cluster, even those of endpoints, until its RBAC is upgraded too.
func (r *runner) skipNewer(f *follower, err error) {
	k := f.kind
	if !k.newer || f.only != nil || f.synced || f.denied || !apierrors.IsForbidden(err) {
		return
	}
	f.denied = true
	r.reportUnknown(f)
}

// skipFailing does the same for a custom kind that the API server keeps failing to list, as when its conversion webhook
// is down. Other replicas may know its objects, so its place gets the zero mark, and what depends on them waits.
// AccessPolicies become hidden instead.
func (r *runner) skipFailing(f *follower, err error) {
	var answer apierrors.APIStatus
	if r.announced || !f.kind.custom || f.kind == access || f.synced || f.skipped || !errors.As(err, &answer) ||
		answer.Status().Code < http.StatusTooManyRequests || time.Since(f.started) < failingPatience {
		return
	}
	f.skipped = true
	r.reportUnknown(f)
}

// reportUnknown reports the kind of a follower as unknown, not as empty, and so each of its objects that is still
// served. The follower keeps trying, and its first list ends that.
func (r *runner) reportUnknown(f *follower) {
	k := f.kind
	r.unknown[k] = true
	r.events = append(r.events, member.Event{Kind: k.name, Unknown: true})
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.expected[k] {
		if f.covers(id) && r.kept[k].objects[id] == nil {
			r.events = append(r.events, member.Event{Kind: k.name, Namespace: id.namespace, Name: id.name, Unknown: true})
		}
	}
}
