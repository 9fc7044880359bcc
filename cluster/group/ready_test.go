package group

import (
	"errors"
	"testing"
)

// TestDamagedReplicaIsNotReady: a replica whose volume was rolled back was ready before a peer detected the rollback. A
// rolling replacement of nodes therefore removed the next disk, and the group lost its majority for good.
func TestDamagedReplicaIsNotReady(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	eventually(t, "three ready replicas", ready(ns...))
	n := followers(ns, leader(t, ns...))[0]
	n.ReplaceState(errors.New("it went back"))
	if n.Ready() == nil {
		t.Error("a replica with a damaged state says that it is ready")
	}
}

// TestDiagnosisReadsTheVotersFromTheNewestLog: B was down while C got another disk and D joined. B then reported that a
// majority of the disks was lost for good, and advised to recover the group on B. That would have lost what C and D had
// acknowledged.
func TestDiagnosisReadsTheVotersFromTheNewestLog(t *testing.T) {
	b := hello{ID: "b-1", ClusterID: "g", Last: position{Term: 2, Index: 7}, Voters: []string{"b-1", "c-1"}}
	c := hello{ID: "c-2", ClusterID: "g", Last: position{Term: 2, Index: 9}, Voters: []string{"b-1", "c-2", "d-1"}}
	d := hello{ID: "d-1", ClusterID: "g", Last: position{Term: 2, Index: 8}, Voters: []string{"b-1", "c-2"}}
	recovery := func(pod string) string { return "recover on " + pod }
	if got := diagnose(b, []hello{c, d}, recovery); got.Lost {
		t.Errorf("all voters live, and it says: %s", got.Text)
	}
	c.ID = "c-3"
	c.Last, c.Voters = position{}, nil // C has yet another disk, and D's disk is lost too
	d.ID = "d-2"
	d.Last, d.Voters = position{}, nil
	e := hello{ID: "e-1", ClusterID: "g", Last: position{Term: 2, Index: 9},
		Voters: []string{"b-1", "c-2", "d-1", "e-1"}}
	want := diagnosis{Lost: true, Text: "2 of 4 voters lost their disks (c, d), so no leader can ever be elected. " +
		"If these disks cannot be brought back: recover on e"}
	if got := diagnose(b, []hello{c, d, e}, recovery); got != want {
		t.Errorf("got %+v", got)
	}
}

// TestNewReplicaReportsNoLostDisks: a replica that has just joined has an empty log until the leader's first
// message. It reported that "0 of 0 voters lost their disks", and advised to recover the group.
func TestNewReplicaReportsNoLostDisks(t *testing.T) {
	self := hello{ID: "b-1", ClusterID: "g"}
	got := diagnose(self, []hello{{ID: "a-1", ClusterID: "g"}}, func(string) string { return "recover" })
	if got.Lost {
		t.Errorf("no disk was lost, and it says: %s", got.Text)
	}
}

func TestSwappedVolumesAreNotCalledLost(t *testing.T) {
	self := hello{ID: "a-1", ClusterID: "g", Voters: []string{"a-1", "b-2", "c-3"}}
	got := diagnose(self, []hello{{ID: "b-3", ClusterID: "g"}, {ID: "c-2", ClusterID: "g"}},
		func(string) string { return "recover" })
	want := diagnosis{Text: "b has the volume of c, c has the volume of b: give each replica its own volume"}
	if got != want {
		t.Errorf("got %+v", got)
	}
}
