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

// skipNewer lets the Source sync without a recently added kind if listing it is forbidden, as it is by the RBAC of an
// earlier release. Otherwise, after an upgrade of Fleetgate, no change from that cluster would arrive, not even of
// endpoints, until the cluster's RBAC is upgraded too.
func (r *runner) skipNewer(f *follower, err error) {
	k := f.kind
	if !k.newer || f.only != nil || f.synced || f.denied || !apierrors.IsForbidden(err) {
		return
	}
	f.denied = true
	r.reportUnknown(f)
}

// skipFailing lets the Source sync without a custom kind that the API server keeps failing to list, for example because
// its conversion webhook is down. Other replicas may have read objects of that kind. So the kind's watch position is
// reported as the zero record.Mark, which postpones the work that depends on those objects. AccessPolicies are not
// skipped, but reported as unreadable.
func (r *runner) skipFailing(f *follower, err error) {
	var answer apierrors.APIStatus
	if r.announced || !f.kind.custom || f.kind == access || f.synced || f.skipped || !errors.As(err, &answer) ||
		answer.Status().Code < http.StatusTooManyRequests || time.Since(f.started) < firstListGracePeriod {
		return
	}
	f.skipped = true
	r.reportUnknown(f)
}

// reportUnknown tells the sink that the objects of a follower's kind are unknown, as opposed to absent. It also emits
// an unknown event for each object of the kind that is expected but has not been read. The follower keeps retrying, and
// its first successful list clears the unknown state.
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
