// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// TestMeasureStatusDuringAnUpgrade upgrades the last release while routes change, and requires that `fleetgate status`
// always exits with 0. The other upgrades keep a rollback, which is a problem.
func TestMeasureStatusDuringAnUpgrade(t *testing.T) {
	if !measuring {
		t.Skip("needs an idle machine: make measure runs it")
	}
	u := installsEarlier(t, lastRelease, "experimental", 1)
	u.hasGateway(u.c)
	u.allWell(3)
	ctx, stop := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	defer polling.Wait()
	defer stop()
	polling.Go(func() {
		polls := 0
		for pace := time.Tick(2 * time.Second); ctx.Err() == nil; <-pace {
			polls++
			if err := u.shell(u.r.State().Images["fleetgate"], "fleetgate --context home status"); err != nil {
				t.Error(err)
			}
		}
		t.Logf("| polls of status | %d |", polls)
	})
	u.whileRoutesChange("## Upgrade")
	u.kubectl("-n", install.Namespace, "exec", "fleetgate-0", "--", "fleetgate", "status", "--timeout=5m")
	u.whileRoutesChange("## Finish")
}
