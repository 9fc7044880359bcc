package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// A replica is unfit if its disk is full, hangs or fails, or if its state must be replaced. It steps out of the group,
// which continues with the others, and serves proxies from the state that it has. The process does not exit for that
// reason, because a process that starts on such a disk serves no proxy at all. An unfit replica
//
//   - neither leads nor stands for election: the guard stops its heartbeats and its vote requests;
//   - accepts no new entries if the disk lacks space, before the disk refuses small writes too;
//   - is not ready, and reports the reason.
//
// It returns to the group automatically. Only a component that has failed until it is reopened, such as a store after a
// failed commit, needs a new process. The old process then exits once the disk is writable.

// reserve is the space in bytes that is kept free on the volume. It suffices for the next file of the log, a batch of
// the largest records in the store, and many small writes such as votes and terms. Small volumes keep an eighth free.
const reserve = 160 << 20

// errNoSpace means that the volume lacks the space for new entries.
var errNoSpace = errors.New("the volume of the data directory is full")

// volume returns the free and the total bytes of the volume that holds a directory.
func volume(dir string) (free, total uint64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return 0, 0, fmt.Errorf("determining the free disk space: %w", err)
	}
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), nil
}

// FreeBytes returns the free space on the volume that holds a directory, 0 if it is not known.
func FreeBytes(dir string) uint64 {
	free, _, _ := volume(dir)
	return free
}

// enoughSpace reports whether a volume has enough free space; had is the previous result. A replica needs a quarter
// more to return to the group than to stay in it, so that it does not flap.
func enoughSpace(free, total uint64, had bool) bool {
	need := min(uint64(reserve), total/8)
	if !had {
		need += need / 4
	}
	return free >= need
}

// Unfit returns the reason why this replica is out of the group, nil if it is fit.
func (g *Group) Unfit() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.unfit()
}

// unfit is Unfit for a caller that holds mu.
func (g *Group) unfit() error {
	return errors.Join(g.full, g.hung, cmp.Or(g.unlogged, g.unwritable), g.broken, g.damaged)
}

// setUnfit sets or clears one of the reasons, and wakes the watchers of leadership.
func (g *Group) setUnfit(which *error, reason error) {
	g.mu.Lock()
	changed := (*which == nil) != (reason == nil)
	*which = reason
	fit := g.unfit() == nil
	g.mu.Unlock()
	if !changed {
		return
	}
	if reason != nil {
		g.log.Error("this replica steps out of the group, and serves proxies from what it has", "reason", reason)
	} else if fit {
		g.log.Info("the disk has recovered: this replica takes part in the group again")
	}
	select {
	case g.fitness <- struct{}{}:
	default:
	}
	g.changed.Fire()
}

// hasFreeSpace reports whether the log may grow.
func (g *Group) hasFreeSpace() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.full == nil
}

// watchFreeSpace checks the free space every second.
func (g *Group) watchFreeSpace(ctx context.Context) {
	for {
		g.checkFreeSpace(ctx)
		select {
		case <-time.After(Tick(time.Second)):
		case <-ctx.Done():
			return
		}
	}
}

func (g *Group) checkFreeSpace(ctx context.Context) {
	free, total, err := g.cfg.volume(g.cfg.Dir)
	if err != nil {
		g.log.Warn("cannot determine the free disk space", "err", err)
		return
	}
	if enoughSpace(free, total, g.hasFreeSpace()) {
		g.setUnfit(&g.full, nil)
		return
	}
	if g.hasFreeSpace() {
		ctx, cancel := context.WithTimeout(ctx, transferTimeout)
		defer cancel()
		if err := g.TransferLeadership(ctx); err != nil {
			g.log.Warn("the disk is full, and no other replica takes over leadership", "err", err)
		}
	}
	g.setUnfit(&g.full, fmt.Errorf("%w: %d MiB are free at %s: free some space, or enlarge the volume",
		errNoSpace, free>>20, g.cfg.Dir))
}

// fail handles an error after which the log or the store cannot continue in this process.
func (g *Group) fail(err error) {
	if errors.Is(err, store.ErrCorrupt) || errors.Is(err, ErrDamaged) {
		g.ReplaceState(err)
	}
	g.setUnfit(&g.broken, err)
	if errors.Is(err, store.ErrUnknownCommand) || errors.Is(err, store.ErrNewer) {
		return // another process of the same version would stop at the same entry
	}
	g.failing.Do(func() { g.work.Go(func() { g.stopOnceWritable(err) }) })
}

// stopOnceWritable stops this replica once the disk is writable, so that the next start can succeed.
func (g *Group) stopOnceWritable(reason error) {
	for ; g.ctx.Err() == nil; pause(g.ctx, time.Second) {
		if g.damage() == nil && g.hasFreeSpace() && writable(g.cfg.Dir) {
			g.reportFatal(fmt.Errorf("this replica restarts: %w", reason))
			return
		}
	}
}

// writable reports whether a file can be written and synced.
func writable(dir string) bool {
	f, err := os.CreateTemp(dir, "snapshot.probe-*") // sweep removes leftovers at the next start
	if err != nil {
		return false
	}
	_, err = f.Write(make([]byte, 4096))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name())) == nil
}

// errUnfit is returned to Raft instead of a peer's answer, so that an unfit replica neither keeps nor gains leadership.
var errUnfit = errors.New("this replica does not take part in the group because of its disk")

// AppendEntries implements raft.Transport.
func (g *guard) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if last, answered := g.answers.asked.Load(id); answered && isHeartbeat(args) {
		g.pace.await(last.(time.Time), g.done)
	}
	g.notifier.await(id, to, args)
	g.emptyIfDeposed(args)
	sent, err := time.Now(), errUnfit
	if g.fit() {
		g.notifier.sending(id, args)
		send := g.send
		if isHeartbeat(args) {
			send = g.sendTimed
		}
		err = send(to, func() error { return g.NetworkTransport.AppendEntries(id, to, g.vouchedFor(args), resp) })
	}
	if err == nil && resp.Term <= args.Term {
		g.answers.record(id)
		g.answers.recordAsked(id, sent)
	}
	g.notifier.record(id, to, args, err == nil && resp.Success)
	return err
}
