// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"github.com/fleetgate/fleetgate/cluster/contain"
)

// The event loop makes no API requests itself, because all endpoint updates of the cluster would wait for the response.
// It sends each request from a goroutine, and receives the result as a delta.

// topic identifies what a request verifies: the deletions of one kind that are in doubt for one reason.
type topic struct {
	kind *kind
	why  doubt
}

// inquiry is the state of the requests about a topic. Only the loop uses its flags.
type inquiry struct {
	busy    bool    // a request is in flight, or is backing off after a failure
	failed  bool    // the last request has failed
	backoff backoff // only the goroutine of the request uses it
}

// post makes the event loop of this Run call f.
func (r *runner) post(f func()) { r.inbox.put(delta{call: f, caller: r}, r.ctx.Done()) }

// ask runs request for the deletions of a topic, unless an earlier request is still busy. request returns a function
// that the loop calls with the deletions that have not changed meanwhile. It may return both a function and an error.
func (r *runner) ask(t topic, ids []key, request func() (settle func(unchanged []key), err error)) {
	if r.inquiries == nil {
		r.inquiries = map[topic]*inquiry{}
	}
	if r.inquiries[t] == nil {
		r.inquiries[t] = &inquiry{}
	}
	q := r.inquiries[t]
	if q.failed && len(ids) == 0 { // The objects are back.
		q.failed = false
		r.note("deletions of "+t.kind.name, nil)
	}
	if q.busy || len(ids) == 0 {
		return
	}
	q.busy = true
	r.locked(func() { r.kept[t.kind].markAsked(ids, t.why) })
	r.running.Go(func() {
		var settle func([]key)
		err := contain.Call(r.log, "checking deletions", func() (err error) {
			settle, err = request()
			return err
		})
		wait := q.backoff.after(err, reconfirm)
		r.post(func() {
			var unchanged []key
			r.locked(func() { unchanged = r.kept[t.kind].takeAsked(t.why) })
			r.note("deletions of "+t.kind.name, err)
			if settle != nil && !r.wrongCluster {
				settle(unchanged)
			}
			q.busy, q.failed = err != nil, err != nil
		})
		if err != nil && pause(r.ctx, wait) {
			r.post(func() { q.busy = false })
		}
	})
}

// doubted returns the deletions of a kind that are in doubt for a reason.
func (r *runner) doubted(k *kind, why doubt) []key {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.kept[k].doubted(why)
}
