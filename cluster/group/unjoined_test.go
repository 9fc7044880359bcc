// SPDX-License-Identifier: Apache-2.0

package group

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"
)

// TestRecoveryAfterUnfinishedJoins: all volumes are lost, but the last member lived long enough for new replicas to
// learn the group's name from it. Each new replica advises a recovery, and the recovery works on any of them.
func TestRecoveryAfterUnfinishedJoins(t *testing.T) {
	for _, joining := range [][]int{{0}, {1}, {0, 1}, {1, 2}, {0, 1, 2}} {
		t.Run(fmt.Sprint(joining), func(t *testing.T) {
			ns, marker := nodes(t, 3), FileMarker(filepath.Join(t.TempDir(), "marker"))
			if _, _, err := marker.Create(t.Context(), "lost"); err != nil {
				t.Fatal(err)
			}
			for _, n := range ns {
				n.cfg.Marker = marker
			}
			for _, i := range joining {
				dir, err := openDirectory(ns[i].cfg.Dir)
				if err != nil {
					t.Fatal(err)
				}
				m := membership{Version: formatVersion, Pod: ns[i].cfg.Pod, ClusterID: "lost", Generation: 7}
				if err := errors.Join(dir.save(m), dir.close()); err != nil {
					t.Fatal(err)
				}
			}
			startAll(t, ns)
			for _, n := range ns {
				awaitError(t, n.Ready, "run `fleetgate recover` on fleetgate-")
			}
			if _, err := PlanRecovery(within(t, time.Minute), ns[0].cfg); err != nil {
				t.Fatal(err)
			}
			ns[0].close()
			if err := RequestRecovery(ns[0].cfg.Dir); err != nil {
				t.Fatal(err)
			}
			ns[0].start()
			eventually(t, "three ready replicas", ready(ns...))
		})
	}
}
