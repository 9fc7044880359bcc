// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
)

func TestEachSystemHasItsWayToOpenABrowser(t *testing.T) {
	for system, want := range map[string]string{"linux": "xdg-open http://a", "darwin": "open http://a",
		"windows": "rundll32 url.dll,FileProtocolHandler http://a"} {
		if got := strings.Join(browserCommand(system, "http://a").Args, " "); got != want {
			t.Errorf("%s runs %q, want %q", system, got, want)
		}
	}
}
