package shard

import "time"

// stalledAfter is how long a session may make no progress before it counts as stalled: at least two heartbeats.
const stalledAfter = time.Second

// stalledSessions finds sessions that send heartbeats but do not learn of changes of the shard table, because they do
// not apply the log: their disk is full, for example. Such a session keeps the shards that it has until it is sick.
type stalledSessions struct {
	last map[string]progress // by session
}

// progress is the index that a session had applied when it last made progress, or last knew the newest table.
type progress struct {
	applied uint64
	at      time.Time // by the session's clock
}

// update takes the current heartbeats and the version of the table. It returns the stalled sessions.
func (s *stalledSessions) update(live map[string]Heartbeat, table uint64) map[string]bool {
	now, stalled := map[string]progress{}, map[string]bool{}
	for session, b := range live {
		if b.Taken.IsZero() { // nothing was received from it since this leader was elected
			continue
		}
		last, known := s.last[session]
		if !known || b.Applied > last.applied || b.Table >= table {
			last = progress{b.Applied, b.Taken}
		}
		now[session], stalled[session] = last, b.Taken.Sub(last.at) >= stalledAfter
	}
	s.last = now
	return stalled
}
