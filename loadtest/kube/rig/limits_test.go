// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestALimitIsRaisedOnlyOnRequestAndNeverLowered(t *testing.T) {
	path := filepath.Join(t.TempDir(), "limit")
	for _, c := range []struct {
		raise               bool
		before, after, told string
	}{
		{false, "128\n", "128", "enough for 32 Envoys"},
		{true, "128\n", "1024", "max_user_instances=128"},
		{true, "1024", "1024", ""},
		{true, "100000\n", "100000", ""},
	} {
		if err := os.WriteFile(path, []byte(c.before), 0o600); err != nil {
			t.Fatal(err)
		}
		told := checkLimit(path, c.raise)
		if after, err := os.ReadFile(path); err != nil || strings.TrimSpace(string(after)) != c.after {
			t.Errorf("%q became %q, %v", c.before, after, err)
		}
		if !strings.Contains(told, c.told) || c.told == "" && told != "" {
			t.Errorf("%q: told %q", c.before, told)
		}
	}
}
