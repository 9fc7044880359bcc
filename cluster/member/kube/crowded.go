package kube

import "time"

// relist is the minimum interval between attempts to relist objects that did not fit into the budget.
const relist = time.Minute

// recordCrowded records whether the objects of a follower fitted into the budget.
func (r *runner) recordCrowded(f *follower, err error) {
	r.note(f.kind.name+"s beyond the cluster's budget", err)
	if err != nil {
		r.crowded[f] = true
	} else {
		delete(r.crowded, f)
	}
}

// relistCrowded restarts the followers whose objects did not fit, once the budget has room again. They must relist,
// because a watch does not repeat old events.
func (r *runner) relistCrowded(now time.Time) {
	if len(r.crowded) == 0 || now.Sub(r.relisted) < relist || !r.budget.HasRoom() {
		return
	}
	r.relisted = now
	for f := range r.crowded {
		if r.current(f) {
			r.restart(f)
		}
	}
	clear(r.crowded)
}
