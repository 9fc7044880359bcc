// SPDX-License-Identifier: Apache-2.0

package directory

import (
	"context"
	"errors"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
)

var _ member.Prover = (*Source)(nil)

// proof is one call of CatchUp. It scans all directories, waits until the files that have changed are read, and then
// until their objects are delivered. Later changes do not hold it up.
type proof struct {
	result  chan error
	files   map[place]time.Time // still to be read, with pending.since
	objects map[member.Ref]bool // still to be delivered; nil = not known before the files are read
}

var (
	errStopped  = errors.New("the directory is not being read")
	errReturned = errors.New("the directory of manifests had vanished, and may still lack files")
)

// CatchUp implements member.Prover.
func (d *Source) CatchUp(ctx context.Context, _ <-chan struct{}) error {
	p := &proof{result: make(chan error, 1)}
	d.mu.Lock()
	d.requests = append(d.requests, p)
	d.mu.Unlock()
	select {
	case d.asked <- struct{}{}:
	default:
	}
	select {
	case err := <-p.result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Connected implements member.Prover.
func (d *Source) Connected() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.files.blind() == nil
}

// beginProofs scans the directories for the new calls of CatchUp.
func (r *runner) beginProofs() {
	if !r.files.complete() {
		return
	}
	r.mu.Lock()
	requests := r.requests
	r.requests = nil
	r.mu.Unlock()
	if len(requests) > 0 {
		for _, root := range r.files.roots {
			root.nextScan = r.cfg.Now()
		}
		r.update(r.queue.take())
	}
	for _, p := range requests {
		p.files = map[place]time.Time{}
		for at, waiting := range r.files.pending {
			p.files[at] = waiting.since
		}
	}
	r.proofs = append(r.proofs, requests...)
}

// markDelivered records that the sink has these objects as they were when the last flush began.
func (r *runner) markDelivered(objects map[member.Ref]bool) {
	for _, p := range r.proofs {
		maps.DeleteFunc(p.objects, func(key member.Ref, _ bool) bool { return objects[key] })
	}
}

// finishProofs answers the calls of CatchUp that have a result. It reports whether the loop must run again.
func (r *runner) finishProofs() (requested bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	again, err := r.obstacle(r.cfg.Now())
	if again {
		return true
	}
	r.proofs = slices.DeleteFunc(r.proofs, func(p *proof) bool {
		maps.DeleteFunc(p.files, func(at place, since time.Time) bool {
			return !r.files.pending[at].since.Equal(since)
		})
		if len(p.files) == 0 && p.objects == nil {
			p.objects = maps.Clone(r.unsent)
		}
		if err == nil && (len(p.files) > 0 || len(p.objects) > 0 || !r.synced) {
			return false
		}
		p.result <- err
		return true
	})
	return len(r.requests) > 0 && r.files.complete()
}

// blindPatience is how long files that cannot be read make proofs fail. By then, shards have moved to a replica that
// can read them, if there is one. Otherwise they must not stop the changes of all other files.
const blindPatience = 10 * time.Second

// obstacle returns why proofs fail, or nil. After blindPatience, they succeed once the sink knows that there may be
// further objects. again means that a flush must tell it so, or that this is over. The caller holds mu.
func (r *runner) obstacle(now time.Time) (again bool, err error) {
	t := r.files
	if err = t.blind(); err == nil && slices.ContainsFunc(t.roots, func(r *root) bool { return !r.returned.IsZero() }) {
		err = errReturned
	}
	switch {
	case err == nil:
		again, t.incomplete, r.blindSince = t.incomplete, false, time.Time{}
	case r.blindSince.IsZero():
		r.blindSince = now
	case t.incomplete && r.unknown[member.Ref{}]:
		err = nil
	case len(r.proofs) > 0 && now.Sub(r.blindSince) >= blindPatience:
		again, t.incomplete = !t.incomplete, true
	}
	return again, err
}

func (r *runner) abandonProofs() {
	for _, p := range r.proofs {
		p.result <- errStopped
	}
}

// blind returns why other replicas may have read changes that this one cannot read, or nil. A file that is invalid, or
// that nobody may read, is no such reason: it must not stop the changes of all others.
func (t *tree) blind() error {
	for _, r := range t.roots {
		if r.state == absent || isOwnFault(r.fault) {
			return r.fault
		}
	}
	for _, err := range t.starved {
		return err
	}
	return nil
}

// isOwnFault reports whether an error of a read is caused by this process or its machine.
func isOwnFault(err error) bool {
	return slices.ContainsFunc([]error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EIO, syscall.ESTALE},
		func(own error) bool { return errors.Is(err, own) })
}

// noteStarved records the outcome of reading a file. After a fault of this process, the file is soon read again.
func (t *tree) noteStarved(now time.Time, at place, err error) {
	if !isOwnFault(err) {
		delete(t.starved, at)
		return
	}
	t.starved[at], t.roots[at.dir].nextScan = err, now.Add(returning)
}
