// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// An API server hides the stored fields that the present CRD lacks. So an object changes with its CRD, without an event
// and without a new resourceVersion. A Source therefore lists a kind again after its CRD has changed. It takes the
// fields that appear, and keeps those that disappear: see kept.take.

// schemaDelay is how long the API servers of a cluster get to load a changed CRD.
const schemaDelay = 5 * time.Second

// redefinitions follows the changes of CRDs.
type redefinitions struct {
	generations map[string]int64    // by the name of the CRD
	due         map[*kind]time.Time // when a kind is listed again
}

// note takes a version of a CRD.
func (d *redefinitions) note(crd member.Object, now time.Time) {
	if d.generations == nil {
		d.generations, d.due = map[string]int64{}, map[*kind]time.Time{}
	}
	before, known := d.generations[crd.GetName()]
	d.generations[crd.GetName()] = crd.GetGeneration()
	for _, k := range kinds {
		if known && before != crd.GetGeneration() && k.custom && k.definition() == crd.GetName() {
			d.due[k] = now.Add(schemaDelay)
		}
	}
}

// relistRedefined restarts the followers of the kinds that are due.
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
