// SPDX-License-Identifier: Apache-2.0

package group

import (
	"errors"
	"testing"
	"time"
)

func TestReplicaOutsideOfTheGroupSaysWhy(t *testing.T) {
	ns := nodes(t, 3)
	startAll(t, ns)
	leader(t, ns...).prepare()
	group, id := ns[0].ClusterID(), ns[0].ID()
	ns[0].kill()
	lookout, err := NewLookout(ns[0].cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer lookout.Close()
	addresses := []string{ns[0].cfg.Advertise, ns[1].cfg.Advertise, ns[2].cfg.Advertise}

	lookout.Complain(within(t, time.Minute), "another", addresses, errors.New("full"))
	if got := ns[1].Complaint(id); got != "" {
		t.Errorf("a replica of another group is heard: %q", got)
	}
	eventually(t, "both others know the reason", func() bool {
		lookout.Complain(within(t, time.Minute), group, addresses, errors.New("full"))
		return ns[1].Complaint(id) == "full" && ns[2].Complaint(id) == "full"
	})
	if got := ns[1].Complaint(ns[2].ID()); got != "" {
		t.Errorf("a replica that is well has the complaint %q", got)
	}

	ns[1].kill() // It would give up its state if it saw a newer generation.
	ns[2].mu.Lock()
	ns[2].member.Generation = 7
	ns[2].mu.Unlock()
	eventually(t, "a recovered group knows the reason", func() bool {
		lookout.Complain(within(t, time.Minute), group, addresses[2:], errors.New("broken"))
		return ns[2].Complaint(id) == "broken"
	})
}
