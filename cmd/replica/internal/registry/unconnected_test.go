// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/xds"
)

func TestCheckWaitsForEnvoysThatReconnect(t *testing.T) {
	for name, c := range map[string]struct {
		proxy       string
		back, waits time.Duration
		connected   bool
	}{
		"a connected Envoy":            {"pod", 0, 0, true},
		"an Envoy that reconnects":     {"pod", 4 * time.Second, 4 * time.Second, true},
		"an Envoy that stays away":     {"pod", time.Hour, envoyConnectTimeout, false},
		"an Envoy whose pod has ended": {"other", time.Hour, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			got := awaitReconnects(t.Context(), func() []fleet.RunningPod { return []fleet.RunningPod{{UID: "pod"}} },
				func() []xds.Report { return []xds.Report{{Proxy: c.proxy, Connected: time.Since(began) >= c.back}} })
			if waited := time.Since(began); waited != c.waits || got[0].Connected != c.connected {
				t.Errorf("%s: got %+v after %v", name, got, waited)
			}
		})
	}
}
