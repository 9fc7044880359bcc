package session

import (
	"maps"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

// retellEvery is how often the leader gets all marks, in case that a late heartbeat has replaced newer ones. That is
// sooner than it would act on them.
const retellEvery = 3 * time.Second

// toldMarks holds the marks that the leader of a term has got. Heartbeats leave those out, so that they stay small at
// rest. It is not safe for concurrent use.
type toldMarks struct {
	term  uint64
	whole time.Time               // when it last got all
	marks map[string]record.Marks // by cluster
}

// send calls deliver with those of all marks that the leader of a term may lack. That reports whether they arrived.
func (t *toldMarks) send(term uint64, all map[string]record.Marks, deliver func(map[string]record.Marks) bool) {
	if term != t.term || time.Since(t.whole) >= retellEvery {
		*t = toldMarks{term: term, whole: time.Now()}
	}
	changed := maps.Clone(all)
	maps.DeleteFunc(changed, func(cluster string, m record.Marks) bool { return maps.Equal(m, t.marks[cluster]) })
	t.marks = nil
	if deliver(changed) {
		t.marks = all
	}
}
