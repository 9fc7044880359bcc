// SPDX-License-Identifier: Apache-2.0

package shard

import "time"

// sickAfter is how long a session may apply nothing, although the leader has applied more, before its shards move.
// While the group waits longer for slow replicas, such a session has as long as one that is silent.
const sickAfter = 4 * time.Second

// sickSessions finds the live sessions whose stores stand still. Such a session cannot compile: it learns of references
// from other shards, and of the identities of manifests, only through its store. Nor can it drain a shard, because it
// never sees the new table.
type sickSessions struct {
	behind map[string]progress // by session: since when it has been behind at one index
}

// progress is the index at which a session stands.
type progress struct {
	applied uint64
	at      time.Time // by the session's clock
}

// update takes the current heartbeats and the index that the leader has applied. It returns the sick sessions.
func (s *sickSessions) update(live map[string]Heartbeat, applied uint64) map[string]bool {
	behind, sick := map[string]progress{}, map[string]bool{}
	for session, b := range live {
		if b.Report != nil && b.Report.Trouble != "" && !b.Slow {
			sick[session] = true
		}
		if b.Taken.IsZero() || b.Applied >= applied {
			continue
		}
		last, known := s.behind[session]
		if !known || b.Applied != last.applied {
			last = progress{b.Applied, b.Taken}
		}
		behind[session] = last
		if b.Taken.Sub(last.at) >= max(sickAfter, Silence+b.Grace) {
			sick[session] = true
		}
	}
	s.behind = behind
	return sick
}
