// SPDX-License-Identifier: Apache-2.0

package group

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/fs"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// restoring counts the snapshots that a store is sent.
type restoring struct {
	*store.Store
	count *atomic.Int32
}

func (r restoring) Restore(snapshot io.Reader) error {
	r.count.Add(1)
	return r.Store.Restore(snapshot)
}

// leaveBehind stops a follower, and lets the others commit 40 entries in a later term and drop them from their logs.
func leaveBehind(t *testing.T, ns []*node) (late *node, others []*node, snapshots *atomic.Int32) {
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	late, others, snapshots = ns[0], ns[1:], new(atomic.Int32)
	late.prepare()
	late.has("")
	late.kill()
	late.wrap = func(s *store.Store) StateMachine { return restoring{s, snapshots} }
	reopen := func() {
		for _, n := range others {
			n.kill()
		}
		startAll(t, others)
	}
	reopen()
	var last store.Result
	for i := range 40 {
		last = others[0].mustWrite(fmt.Sprint("r", i), uint64(i+1))
	}
	for _, n := range others {
		if err := n.WaitApplied(t.Context(), last.Index); err != nil {
			t.Fatal(err)
		}
		shortenLog(t, n)
	}
	reopen() // Until then, raft-wal still serves the entries that were cut from its open segment.
	return late, others, snapshots
}

func TestFarBehindGetsASnapshot(t *testing.T) {
	t.Parallel()
	late, others, snapshots := leaveBehind(t, nodes(t, 3))
	late.start()
	if !late.has("r39") || snapshots.Load() == 0 {
		t.Fatalf("%d snapshots have not brought what was committed", snapshots.Load())
	}
	late.kill() // The term of the snapshot's index must survive a restart.
	late.start()
	others[0].mustWrite("after", 1000)
	if !late.has("after") {
		t.Fatal("no entry after the snapshot")
	}
}

func TestSnapshotReplacesALongerLog(t *testing.T) {
	t.Parallel()
	ns := nodes(t, 3)
	late, others, snapshots := leaveBehind(t, ns)
	logs, err := OpenLog(filepath.Join(late.cfg.Dir, "raft"), fs.New(), 16<<20, late.cfg.Logger)
	if err != nil {
		t.Fatal(err)
	}
	var entry raft.Log
	last, err := logs.LastIndex()
	err = errors.Join(err, logs.GetLog(last, &entry))
	var uncommitted []*raft.Log
	for i := range uint64(80) {
		uncommitted = append(uncommitted, &raft.Log{Index: last + 1 + i, Term: entry.Term, Type: raft.LogNoop})
	}
	if err := errors.Join(err, logs.StoreLogs(uncommitted), logs.Close()); err != nil {
		t.Fatal(err)
	}
	late.start()
	eventually(t, "a snapshot", func() bool { return snapshots.Load() > 0 })
	index := others[0].mustWrite("after", 1000).Index
	const tooMany = 20
	restarted(t, ns, "an entry after the snapshot", func() bool {
		return late.store.Applied() >= index && late.raft.LastIndex() < last+80 || snapshots.Load() >= tooMany
	})
	if n := snapshots.Load(); n >= tooMany {
		t.Errorf("the follower was sent %d snapshots", n)
	}
}

func TestAStoreThatTheLogDoesNotContinueIsDamaged(t *testing.T) {
	n := nodes(t, 1)[0]
	n.start()
	leader(t, n).prepare()
	n.kill()
	file := filepath.Join(n.dir, "store", store.FileName)
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	n.start()
	leader(t, n)
	for seq := range uint64(40) {
		n.mustWrite(fmt.Sprint("r", seq), seq+1)
	}
	shortenLog(t, n)
	n.kill()
	for name, content := range map[string][]byte{"an empty file": nil, "an old copy": old} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := n.tryStart(); !ofStoreAlone(err) {
			t.Fatalf("%s: got %v, want %v", name, err, store.ErrCorrupt)
		}
	}
}
