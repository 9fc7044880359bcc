// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEachFlagWithADamagedBlockHasAWarning(t *testing.T) {
	const damaged = "-----BEGIN CERTIFICATE-----\nMII\n"
	file := filepath.Join(t.TempDir(), "damaged.crt")
	if err := os.WriteFile(file, []byte(damaged), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, c := range []Config{{PeerCert: file}, {PeerCA: file}, {ProxyCert: file}, {ProxyCA: file}, {GroupCA: file},
		{rateLimitCA: damaged}} {
		if got := c.pemWarnings(); len(got) != 1 || !strings.Contains(got[0], "PEM block 1 is ignored") {
			t.Errorf("flag %d: got %q", i, got)
		}
	}
}
