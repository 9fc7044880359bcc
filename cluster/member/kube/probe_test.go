// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestAKindThatLagsIsListedOnceAndProbedUntilItWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*perKindProbeInterval+probeInterval/2)
		defer cancel()
		var probed, listed []time.Duration
		began := time.Now()
		scheduleKindProbes(ctx, func(k *kind) bool {
			if k != kinds[0] {
				return false
			}
			probed = append(probed, time.Since(began))
			return time.Since(began) < perKindProbeInterval+probeInterval*3/2
		}, func(*kind) { listed = append(listed, time.Since(began)) })
		if got, want := fmt.Sprint(probed, listed), "[2m0s 2m10s 2m20s 4m0s] [2m0s]"; got != want {
			t.Errorf("it is probed and listed at %s, want %s", got, want)
		}
	})
}
