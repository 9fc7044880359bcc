package group

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// volumeProbeInterval is how often a replica tests its volume while it writes no log entries.
const volumeProbeInterval = 2 * time.Second

// leaderResendWindow is the time within which a leader is sure to resend entries that a follower failed to write.
const leaderResendWindow = 15 * time.Second

// diskState holds the results of a replica's recent disk operations.
type diskState struct {
	logWritten atomic.Bool // the log was written since the last probe

	mu               sync.Mutex // guards the fields below; acquired before Group.mu
	hungOps          int        // number of operations that hang
	logWriteFailedAt time.Time  // when a write of the log last failed
}

// noteHang records that a disk operation hangs or, if reason is nil, that a hung operation has completed. The replica
// may not lead (see Unfit) until all hung operations have completed.
func (g *Group) noteHang(reason error) {
	g.disk.mu.Lock()
	defer g.disk.mu.Unlock()
	if reason != nil {
		g.disk.hungOps++
	} else {
		g.disk.hungOps--
	}
	if reason != nil || g.disk.hungOps <= 0 {
		g.setUnfit(&g.hung, reason)
	}
}

// noteWrite records the result of a write to the Raft log. After a failed write, this replica may not lead; see Unfit.
func (g *Group) noteWrite(err error) {
	g.disk.mu.Lock()
	defer g.disk.mu.Unlock()
	g.disk.logWritten.Store(err == nil)
	if err != nil {
		g.disk.logWriteFailedAt = time.Now()
		g.setUnfit(&g.unlogged, writeFailed("the log", err))
		return
	}
	g.setUnfit(&g.unlogged, nil)
	g.setUnfit(&g.unwritable, nil)
}

// probeVolume makes test writes to the volume while the log is idle. It detects a read-only or hung volume before a
// change needs the volume, and detects a recovered volume even without a leader.
func (g *Group) probeVolume(ctx context.Context) {
	for {
		select {
		case <-time.After(Tick(volumeProbeInterval)):
		case <-ctx.Done():
			return
		}
		if g.disk.logWritten.Swap(false) {
			continue
		}
		done := g.machine.watch("a test write")
		err := g.cfg.probe(g.dir)
		done()
		g.recordProbe(err)
	}
}

// recordProbe records the result of a test write to the volume.
//
// A test write may succeed while writes to the Raft log still fail. So after a failed log write, recordProbe leaves
// that failure in place while a leader may still resend the entries, which tests the log itself. A successful test
// write clears the failure only if there is no leader, or after leaderResendWindow.
func (g *Group) recordProbe(err error) {
	if err != nil {
		g.setUnfit(&g.unwritable, writeFailed("to "+g.cfg.Dir, err))
		return
	}
	g.setUnfit(&g.unwritable, nil)
	_, leader := g.raft.LeaderWithID()
	g.disk.mu.Lock()
	defer g.disk.mu.Unlock()
	if leader == "" || time.Since(g.disk.logWriteFailedAt) > leaderResendWindow {
		g.setUnfit(&g.unlogged, nil)
	}
}
