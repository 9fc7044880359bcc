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

// proof is the state of one CatchUp call, which acts as a read barrier. The call scans all directories, waits until the
// changed files are read, and then waits until their objects are delivered. Later changes do not delay it.
type proof struct {
	result         chan error
	pendingFiles   map[place]time.Time // files still to be read, each with the time since which it has waited
	pendingObjects map[member.Ref]bool // objects still to be delivered; nil until all files are read
}

var (
	errStopped             = errors.New("the directory is not being read")
	errDirectoryReappeared = errors.New("the directory of manifests had vanished, and may still lack files")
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
	return d.files.localReadError() == nil
}

// beginProofs starts the CatchUp calls that are new: it rescans the directories, and records which changed files each
// call must wait for.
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
		p.pendingFiles = map[place]time.Time{}
		for at, waiting := range r.files.pending {
			p.pendingFiles[at] = waiting.since
		}
	}
	r.proofs = append(r.proofs, requests...)
}

// markDelivered removes the given objects from those that CatchUp calls wait for. The caller has just delivered these
// objects to the sink, in the state that they had when that delivery began.
func (r *runner) markDelivered(objects map[member.Ref]bool) {
	for _, p := range r.proofs {
		maps.DeleteFunc(p.pendingObjects, func(key member.Ref, _ bool) bool { return objects[key] })
	}
}

// finishProofs completes the CatchUp calls that have succeeded or failed. It reports whether the runner's loop must run
// again at once.
func (r *runner) finishProofs() (requested bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	again, err := r.catchUpError(r.cfg.Now())
	if again {
		return true
	}
	r.proofs = slices.DeleteFunc(r.proofs, func(p *proof) bool {
		maps.DeleteFunc(p.pendingFiles, func(at place, since time.Time) bool {
			return !r.files.pending[at].since.Equal(since)
		})
		if len(p.pendingFiles) == 0 && p.pendingObjects == nil {
			p.pendingObjects = maps.Clone(r.unsent)
		}
		if err == nil && (len(p.pendingFiles) > 0 || len(p.pendingObjects) > 0 || !r.synced) {
			return false
		}
		p.result <- err
		return true
	})
	return len(r.requests) > 0 && r.files.complete()
}

// unreadableTimeout is how long CatchUp fails while files are unreadable. During this time, the Raft leader can
// move this replica's work to a replica that can read the files. After the timeout CatchUp succeeds again, so that the
// unreadable files do not block changes to all other files.
const unreadableTimeout = 10 * time.Second

// catchUpError returns the error with which pending CatchUp calls must fail, or nil. Once files have been unreadable
// for unreadableTimeout, the calls succeed, provided that the sink has been told that objects may be missing.
//
// The boolean result is true if that warning must first be sent to the sink, or withdrawn. The caller holds mu.
func (r *runner) catchUpError(now time.Time) (again bool, err error) {
	t := r.files
	if err = t.localReadError(); err == nil && slices.ContainsFunc(t.roots,
		func(r *root) bool { return !r.returned.IsZero() }) {
		err = errDirectoryReappeared
	}
	switch {
	case err == nil:
		again, t.incomplete, r.blindSince = t.incomplete, false, time.Time{}
	case r.blindSince.IsZero():
		r.blindSince = now
	case t.incomplete && r.unknown[member.Ref{}]:
		err = nil
	case len(r.proofs) > 0 && now.Sub(r.blindSince) >= unreadableTimeout:
		again, t.incomplete = !t.incomplete, true
	}
	return again, err
}

func (r *runner) abandonProofs() {
	for _, p := range r.proofs {
		p.result <- errStopped
	}
}

// localReadError returns an error if this replica cannot read files that other replicas may be able to read. A file
// that is invalid, or that no replica may read, does not count, because it must not block changes to all other files.
func (t *tree) localReadError() error {
	for _, r := range t.roots {
		if r.state == absent || isLocalError(r.fault) {
			return r.fault
		}
	}
	for _, err := range t.starved {
		return err
	}
	return nil
}

// isLocalError reports whether a read error was caused by this process or its machine rather than by the file.
func isLocalError(err error) bool {
	return slices.ContainsFunc([]error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EIO, syscall.ESTALE},
		func(own error) bool { return errors.Is(err, own) })
}

// noteStarved records whether reading a file failed with a local error, such as a lack of file descriptors. If so, it
// schedules another scan soon.
func (t *tree) noteStarved(now time.Time, at place, err error) {
	if !isLocalError(err) {
		delete(t.starved, at)
		return
	}
	t.starved[at], t.roots[at.dir].nextScan = err, now.Add(returning)
}
