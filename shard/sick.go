// SPDX-License-Identifier: Apache-2.0

package shard

import "time"

// sickAfter is how long a session may lag behind the leader without applying any log entry, before its shards move to
// other sessions. While the group grants slow replicas extra time (Heartbeat.Grace), the limit rises to the time that a
// session may go without sending a heartbeat.
const sickAfter = 4 * time.Second

// sickSessions detects the live sessions whose stores have stopped applying Raft log entries. Such a session cannot
// compile: only its store tells it which records other shards refer to, and which identities manifests have been given.
// It cannot hand a shard over either, because it never sees the new shard table.
type sickSessions struct {
	lagging map[string]applyProgress // the progress of each session that lags behind the leader
}

// applyProgress is the log index that a session has applied, and the time since which that index has not changed.
type applyProgress struct {
	applied uint64
	since   time.Time // by the session's clock
}

// update takes the current heartbeats and the log index that the leader has applied. It returns the unhealthy sessions:
// those whose stores have stalled, and those that report a fault other than being slow.
func (s *sickSessions) update(live map[string]Heartbeat, applied uint64) map[string]bool {
	behind, sick := map[string]applyProgress{}, map[string]bool{}
	for session, b := range live {
		if b.Report != nil && b.Report.Trouble != "" && !b.Slow {
			sick[session] = true
		}
		if b.Taken.IsZero() || b.Applied >= applied {
			continue
		}
		last, known := s.lagging[session]
		if !known || b.Applied != last.applied {
			last = applyProgress{b.Applied, b.Taken}
		}
		behind[session] = last
		if b.Taken.Sub(last.since) >= max(sickAfter, Silence+b.Grace) {
			sick[session] = true
		}
	}
	s.lagging = behind
	return sick
}
