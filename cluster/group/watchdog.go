package group

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// watchdog monitors disk operations. Without it, a leader whose disk hangs stays leader, because Raft sends heartbeats
// from separate goroutines: in a trial of 10 s, no write succeeded and no follower was elected.
type watchdog struct {
	log           *slog.Logger
	limit         time.Duration
	reportHang    func(error)     // called when an operation takes longer than limit, and with nil once it completes
	reportWrite   func(error)     // called with the result of each write of the log
	reportFailure func(error)     // called when a component cannot continue in this process
	hasSpace      func() bool     // reports whether there is space for more than small writes
	done          <-chan struct{} // closed when the group ends
}

// watchSteps is the number of steps in which the watchdog counts up to its limit. A pause of the whole process thus
// counts as one step, however long it is, and is not taken for a disk that hangs.
const watchSteps = 5

// watch starts to monitor an operation. The returned function ends the monitoring.
func (w watchdog) watch(what string) func() {
	completed, ended := make(chan struct{}), make(chan struct{})
	t := time.AfterFunc(w.limit/watchSteps, func() {
		defer close(ended)
		for range watchSteps - 1 {
			select {
			case <-time.After(w.limit / watchSteps):
			case <-completed:
				return
			}
		}
		w.reportHang(fmt.Errorf("%s has taken longer than %s: the disk hangs; check the volume of the data directory",
			what, w.limit))
		<-completed
		w.reportHang(nil)
	})
	return func() {
		if !t.Stop() {
			close(completed)
			<-ended
		}
	}
}

// writeFailed returns the reason why a replica is unfit after a failed write.
func writeFailed(what string, err error) error {
	return fmt.Errorf("writing %s: %w: check whether the volume of the data directory is full, read-only or broken",
		what, err)
}

// persist retries a small write that Raft depends on until it succeeds. Raft panics if such a write fails. A replica
// that waits here grants no votes.
func (w watchdog) persist(what string, write func() error) error {
	for reported := false; ; reported = true {
		end := w.watch("writing " + what)
		err := write()
		end()
		if err == nil {
			if reported {
				w.reportHang(nil)
			}
			return nil
		}
		if !reported {
			w.reportHang(writeFailed(what, err))
		}
		select {
		case <-time.After(time.Second):
		case <-w.done:
			// this goroutine belongs to Raft, which is shutting down: it must not act on a write that failed
			runtime.Goexit()
		}
	}
}

// watchedLogs is a log store with a watchdog. When old entries are removed, the one at the applied index stays, because
// a snapshot needs its term.
type watchedLogs struct {
	raft.LogStore
	watchdog
	applied  func() uint64
	appended func() // called when entries have been written
	// snapshotTerm returns the term of the last entry of a received snapshot; nil = there are no snapshots.
	snapshotTerm func(index uint64) (term uint64, ok bool)

	// Raft counts entries, and keeps more than ten thousand of them. A tenant that keeps changing a route of the
	// maximum record size would thus fill the volume of every replica. So the log is truncated by size as well: only
	// the newest entries stay, between half of budget and all of it.
	budget int64
	grown  int64  // bytes of the entries after mark
	mark   uint64 // the entries up to here are removed when those after it fill half of the budget

	// conflict is set when entries of a former leader have been removed, until those that replace them are written. Raft
	// does not notice that its log has become shorter, and rejects all later entries if that write fails.
	conflict bool
	// failed is set when the log cannot continue in this process: after a write that failed half-way, raft-wal's memory
	// may differ from the disk, and further writes would damage the log.
	failed error
}

// logBudget bounds the log in bytes. Files are removed as a whole, so the disk holds up to two more of them.
// A replica that was down for longer than the log covers receives a copy of the store.
const logBudget = 128 << 20

// perEntry is the approximate overhead of an entry in bytes.
const perEntry = 64

// measure finds the newest entries that fill half of the budget in an existing log, and removes those before them.
func (l *watchedLogs) measure() error {
	first, err := l.FirstIndex()
	if err != nil {
		return err
	}
	last, err := l.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	for l.mark = last; l.mark >= first && l.grown < l.budget/2; l.mark-- {
		var entry raft.Log
		if err := l.LogStore.GetLog(l.mark, &entry); err != nil {
			return err
		}
		l.grown += int64(len(entry.Data)) + perEntry
	}
	return l.truncate(l.mark)
}

// grow counts new entries, and truncates the log when they fill half of the budget.
func (l *watchedLogs) grow(logs []*raft.Log) error {
	for _, entry := range logs {
		l.grown += int64(len(entry.Data)) + perEntry
	}
	if l.grown < l.budget/2 {
		return nil
	}
	old := l.mark
	l.mark, l.grown = logs[len(logs)-1].Index, 0
	return l.truncate(old)
}

// truncate removes the entries up to an index, except those that the store has not applied.
func (l *watchedLogs) truncate(to uint64) error {
	first, err := l.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to = min(to, last-1); to < first { // the tail may have been replaced by a shorter one in the meantime
		return nil
	}
	return l.DeleteRange(first, to)
}

// IsMonotonic reports whether the store rejects gaps.
func (l *watchedLogs) IsMonotonic() bool {
	m, ok := l.LogStore.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}

// GetLog implements raft.LogStore. Raft panics if it cannot read an entry that it needs, and would do so at every
// start. So GetLog marks the state as damaged before it returns the error.
//
// Raft reads an entry that the store already holds only for other replicas. If its bytes have changed, GetLog reports
// the entry as missing, and Raft sends the state instead. A new replica that received such an entry would consider its
// own disk damaged, and rejoin again and again.
//
// For the last entry of a received snapshot, which the log does not hold, GetLog returns an entry with only its term.
// Raft needs that term if an entry of a former leader follows the snapshot. Otherwise the replica rejects every entry
// of the new leader, for as long as that one leads. Raft never sends this entry to others, because it would need the
// one before it as well.
func (l *watchedLogs) GetLog(index uint64, log *raft.Log) error {
	err := l.LogStore.GetLog(index, log)
	if errors.Is(err, raft.ErrLogNotFound) && l.snapshotTerm != nil && index > 1 {
		if term, ok := l.snapshotTerm(index); ok {
			*log = raft.Log{Index: index, Term: term, Type: raft.LogNoop}
			return nil
		}
	}
	if errors.Is(err, wal.ErrCorrupt) {
		l.reportFailure(fmt.Errorf("%w: reading entry %d of the log: %w", ErrDamaged, index, err))
	}
	if err != nil {
		return err
	}
	framed := intactFrame(index, log)
	if framed && (log.Type != raft.LogCommand || store.IsIntact(log.Data)) {
		return nil
	}
	last, err := l.LastIndex()
	switch {
	case err != nil:
		return err
	case index <= l.applied() && index < last: // Raft does not start without the last entry
		l.log.Warn("a log entry is damaged: followers that need it receive a snapshot", "index", index)
		return raft.ErrLogNotFound
	case framed: // the store rejects the command
		return nil
	}
	err = fmt.Errorf("%w: entry %d of the log does not match its checksum", ErrDamaged, index)
	l.reportFailure(err)
	return err
}

// frameSum returns a checksum of what a command's own checksum does not cover: the index, term and type of every entry,
// and the data of Raft's own entries. Raft panics on an unknown type, here and on every replica that receives the
// entry.
func frameSum(log *raft.Log) []byte {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	_ = binary.Write(sum, binary.BigEndian, []uint64{log.Index, log.Term, uint64(log.Type)})
	if log.Type != raft.LogCommand {
		_, _ = sum.Write(log.Data)
	}
	return sum.Sum(nil)
}

// intactFrame reports whether an entry is the one that StoreLogs wrote. Entries of earlier versions have no checksum,
// and are accepted.
func intactFrame(index uint64, log *raft.Log) bool {
	return len(log.Extensions) == 0 || index == log.Index && bytes.Equal(log.Extensions, frameSum(log))
}

// StoreLog implements raft.LogStore.
func (l *watchedLogs) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (l *watchedLogs) StoreLogs(logs []*raft.Log) error {
	if l.failed != nil {
		return l.failed
	}
	if !l.conflict && !l.hasSpace() {
		return l.refuse(logs, errNoSpace)
	}
	defer l.watch("writing the log")()
	framed := make([]*raft.Log, len(logs))
	for i, log := range logs {
		copied := *log
		copied.Extensions = frameSum(log)
		framed[i] = &copied
	}
	err := l.LogStore.StoreLogs(framed)
	l.reportWrite(err)
	switch {
	case err == nil:
	case errors.Is(err, wal.ErrSealed): // raft-wal could not create its next file, and retries only when it is reopened
		return l.fail(fmt.Errorf("creating the next file of the log: %w", err))
	case l.conflict: // the next start reads the log again
		return l.fail(fmt.Errorf("replacing conflicting entries of a former leader: %w", err))
	default:
		return l.refuse(logs, err)
	}
	l.conflict = false
	l.appended()
	if err := l.grow(logs); err != nil {
		l.log.Warn("truncating the log failed, retrying when it has grown", "err", err)
	}
	return nil
}

// refuse returns the reason why entries were not written. If they change the group's members, it also makes the replica
// restart: a Raft leader uses the new members even if the write fails. It would count their votes, and never change the
// members again, until it reads its log at the next start.
func (l *watchedLogs) refuse(logs []*raft.Log, reason error) error {
	if slices.ContainsFunc(logs, func(entry *raft.Log) bool { return entry.Type == raft.LogConfiguration }) {
		return l.fail(fmt.Errorf("writing a change of the group's members: %w", reason))
	}
	return reason
}

// DeleteRange implements raft.LogStore.
func (l *watchedLogs) DeleteRange(from, to uint64) error {
	defer l.watch("truncating the log")()
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if to < last { // the head is cut; otherwise a conflicting tail, or everything after a restored snapshot
		if applied := l.applied(); to >= applied {
			if applied <= from {
				return nil
			}
			to = applied - 1
		}
		if err = l.LogStore.DeleteRange(from, to); err != nil { // it may succeed without a write
			l.reportWrite(err)
		}
		return err
	}
	if l.failed != nil {
		return l.failed
	}
	if from > l.applied() { // a conflicting tail
		if !l.hasSpace() {
			return errNoSpace
		}
		l.conflict = true
	}
	if err := l.LogStore.DeleteRange(from, to); err != nil {
		return l.fail(fmt.Errorf("truncating the log: %w", err))
	}
	if applied := l.applied(); from <= applied && last >= applied {
		return l.fail(errOvertaken)
	}
	return nil
}

// errOvertaken restarts a replica whose log reached as far as the snapshot that has replaced it. Raft still takes the
// former end for that of its log. It would reject all entries up to there, and be sent one snapshot after another.
var errOvertaken = errors.New("a snapshot has replaced uncommitted entries of a former leader")

// fail makes the replica restart, and accepts no more entries until then.
func (l *watchedLogs) fail(err error) error {
	l.failed = err
	l.reportFailure(err)
	return err
}

// watchedStable is a stable store with a watchdog.
type watchedStable struct {
	raft.StableStore
	watchdog
}

// Set implements raft.StableStore.
func (s watchedStable) Set(key, value []byte) error {
	return s.persist("a vote", func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s watchedStable) SetUint64(key []byte, value uint64) error {
	return s.persist("the term", func() error { return s.StableStore.SetUint64(key, value) })
}
