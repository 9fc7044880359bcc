package api

import "testing"

func TestDrainOfAnEdgeReplicaNamesNoTime(t *testing.T) {
	if got := (ClusterDrain{Percent: 50}).String(); got != "drained by 50%" {
		t.Errorf("got %q", got)
	}
}
