package api

import "testing"

func TestDrainOfAnEdgeReplicaNamesNoTime(t *testing.T) {
	if got := (ClusterDrain{Percent: 50}).String(); got != "drained by 50%" {
		t.Errorf("got %q", got)
	}
}

func TestADrainSaysThatItIsForced(t *testing.T) {
	if got := (ClusterDrain{Percent: 100, Forced: true}).String(); got != "drained by 100% with --force" {
		t.Errorf("got %q", got)
	}
}
