// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

func TestCommandLinesOfTheManualParse(t *testing.T) {
	if count, err := readme.ParseAll("../..", newRootCommand); err != nil || count == 0 {
		t.Errorf("of %d command lines:\n%v", count, err)
	}
}
