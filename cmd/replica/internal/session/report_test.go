package session

import (
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestSilentReplicasReportNothing: the last report of a dead replica is not current.
func TestSilentReplicasReportNothing(t *testing.T) {
	now := time.Now()
	got := Reports(map[string]shard.Heartbeat{
		"alive": {Heard: now, Report: &shard.Report{}}, "dead": {Heard: now.Add(-shard.Silence),
			Report: &shard.Report{}}, "assumed": {Heard: now},
	}, now)
	if len(got) != 1 {
		t.Errorf("%v report, want only the living one that has reported", got)
	}
}

// The status of an object whose record cannot be read does not show the problem, so the replica Reports it.
func TestUnreadableRecordIsReported(t *testing.T) {
	c := replicatest.NewCommitted(t)
	key := store.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindRoute, Name: "HTTPRoute/web"}
	c.Propose(store.Op{Key: key, Content: &store.Content{Payload: []byte{0xff}}})
	problems := unusableRecordProblems(servingtest.Pipeline(t, c, nil).UnusableRecords())
	if len(problems) != 1 || problems[0].Cluster != replicatest.Cluster ||
		problems[0].Object != "HTTPRoute default/web" ||
		!strings.Contains(problems[0].Message, "change the object") {
		t.Errorf("problems: %+v", problems)
	}
}

func TestAClusterThatWasNeverReachedIsLost(t *testing.T) {
	idle, lost := idleAndLostClusters([]shard.ClusterReport{{Name: "read", Synced: true}, {Name: "listing"},
		{Name: "idle", Idle: true}, {Name: "unreached", Disconnected: true}}, []string{"read"})
	if len(idle) != 1 || idle[0] != "idle" || len(lost) != 1 || lost[0] != "unreached" {
		t.Errorf("%v are idle, and %v lost", idle, lost)
	}
}
