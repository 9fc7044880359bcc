// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"strings"
	"testing"
)

func TestChecksOfRightsBeginAsReleasedCLIsExpect(t *testing.T) {
	if p := checkRight(t.Context(), nil, Right{}); !strings.HasPrefix(p.What, "right to ") || p.Right == nil {
		t.Errorf("got %+v", p)
	}
}
