// SPDX-License-Identifier: Apache-2.0

package group

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// missedReads counts the reads of entries that a log lacks. Each such read makes a follower refuse a message.
type missedReads struct {
	raft.LogStore
	count *atomic.Int64
}

func (m missedReads) IsMonotonic() bool { return m.LogStore.(raft.MonotonicLogStore).IsMonotonic() }

func (m missedReads) GetLog(index uint64, l *raft.Log) error {
	err := m.LogStore.GetLog(index, l)
	if errors.Is(err, raft.ErrLogNotFound) {
		m.count.Add(1)
	}
	return err
}

func TestABorrowedStoreCostsNoWalkThroughTheLog(t *testing.T) {
	t.Parallel()
	const before, missed, maxRefusals = 200, maxAppendEntries + 10, 20
	ns := groupWithRecord(t)
	bad := followers(ns, leader(t, ns...))[0]
	sound := followers(ns, bad)
	seq := uint64(1)
	write := func(count int) {
		for range count {
			seq++
			sound[0].mustWrite(fmt.Sprint("route-", seq), seq)
		}
	}
	write(before)
	bad.has("precious")
	id := bad.id
	bad.kill()
	write(missed)
	overwrite(t, filepath.Join(bad.dir, "store/store.db"), "bytes of precious", "bytes of preciouS")
	var refusals atomic.Int64
	bad.cfg.wrapLogs = func(l raft.LogStore) raft.LogStore { return missedReads{l, &refusals} }
	if err := MarkDamaged(bad.cfg.Dir, store.ErrCorrupt); err != nil {
		t.Fatal(err)
	}
	bad.restart()
	write(1)
	if !bad.has(fmt.Sprint("route-", seq)) || !bad.has("precious") || bad.id != id {
		t.Errorf("%s lacks a record, or is no longer %s", bad.id, id)
	}
	if got := refusals.Load(); got > maxRefusals {
		t.Errorf("it has refused %d messages of a leader with %d entries", got, seq)
	}
}
