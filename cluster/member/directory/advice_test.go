// SPDX-License-Identifier: Apache-2.0

package directory

import (
	"strings"
	"testing"
)

func TestAdviceBeginsAsReleasesExpect(t *testing.T) {
	for want, got := range map[string]string{"GatewayClass ": new(inventory).adviseClass("x").Message,
		"all weights are 0": weightAdvice(0).Message} {
		if !strings.HasPrefix(got, want) {
			t.Errorf("%q does not begin with %q", got, want)
		}
	}
}
