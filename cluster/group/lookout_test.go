package group

import (
	"net"
	"testing"
	"time"
)

func TestLookoutTellsStoppedReplicasFromSilentOnes(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	leader(t, ns...).prepare()
	id := ns[0].ClusterID()
	ns[0].kill()
	lookout, err := NewLookout(ns[0].cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer lookout.Close()
	poll := func(group string) Outlook { return lookout.Poll(within(t, time.Minute), group, nil) }
	eventually(t, "the others have a leader", func() bool { return poll(id).Led })
	if got := poll("another"); got != (Outlook{}) {
		t.Errorf("replicas of another group count: %+v", got)
	}

	ns[1].kill()
	eventually(t, "one other has no leader", func() bool {
		got := poll(id)
		return got == Outlook{Electing: true, Applied: got.Applied} && got.Applied > 0
	})
	ns[2].kill()
	eventually(t, "both are stopped", func() bool { return poll(id) == Outlook{Absent: true} })

	for _, n := range ns[1:] {
		mute, err := net.Listen("tcp", n.cfg.Advertise)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = mute.Close() }()
	}
	if got := lookout.Poll(within(t, 100*time.Millisecond), id, nil); got != (Outlook{Hidden: true, Absent: true}) {
		t.Errorf("with two silent replicas: %+v", got)
	}
}
