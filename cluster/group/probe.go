package group

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// probeInterval is how often a replica that writes no entries tests its volume.
const probeInterval = 2 * time.Second

// retriedWithin is longer than the longest pause after which a leader sends rejected entries again.
const retriedWithin = 15 * time.Second

// diskState is what a replica knows about its recent disk operations.
type diskState struct {
	wrote atomic.Bool // the log was written since the last probe

	mu       sync.Mutex // guards the fields below; acquired before Group.mu
	stuck    int        // number of operations that hang
	failedAt time.Time  // when a write of the log last failed
}

// noteHang records that an operation hangs, or with nil that one has completed. The replica is unfit until all have.
func (g *Group) noteHang(reason error) {
	g.disk.mu.Lock()
	defer g.disk.mu.Unlock()
	if reason != nil {
		g.disk.stuck++
	} else {
		g.disk.stuck--
	}
	if reason != nil || g.disk.stuck <= 0 {
		g.setUnfit(&g.hung, reason)
	}
}

// noteWrite records the result of a write of the log.
func (g *Group) noteWrite(err error) {
	g.disk.mu.Lock()
	defer g.disk.mu.Unlock()
	g.disk.wrote.Store(err == nil)
	if err != nil {
		g.disk.failedAt = time.Now()
		g.setUnfit(&g.unlogged, writeFailed("the log", err))
		return
	}
	g.setUnfit(&g.unlogged, nil)
	g.setUnfit(&g.unwritable, nil)
}

// probeVolume tests the volume while the log is not written. So a volume that is read-only or hangs is found before a
// change needs it, and one that has recovered is found without a leader.
func (g *Group) probeVolume(ctx context.Context) {
	for {
		select {
		case <-time.After(Tick(probeInterval)):
		case <-ctx.Done():
			return
		}
		if g.disk.wrote.Swap(false) {
			continue
		}
		done := g.machine.watch("a test write")
		err := g.cfg.probe(g.dir)
		done()
		g.noteProbe(err)
	}
}

// noteProbe records the result of a probe. A probe may succeed while the log's own file still fails, so it stands in
// for a write of the log only if no leader is going to cause one.
func (g *Group) noteProbe(err error) {
	if err != nil {
		g.setUnfit(&g.unwritable, writeFailed("to "+g.cfg.Dir, err))
		return
	}
	g.setUnfit(&g.unwritable, nil)
	_, leader := g.raft.LeaderWithID()
	g.disk.mu.Lock()
	defer g.disk.mu.Unlock()
	if leader == "" || time.Since(g.disk.failedAt) > retriedWithin {
		g.setUnfit(&g.unlogged, nil)
	}
}
