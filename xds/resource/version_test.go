// SPDX-License-Identifier: Apache-2.0

package resource

import "testing"

func TestStoredRejectionsBlameEnvoy(t *testing.T) {
	for message, want := range map[string]bool{
		"Envoy 1.39.1 is too old (Fleetgate needs 1.40 or newer): no such filter": true,
		"Envoy 1.30.0 is too old (Fleetgate needs 1.31 or newer): no such filter": true,
		"no such filter: a is too old (Fleetgate needs 1.40 or newer)":            false,
	} {
		if BlamesEnvoy(message) != want {
			t.Errorf("%q: want %v", message, want)
		}
	}
}
