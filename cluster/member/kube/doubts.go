// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"maps"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	table "github.com/fleetgate/fleetgate/translate/kinds"
)

// Doubts returns the routes, Gateways and ListenerSets that were delivered, but may have been deleted or moved. Their
// AccessPolicies must be kept while they are served. A Ref without a name stands for a kind whose watch may have missed
// deletions since the time in its entry. Only the sink of Run may call Doubts, and it must not change the result.
func (s *Source) Doubts() map[member.Ref]time.Time { return s.doubts }

// noteDoubts updates the result of Doubts, and reports whether it has changed. later holds the postponed events.
func (r *runner) noteDoubts(later []member.Event) (changed bool) {
	next := map[member.Ref]time.Time{}
	for _, e := range later {
		if table.Named(e.Kind).Proxied() {
			next[e.Ref()] = time.Time{}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, all := range r.kept {
		if !table.Named(k.name).Proxied() || len(all.objects) == 0 {
			continue
		}
		for id := range all.gone {
			next[k.ref(id)] = time.Time{}
		}
		for _, in := range r.places(k) {
			if f := r.followed[in]; f == nil {
				next[k.ref(key{namespace: in.namespace})] = time.Time{}
			} else if !f.isCurrent() {
				next[k.ref(key{namespace: in.namespace})] = f.listedAt
			}
		}
	}
	changed, r.doubts = !maps.Equal(next, r.doubts), next
	return changed
}

// isCurrent reports whether a follower has its list, and its watch has caught up.
func (f *follower) isCurrent() bool { return f.synced && !f.behind && f.failures == 0 }

func (k *kind) ref(id key) member.Ref {
	return member.Ref{Kind: k.name, Namespace: id.namespace, Name: id.name}
}
