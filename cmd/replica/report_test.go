package replica

import (
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/shard"
)

// TestSilentReplicasReportNothing: the last report of a dead replica is not current.
func TestSilentReplicasReportNothing(t *testing.T) {
	now := time.Now()
	got := reports(map[string]shard.Heartbeat{
		"alive": {Heard: now, Report: &shard.Report{}}, "dead": {Heard: now.Add(-shard.Silence),
			Report: &shard.Report{}}, "assumed": {Heard: now},
	}, now)
	if len(got) != 1 {
		t.Errorf("%v report, want only the living one that has reported", got)
	}
}
