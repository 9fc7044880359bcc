package store

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

// TestClustersAreToldApart checks that no cluster gets two names, that no name stands for two clusters, and that a
// change based on an older version is rejected.
func TestClustersAreToldApart(t *testing.T) {
	s := open(t)
	do(t, s, Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "east", UID: "1", Access: []byte("a")}}})
	for name, c := range map[string]struct {
		command ClusterCommand
		says    string
	}{
		"the same cluster under two names": {ClusterCommand{Cluster: Cluster{Name: "west", UID: "1"}}, "is member cluster east"},
		"another cluster behind a name":    {ClusterCommand{Cluster: Cluster{Name: "east", UID: "2"}, Expect: 1}, "is another cluster"},
		"a change that was not seen":       {ClusterCommand{Cluster: Cluster{Name: "east", UID: "1"}}, "was changed"},
		"a cluster that is gone": {ClusterCommand{Cluster: Cluster{Name: "south", UID: "3"}, Expect: 1},
			"was removed"},
	} {
		if res := do(t, s, Command{Cluster: &c.command})[0]; res.Code != CodeConflict ||
			!strings.Contains(res.Message, c.says) {
			t.Errorf("%s: %+v, want %q", name, res, c.says)
		}
	}
	if all := s.Clusters(); len(all) != 1 || all[0].UID != "1" || string(all[0].Access) != "a" || all[0].Modified != 1 {
		t.Errorf("rejected commands changed the clusters to %+v", all)
	}
	if res := do(t, s, Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "east", UID: "1", Paused: true},
		Expect: 1}})[0]; res.Code != "" {
		t.Errorf("a change of the newest version: %+v", res)
	}
}

// TestClustersTravelInSnapshots: another replica learns them from a snapshot, and is told that they have changed.
func TestClustersTravelInSnapshots(t *testing.T) {
	from, to := open(t), open(t)
	do(t, from, Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "east", UID: "1"}}},
		Command{Fleet: &Fleet{Name: "east/ns/gw", Proxies: []string{"p"}}})
	events, cancel := to.Subscribe()
	defer cancel()
	var b bytes.Buffer
	if _, err := from.WriteSnapshot(&b); err != nil {
		t.Fatal(err)
	}
	if err := to.Restore(&b); err != nil {
		t.Fatal(err)
	}
	if e := <-events; !e.ClustersMoved {
		t.Errorf("the event is %+v", e)
	}
	if c, ok := to.Cluster("east"); !ok || c.UID != "1" {
		t.Errorf("the snapshot brought %+v", c)
	}
	if left := do(t, to, Command{RemoveCluster: &RemoveClusterCommand{Cluster: "east", Limit: 1}})[0].Left; left > 0 {
		t.Errorf("%d records are left", left)
	}
	if len(to.Clusters()) > 0 || len(to.Fleets()) > 0 {
		t.Errorf("a removed cluster left %v and %v", to.Clusters(), to.Fleets())
	}
}

func TestARecreatedClusterGetsItsNewUID(t *testing.T) {
	s := open(t)
	do(t, s, Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "east", UID: "1"}}},
		Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "west", UID: "2"}}})
	accept := func(uid string) Command {
		return Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "east", UID: uid}, Expect: 1, Recreated: true}}
	}
	if err := accept("3").CheckLevel(format.RecreatedClusters - 1); !errors.Is(err, ErrLevel) {
		t.Errorf("a replica of an earlier release would refuse the command, but the leader says %v", err)
	}
	if res := do(t, s, accept("2"))[0]; res.Code != CodeConflict {
		t.Errorf("the UID of another member cluster: %+v", res)
	}
	res := do(t, s, accept("3"))[0]
	if c, _ := s.Cluster("east"); c.UID != "3" {
		t.Errorf("the cluster is %+v after %+v", c, res)
	}
}
