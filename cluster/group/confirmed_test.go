// SPDX-License-Identifier: Apache-2.0

package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestADelayedMessageConfirmsNothingAboutItsDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c confirmedCommit
		c.recordMessage(7, time.Second)
		for _, m := range []struct {
			commit     uint64
			after, age time.Duration
		}{{7, time.Second, 0}, {7, time.Minute, 59 * time.Second}, {9, 0, 0}, {0, time.Second, time.Second}} {
			time.Sleep(m.after)
			c.recordMessage(m.commit, time.Second)
			if got := time.Since(c.confirmedAt); got != m.age {
				t.Errorf("%+v: confirmed %v ago", m, got)
			}
		}
	})
}

func TestAnIdleGroupConfirmsAnIndexThatItsStoresReach(t *testing.T) {
	t.Parallel()
	ns := groupWithRecord(t)
	l := leader(t, ns...)
	_ = l.raft.Barrier(time.Minute).Error() // If the leadership has moved, the log ends with an election instead.
	began := time.Now()
	for _, n := range ns {
		eventually(t, "a confirmation of "+n.id, func() bool {
			index, at := n.Confirmed()
			return at.After(began) && index == n.store.Applied() && index < n.CommitIndex()
		})
	}
}

func TestALeaderWithoutAMajorityVouchesForNoIndex(t *testing.T) {
	for quiet, want := range map[time.Duration]uint64{0: 7, 2 * maxTimeSinceQuorumContact: 0} {
		g := &guard{timeSinceContact: func() time.Duration { return quiet }}
		g.raft.Store(&raft.Raft{})
		if got := g.vouchedFor(&raft.AppendEntriesRequest{LeaderCommitIndex: 7}).LeaderCommitIndex; got != want {
			t.Errorf("after %v without a majority, it sends the index %d", quiet, got)
		}
	}
}
