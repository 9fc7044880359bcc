package session

import (
	"maps"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// resendMarksInterval is how often the leader is sent all watermarks, in case a delayed heartbeat has overwritten newer
// watermarks. The interval is shorter than the time after which the leader would act on outdated watermarks.
const resendMarksInterval = 3 * time.Second

// sentMarks holds the watermarks that the leader of a term has received. Heartbeats omit those watermarks, so they stay
// small while nothing changes. sentMarks is not safe for concurrent use.
type sentMarks struct {
	term         uint64
	lastFullSend time.Time               // when all watermarks were last sent
	marks        map[string]record.Marks // by cluster
}

// send calls deliver with the watermarks in all that the leader of term may lack. deliver reports whether they arrived.
func (t *sentMarks) send(term uint64, all map[string]record.Marks, deliver func(map[string]record.Marks) bool) {
	if term != t.term || time.Since(t.lastFullSend) >= resendMarksInterval {
		*t = sentMarks{term: term, lastFullSend: time.Now()}
	}
	changed := maps.Clone(all)
	maps.DeleteFunc(changed, func(cluster string, m record.Marks) bool { return maps.Equal(m, t.marks[cluster]) })
	t.marks = nil
	if deliver(changed) {
		t.marks = all
	}
}
