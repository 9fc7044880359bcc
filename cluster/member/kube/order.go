// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// advance records how far a follower has come, and reports whether its delta is to be processed. One that would move
// the view back is not: the view may be ahead of a watch, because of an object that was read by name.
func (r *runner) advance(d delta) bool {
	f := d.from
	switch {
	case d.result, d.revision == "":
		return true
	case !kubeclient.IsOlder(d.revision, f.revision):
		f.revision = d.revision
		return d.whole || !r.overtaken(d)
	case d.whole: // the list was slow, or etcd was restored: a list that begins now is right in both cases
		r.restart(f)
	}
	return false
}

// overtaken reports whether a later version is known of the object that a watch has reported as changed or deleted.
func (r *runner) overtaken(d delta) bool {
	if d.from.feeds != nil {
		return false
	}
	id := d.lost
	if id == nil {
		id = new(keyOf(d.changed))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.kept[d.from.kind]
	o := known.objects[*id]
	_, doubted := known.gone[*id] // it may be from before a restore of etcd
	return o != nil && !doubted && kubeclient.IsOlder(d.revision, o.ResourceVersion)
}

// restart replaces a follower with one that begins with a list.
func (r *runner) restart(f *follower) {
	switch {
	case f.feeds != nil:
		r.stopIndex(f.feeds)
		r.startIndex(f.feeds)
	case f.only != nil:
		r.stopSingle(f)
		r.followSingle(*f.only)
		r.inbox.signal() // it may have joined an index
	default:
		f.stop()
		r.followIn(place{f.kind, f.in}, f.version)
	}
}
