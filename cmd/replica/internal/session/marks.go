package session

import (
	"maps"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// watermarkResendInterval is how often a replica sends the leader all its watermarks (how far it has read each member
// cluster), even unchanged ones. That repairs the leader's view if a delayed heartbeat has overwritten newer
// watermarks. The interval is shorter than the time after which the leader would act on outdated watermarks.
const watermarkResendInterval = 3 * time.Second

// sentWatermarks holds the watermarks (how far this replica has read each member cluster) that the leader of a term has
// received. Heartbeats omit those watermarks, and so stay small while nothing changes. sentWatermarks is not safe for
// concurrent use.
type sentWatermarks struct {
	term         uint64
	lastFullSend time.Time               // when all watermarks were last sent
	marks        map[string]record.Marks // by cluster
}

// sendChanged calls deliver with those of the given watermarks that the leader of term may not have yet. deliver
// reports whether they arrived.
func (t *sentWatermarks) sendChanged(term uint64, all map[string]record.Marks,
	deliver func(map[string]record.Marks) bool) {
	if term != t.term || time.Since(t.lastFullSend) >= watermarkResendInterval {
		*t = sentWatermarks{term: term, lastFullSend: time.Now()}
	}
	changed := maps.Clone(all)
	maps.DeleteFunc(changed, func(cluster string, m record.Marks) bool { return maps.Equal(m, t.marks[cluster]) })
	t.marks = nil
	if deliver(changed) {
		t.marks = all
	}
}
