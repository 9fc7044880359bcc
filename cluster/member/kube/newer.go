package kube

import (
	"errors"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// firstListGracePeriod is how long the first list of a kind may fail before the Source continues without the kind. An
// API server that has just started rejects lists for a few seconds.
const firstListGracePeriod = 10 * time.Second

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

// skipFailing lets the Source sync without a custom kind that the API server keeps failing to list, for example because
// its conversion webhook is down. Other replicas may know the kind's objects, so the kind gets the zero record.Mark,
// which makes the work that depends on those objects wait. AccessPolicies are not skipped, but reported as unreadable.
func (r *runner) skipFailing(f *follower, err error) {
	var answer apierrors.APIStatus
	if r.announced || !f.kind.custom || f.kind == access || f.synced || f.skipped || !errors.As(err, &answer) ||
		answer.Status().Code < http.StatusTooManyRequests || time.Since(f.started) < firstListGracePeriod {
		return
	}
	f.skipped = true
	r.reportUnknown(f)
}

// reportUnknown reports a follower's kind as unknown rather than empty. It also reports each expected object of the
// kind as unknown. The follower keeps retrying, and its first successful list clears the unknown state.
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
