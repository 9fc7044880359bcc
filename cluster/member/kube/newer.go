package kube

import (
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// skipNewer lets the Source sync without a kind that the RBAC of an earlier release does not allow it to list.
// Otherwise an upgrade would stop all changes from a cluster, even those of endpoints, until its RBAC is upgraded too.
//
// The kind is reported as unknown, not as empty, and so is each of its objects that is still served. The follower keeps
// trying, and its first list ends that.
func (r *runner) skipNewer(f *follower, err error) {
	k := f.kind
	if !k.newer || f.only != nil || f.synced || f.denied || !apierrors.IsForbidden(err) {
		return
	}
	f.denied, r.unknown[k] = true, true
	r.events = append(r.events, member.Event{Kind: k.name, Unknown: true})
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.expected[k] {
		if f.covers(id) && r.kept[k].objects[id] == nil {
			r.events = append(r.events, member.Event{Kind: k.name, Namespace: id.namespace, Name: id.name, Unknown: true})
		}
	}
}
