// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// An API server hides stored fields that the current CRD lacks. So an object changes when its CRD does, without an
// event or a new resourceVersion. A Source therefore relists a kind after its CRD has changed. Fields that appear are
// adopted. Fields that disappear keep their last known values; see kept.take.

// crdPropagationDelay is how long a Source waits for all API servers of a cluster to load a changed CRD.
const crdPropagationDelay = 5 * time.Second

// redefinitions tracks changes to CRDs, and schedules relists of their kinds.
type redefinitions struct {
	generations map[string]int64    // by the name of the CRD
	due         map[*kind]time.Time // when to relist each kind
}

// note records the generation of a CRD. If the generation has changed, it schedules a relist of the CRD's kind.
func (d *redefinitions) note(crd member.Object, now time.Time) {
	if d.generations == nil {
		d.generations, d.due = map[string]int64{}, map[*kind]time.Time{}
	}
	before, known := d.generations[crd.GetName()]
	d.generations[crd.GetName()] = crd.GetGeneration()
	for _, k := range kinds {
		if known && before != crd.GetGeneration() && k.custom && k.definition() == crd.GetName() {
			d.due[k] = now.Add(crdPropagationDelay)
		}
	}
}

// relistRedefined restarts the followers of each kind whose scheduled relist is due.
func (r *runner) relistRedefined(now time.Time) {
	for k, due := range r.redefined.due {
		if now.Before(due) {
			continue
		}
		delete(r.redefined.due, k)
		for _, in := range r.places(k) {
			if f := r.followed[in]; f != nil {
				r.restart(f)
			}
		}
	}
}
