package group

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// readOnlyLogs is a log store that rejects writes while on is set.
type readOnlyLogs struct {
	raft.LogStore
	on *atomic.Bool
}

func (l readOnlyLogs) IsMonotonic() bool { return true }

func (l readOnlyLogs) StoreLogs(logs []*raft.Log) error {
	if l.on.Load() {
		return syscall.EROFS
	}
	return l.LogStore.StoreLogs(logs)
}

func TestFailedWriteMakesUnfitUntilOneSucceeds(t *testing.T) {
	for name, size := range map[string]int{"a follower": 3, "the only replica": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ns, readOnly := nodes(t, size), map[*node]*atomic.Bool{}
			for _, n := range ns {
				on := new(atomic.Bool)
				readOnly[n] = on
				n.cfg.wrapLogs = func(l raft.LogStore) raft.LogStore { return readOnlyLogs{l, on} }
			}
			startAll(t, ns)
			for _, n := range ns {
				eventually(t, "a ready replica", func() bool { return n.Ready() == nil })
			}
			leads := leader(t, ns...)
			leads.prepare()
			victim := append(followers(ns, leads), leads)[0]
			readOnly[victim].Store(true)
			written := make(chan struct{})
			go func() { _, _ = leads.write("during", 1); close(written) }()
			eventually(t, "an unready replica", func() bool { return errors.Is(victim.Ready(), syscall.EROFS) })
			readOnly[victim].Store(false)
			eventually(t, "a ready replica", func() bool { return victim.Ready() == nil })
			<-written
			leads.mustWrite("after", 2)
			if !victim.has("after") {
				t.Error("the replica has not caught up")
			}
		})
	}
}

func TestBrokenVolumeIsFoundWithoutAnEntry(t *testing.T) {
	t.Parallel()
	n, results := nodes(t, 1)[0], make(chan error)
	n.cfg.Watchdog = time.Second
	n.cfg.probe = func(d *directory) error { return errors.Join(<-results, d.probe()) }
	n.start()
	eventually(t, "a volume that hangs", func() bool {
		err := n.Unfit()
		return err != nil && strings.Contains(err.Error(), "a test write has taken longer")
	})
	eventually(t, "a volume that fails", func() bool {
		select {
		case results <- syscall.EIO:
		default:
		}
		return errors.Is(n.Unfit(), syscall.EIO)
	})
	close(results)
	eventually(t, "a ready replica", func() bool { return n.Ready() == nil })
}

func TestReplicaIsUnfitWhileAnyOperationHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Group{log: slog.New(slog.DiscardHandler)}
		w := watchdog{limit: 5 * time.Second, reportHang: g.noteHang}
		first, second := w.watch("one"), w.watch("another")
		time.Sleep(w.limit - time.Millisecond)
		if err := g.Unfit(); err != nil {
			t.Errorf("before the limit: %v", err)
		}
		time.Sleep(time.Second)
		first()
		if g.Unfit() == nil {
			t.Error("the replica is fit while an operation hangs")
		}
		second()
		if g.Unfit() != nil {
			t.Errorf("after both have completed: %v", g.Unfit())
		}
	})
}
