package session

import (
	"maps"
	"reflect"
	"time"

	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// watermarkResendInterval is how often a replica sends the leader its report and all its watermarks (how far it has
// read each member cluster), even if they are unchanged. This repairs the leader's view if a delayed heartbeat has
// overwritten newer data. The interval is shorter than the time after which the leader would act on outdated
// watermarks.
const watermarkResendInterval = 3 * time.Second

// sentState holds the report and the watermarks (how far this replica has read each member cluster) that the leader of
// a term has received. Heartbeats omit them, and so stay small while nothing changes. sentState is not safe for
// concurrent use.
type sentState struct {
	term         uint64
	lastFullSend time.Time               // when everything was last sent
	marks        map[string]record.Marks // by cluster
	report       *shard.Report
}

// sendChanged calls deliver with the heartbeat, omitting what the leader of term already has. level is the group's
// format level. deliver reports whether the heartbeat arrived.
func (t *sentState) sendChanged(term uint64, level int, b shard.Heartbeat, deliver func(shard.Heartbeat) bool) {
	if term != t.term || time.Since(t.lastFullSend) >= watermarkResendInterval {
		*t = sentState{term: term, lastFullSend: time.Now()}
	}
	changed := b
	changed.Marks = maps.Clone(b.Marks)
	maps.DeleteFunc(changed.Marks, func(cluster string, m record.Marks) bool { return maps.Equal(m, t.marks[cluster]) })
	if level >= format.KeptReports && reflect.DeepEqual(b.Report, t.report) {
		changed.Report = nil
	}
	t.marks, t.report = nil, nil
	if deliver(changed) {
		t.marks, t.report = b.Marks, b.Report
	}
}
