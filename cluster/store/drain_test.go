package store

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// rewriteCluster commits a change of the cluster east, and returns its event.
func rewriteCluster(t *testing.T, s *Store, change func(*Cluster)) Event {
	t.Helper()
	events, cancel := s.Subscribe()
	defer cancel()
	c, _ := s.Cluster("east")
	c.Name = "east"
	change(&c)
	if res := do(t, s, Command{Cluster: &ClusterCommand{Cluster: c, Expect: c.Modified}})[0]; res.Code != "" {
		t.Fatal(res.Message)
	}
	return <-events
}

func TestDrainWaitsForItsLevel(t *testing.T) {
	c := Command{Cluster: &ClusterCommand{Cluster: Cluster{Name: "east", Drained: 1}}}
	if err := c.CheckLevel(format.Draining - 1); !errors.Is(err, ErrLevel) {
		t.Errorf("got %v, want ErrLevel", err)
	}
}

// TestDrainOutlastsSnapshotsAndBackups: a backup forgets the identity of a configured cluster, but not its drain.
func TestDrainOutlastsSnapshotsAndBackups(t *testing.T) {
	from, to := open(t), open(t)
	do(t, from, Command{Level: &LevelCommand{Level: format.Draining}})
	e := rewriteCluster(t, from, func(c *Cluster) { c.UID, c.Drained, c.DrainedSince = "1", 50, 7 })
	want := []record.Drain{{Cluster: "east", Percent: 50, Index: e.Index}}
	if !e.DrainsMoved || !slices.Equal(e.Drains, want) {
		t.Errorf("the event of a drain is %+v", e)
	}
	if e := rewriteCluster(t, from, func(c *Cluster) { c.Paused = true }); e.DrainsMoved {
		t.Errorf("the event of a pause is %+v", e)
	}
	var b bytes.Buffer
	if _, err := from.WriteSnapshot(&b); err != nil {
		t.Fatal(err)
	}
	dir := filepath.Dir(to.path)
	if err := errors.Join(to.Restore(&b), to.Close(), MarkOutdated(dir)); err != nil {
		t.Fatal(err)
	}
	restored, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer restored.Close()
	rewriteCluster(t, restored, func(c *Cluster) { c.UID = "2" })
	if c, _ := restored.Cluster("east"); c.DrainedSince != 7 || !slices.Equal(restored.Drains(), want) {
		t.Errorf("after a restore, the cluster is %+v", c)
	}

	events, cancel := restored.Subscribe()
	defer cancel()
	do(t, restored, Command{RemoveCluster: &RemoveClusterCommand{Cluster: "east", Limit: 1}})
	if e := <-events; !e.DrainsMoved || len(e.Drains) > 0 {
		t.Errorf("the event of a removal is %+v", e)
	}
}

// The pods and addresses in a backup would otherwise reach statuses and DNS.
func TestABackupForgetsProvisionedFleets(t *testing.T) {
	s := open(t)
	do(t, s, Command{Fleet: &Fleet{Name: "east/ns/run", Provisioned: true, Addresses: []string{"192.0.2.1"}}})
	do(t, s, Command{Fleet: &Fleet{Name: "east/ns/listed", Proxies: []string{"vm"}}})
	dir := filepath.Dir(s.path)
	if err := errors.Join(s.Close(), MarkOutdated(dir)); err != nil {
		t.Fatal(err)
	}
	restored, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer restored.Close()
	if got := restored.Fleets(); len(got) != 1 || got[0].Name != "east/ns/listed" {
		t.Errorf("after a restore, the fleets are %+v", got)
	}
}
