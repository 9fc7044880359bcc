// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// advance records the resourceVersion of a watch message (delta) in its follower, and reports whether the message
// should be processed. It rejects a message that is older than the stored objects. A stored object can be ahead of the
// watch if it was read by name.
func (r *runner) advance(d delta) bool {
	f := d.from
	switch {
	case d.result, d.revision == "":
		return true
	case !kubeclient.IsOlder(d.revision, f.revision):
		f.revision = d.revision
		return d.whole || !r.isOutdated(d)
	case d.whole: // The list was slow, or etcd was restored. A fresh list is correct in both cases.
		r.restart(f)
	}
	return false
}

// isOutdated reports whether the stored version of an object is newer than the change or deletion in d.
func (r *runner) isOutdated(d delta) bool {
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
	_, doubted := known.gone[*id] // The stored version may predate a restore of etcd.
	return o != nil && !doubted && kubeclient.IsOlder(d.revision, o.ResourceVersion)
}

// restart stops a follower, which lists and watches objects, and starts a new one that begins with a fresh list.
func (r *runner) restart(f *follower) {
	switch {
	case f.feeds != nil:
		r.stopIndex(f.feeds)
		r.startSharedWatch(f.feeds)
	case f.only != nil:
		r.stopSingle(f)
		r.followSingle(*f.only)
		r.inbox.signal() // The new follower may use a shared watch, whose reads only the runner's loop starts.
	default:
		f.stop()
		r.followIn(place{f.kind, f.in}, f.version)
	}
}
