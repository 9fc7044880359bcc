// SPDX-License-Identifier: Apache-2.0

package group

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestLeaderIsQuietSinceAMajorityAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := []raft.Server{{ID: "leader"}, {ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d"},
			{ID: "learner", Suffrage: raft.Nonvoter}}
		var all followerAnswers
		all.record("a")
		if got := all.timeSinceQuorumContact("leader", servers); got < time.Hour {
			t.Errorf("quiet for %v, although two of five are no majority", got)
		}
		for _, id := range []raft.ServerID{"b", "c", "learner"} {
			time.Sleep(time.Second)
			all.record(id)
		}
		if got := all.timeSinceQuorumContact("leader", servers); got != 2*time.Second {
			t.Errorf("quiet for %v, want the time since b answered", got)
		}
		if got := all.timeSinceQuorumContact("leader", servers[:1]); got != 0 {
			t.Errorf("the only voter is quiet for %v", got)
		}
	})
}
