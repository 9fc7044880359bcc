package group

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// TestLogThatCannotBeginItsNextFile: this is where a full disk shows first, because the log allocates a whole file at
// once. raft-wal does not retry, so a replica that continued would stay behind forever, and serve proxies as if it were
// up to date.
func TestLogThatCannotBeginItsNextFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "raft")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	open := func() *wal.WAL {
		w, err := wal.Open(dir, wal.WithSegmentSize(64<<10), wal.WithLogger(bridge(slog.New(slog.DiscardHandler))))
		if err != nil {
			t.Fatal(err)
		}
		return w
	}
	died := make(chan error, 100)
	entry := func(index uint64) *raft.Log { return &raft.Log{Index: index, Term: 1, Data: make([]byte, 4<<10)} }
	watch := func(w *wal.WAL) *watchedLogs {
		l := &watchedLogs{LogStore: w, watchdog: soundDisk(t), applied: func() uint64 { return 0 },
			appended: func() {}, budget: logBudget}
		l.reportFailure = func(err error) { died <- err }
		return l
	}
	w := open()
	logs := watch(w)
	if err := errors.Join(logs.StoreLog(entry(1)), os.Rename(dir, dir+".away")); err != nil {
		// no new file can be created there, but open files can still be written
		t.Fatal(err)
	}
	index := uint64(2)
	for ; index < 1000; index++ {
		if err := logs.StoreLog(entry(index)); err != nil {
			break
		}
	}
	select {
	case err := <-died:
		if !errors.Is(err, wal.ErrSealed) {
			t.Errorf("died of %v", err)
		}
	default:
		t.Errorf("entry %d was refused, but the replica continues", index)
	}
	if err := errors.Join(w.Close(), os.Rename(dir+".away", dir)); err != nil {
		t.Fatal(err)
	}
	w = open()
	logs = watch(w)
	if err := logs.StoreLog(entry(index)); err != nil {
		t.Errorf("after a start: %v", err)
	}
	if last, err := logs.LastIndex(); err != nil || last != index {
		t.Errorf("the log ends at %d, want %d (%v)", last, index, err)
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
}

// soundDisk returns a watchdog that fails the test if it reports a problem.
func soundDisk(t *testing.T) watchdog {
	bad := func(err error) { t.Error(err) }
	return watchdog{log: slog.New(slog.DiscardHandler), limit: time.Minute, reportHang: bad, reportFailure: bad,
		reportWrite: func(error) {}, hasSpace: func() bool { return true }, done: t.Context().Done()}
}

// fullDisk is a stable store whose first few writes fail.
type fullDisk struct {
	raft.StableStore
	left int
}

func (f *fullDisk) SetUint64([]byte, uint64) error {
	if f.left--; f.left >= 0 {
		return syscall.ENOSPC
	}
	return nil
}

// TestTermThatCannotBeWritten: if this write failed, Raft would panic, and the process would stop serving proxies.
func TestTermThatCannotBeWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said []error
		w := soundDisk(t)
		w.reportHang = func(err error) { said = append(said, err) }
		if err := (watchedStable{&fullDisk{left: 3}, w}).SetUint64([]byte("CurrentTerm"), 2); err != nil {
			t.Error(err)
		}
		if len(said) != 2 || !errors.Is(said[0], syscall.ENOSPC) || said[1] != nil {
			t.Errorf("reported %v, want that the disk is full, and then that it is not", said)
		}
	})
}

// TestLogIsBoundedByBytes: entries may be half a megabyte large, and Raft keeps ten thousand.
func TestLogIsBoundedByBytes(t *testing.T) {
	const size, budget = 1 << 10, 64 << 10
	store := raft.NewInmemStore()
	last := uint64(0)
	open := func() *watchedLogs {
		l := &watchedLogs{LogStore: store, watchdog: soundDisk(t), applied: func() uint64 { return last },
			appended: func() {}, budget: budget}
		if err := l.measure(); err != nil {
			t.Fatal(err)
		}
		return l
	}
	for range 20 { // each start measures the log again
		l := open()
		for range 50 {
			last++
			if err := l.StoreLog(&raft.Log{Index: last, Term: 1, Data: make([]byte, size)}); err != nil {
				t.Fatal(err)
			}
			first, err := l.FirstIndex()
			if err != nil {
				t.Fatal(err)
			}
			if held := (last - first + 1) * size; held > budget+size {
				t.Fatalf("the log holds %d bytes, the budget is %d", held, budget)
			}
		}
	}
	open()
	if first, err := store.FirstIndex(); err != nil || last-first < budget/size/4 {
		t.Errorf("of %d entries the log holds those from %d on: too few for a replica that is a little behind", last,
			first)
	}
}

// TestFullDiskWhileEntriesAreReplaced: a follower whose log loses entries of a former leader must get those of the new
// one. Raft does not notice if it does not, and rejects everything that follows, also once the disk has space again.
func TestFullDiskWhileEntriesAreReplaced(t *testing.T) {
	store, full, failure := &failingLogs{LogStore: raft.NewInmemStore()}, false, error(nil)
	w := soundDisk(t)
	w.hasSpace, w.reportFailure = func() bool { return !full }, func(err error) { failure = err }
	l := &watchedLogs{LogStore: store, watchdog: w, applied: func() uint64 { return 1 }, appended: func() {},
		budget: 1 << 20}
	if err := l.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	full = true
	if err := l.DeleteRange(2, 2); !errors.Is(err, errNoSpace) {
		t.Errorf("entries that cannot be replaced are removed (%v)", err)
	}
	full = false
	if err := l.DeleteRange(2, 2); err != nil {
		t.Fatal(err)
	}
	full = true
	if err := l.StoreLog(&raft.Log{Index: 2, Term: 2}); err != nil {
		t.Errorf("removed entries are not replaced: %v", err)
	}
	if err := l.StoreLog(&raft.Log{Index: 3, Term: 2}); !errors.Is(err, errNoSpace) {
		t.Errorf("a full disk takes an entry (%v)", err)
	}
	full = false
	if err := l.DeleteRange(2, 2); err != nil {
		t.Fatal(err)
	}
	store.err = errors.New("no space left on device")
	if err := l.StoreLog(&raft.Log{Index: 2, Term: 3}); err == nil || !errors.Is(failure, store.err) {
		t.Errorf("the replica goes on with a log that Raft does not know (%v)", failure)
	}
}

// TestTruncationThatFailed: raft-wal seals a file before it removes the file's last entries. If that fails, and is
// tried again in the same process, raft-wal takes the file for sealed, and the log is damaged.
func TestTruncationThatFailed(t *testing.T) {
	store, failure := &failingLogs{LogStore: raft.NewInmemStore()}, error(nil)
	w := soundDisk(t)
	w.reportFailure = func(err error) { failure = err }
	l := &watchedLogs{LogStore: store, watchdog: w, applied: func() uint64 { return 1 }, appended: func() {},
		budget: 1 << 20}
	if err := l.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	broken := errors.New("input/output error")
	store.err = broken
	if err := l.DeleteRange(2, 2); !errors.Is(err, broken) || !errors.Is(failure, broken) {
		t.Errorf("the truncation returned %v and reported %v, want %v", err, failure, broken)
	}
	store.err = nil
	if err := errors.Join(l.DeleteRange(2, 2), l.StoreLog(&raft.Log{Index: 3, Term: 1})); err == nil {
		t.Error("the log is written to in the same process")
	}
	if last, err := l.LastIndex(); err != nil || last != 2 {
		t.Errorf("the log ends at %d, want 2 (%v)", last, err)
	}
}

// TestMembersThatCannotBeWritten: Raft continues with members that are not in its log.
func TestMembersThatCannotBeWritten(t *testing.T) {
	store, failure := &failingLogs{LogStore: raft.NewInmemStore()}, error(nil)
	w := soundDisk(t)
	w.reportFailure = func(err error) { failure = err }
	l := &watchedLogs{LogStore: store, watchdog: w, appended: func() {}, budget: 1 << 20}
	store.err = errors.New("no space left on device")
	if err := l.StoreLog(&raft.Log{Index: 1, Type: raft.LogCommand}); !errors.Is(err, store.err) || failure != nil {
		t.Errorf("a command that is not written: %v, the replica reports %v", err, failure)
	}
	if err := l.StoreLog(&raft.Log{Index: 1, Type: raft.LogConfiguration}); !errors.Is(failure, store.err) {
		t.Errorf("the replica goes on: %v", err)
	}
}

// failingLogs is a log store that rejects writes with err, if that is set.
type failingLogs struct {
	raft.LogStore
	err error
}

func (f *failingLogs) DeleteRange(from, to uint64) error {
	if f.err != nil {
		return f.err
	}
	return f.LogStore.DeleteRange(from, to)
}

func (f *failingLogs) StoreLogs(logs []*raft.Log) error {
	if f.err != nil {
		return f.err
	}
	return f.LogStore.StoreLogs(logs)
}

// TestFullDiskTakesNoEntries: the remaining space is for votes and terms.
func TestFullDiskTakesNoEntries(t *testing.T) {
	w := soundDisk(t)
	w.hasSpace = func() bool { return false }
	l := &watchedLogs{LogStore: raft.NewInmemStore(), watchdog: w, appended: func() {}}
	if err := l.StoreLog(&raft.Log{Index: 1}); !errors.Is(err, errNoSpace) {
		t.Errorf("got %v, want %v", err, errNoSpace)
	}
}

func TestEnoughSpace(t *testing.T) {
	for _, c := range []struct {
		name        string
		free, total uint64
		had, want   bool
	}{
		{"plenty", 5 << 30, 10 << 30, true, true},
		{"less than the reserve", 100 << 20, 10 << 30, true, false},
		{"a little more than the reserve, after it was less", 170 << 20, 10 << 30, false, false},
		{"a little more than the reserve, before it was less", 170 << 20, 10 << 30, true, true},
		{"small volume", 20 << 20, 100 << 20, true, true},
	} {
		if got := enoughSpace(c.free, c.total, c.had); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
