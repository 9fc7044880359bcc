// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// TestMeasureStatusDuringAnUpgrade upgrades the last release, which has a member cluster with edge replicas, while
// requests flow and routes change. `fleetgate status` must always exit with 0. The other upgrade tests cannot check
// that, because they keep a rollback, which status reports as a problem.
func TestMeasureStatusDuringAnUpgrade(t *testing.T) {
	if !measuring {
		t.Skip("needs an idle machine: make measure runs it")
	}
	u := installsEarlier(t, lastRelease, "experimental", 2)
	u.servesTwo()
	u.allWell(3)
	u.loads()
	defer u.end()
	ctx, stop := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	defer polling.Wait()
	defer stop()
	polling.Go(func() {
		polls := 0
		for pace := time.Tick(time.Second); ctx.Err() == nil; <-pace {
			polls++
			if err := u.shell(u.r.State().Images["fleetgate"], "fleetgate --context home status"); err != nil {
				t.Error(err)
			}
		}
		t.Logf("| polls of status | %d |", polls)
	})
	u.whileRoutesChange("## Upgrade")
	u.everythingRuns("fleetgate")
	u.kubectl("-n", install.Namespace, "exec", "fleetgate-0", "--", "fleetgate", "status", "--timeout=5m")
	u.whileRoutesChange("## Finish")
}
