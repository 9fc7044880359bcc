// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"testing"
	"time"
)

func TestOnlyLinuxLimitsTheStallOfAMirror(t *testing.T) {
	if got := stallLimit("darwin", time.Second); got != nil {
		t.Errorf("macOS gets %v", got)
	}
	got := stallLimit("linux", time.Second).GetSocketOptions()
	if len(got) != 1 || got[0].Name != 18 || got[0].GetIntValue() != 1000 {
		t.Errorf("Linux gets %v", got)
	}
}
