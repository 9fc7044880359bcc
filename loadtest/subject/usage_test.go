// SPDX-License-Identifier: Apache-2.0

package subject

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

// A small Envoy has a larger helper as its parent, one of whose threads has ended.
func TestUsageOfAProxy(t *testing.T) {
	dir, page := t.TempDir(), int64(os.Getpagesize())
	stat := func(name string, ticks, pages int) string {
		return fmt.Sprintf("1 (%s) S 0 0 0 0 0 0 0 0 0 0 %d 0 0 0 0 0 0 0 0 0 %d", name, ticks, pages)
	}
	for name, text := range map[string]string{
		"pids/ns/pod/container":   "1\n",
		"proc/1/stat":             stat("envoy-gateway", 5, 300),
		"proc/1/task/1/schedstat": "1000 7 1\n",
		"proc/1/task/1/children":  "2 ",
		"proc/2/stat":             stat("envoy", 1, 100),
		"proc/2/status":           "Name:\tenvoy\nVmHWM:\t   90000 kB\nVmRSS:\t     400 kB\nRssAnon:\t 70 kB\n",
		"proc/1/status":           "Name:\tenvoy-gateway\nRssAnon:\t 200 kB\n",
		"proc/2/task/2/schedstat": "12000000 7 1\n",
		"proc/2/task/3/schedstat": "345000 7 1\n",
	} {
		file := filepath.Join(dir, name)
		os.MkdirAll(filepath.Dir(file), 0o755)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	used, err := pods{proc: filepath.Join(dir, "proc"), pids: filepath.Join(dir, "pids"),
		patterns: map[study.Role][]string{study.Proxy: {"ns/*"}}}.usage(t.Context())
	want := study.Usage{CPU: 62345 * time.Microsecond, Memory: 400 * page, Replicas: 1, Largest: 100 * page,
		Peak: 90000 << 10, Anonymous: 270 << 10, LargestAnonymous: 70 << 10}
	if err != nil || used[study.Proxy] != want {
		t.Errorf("got %+v, %v, want %+v", used, err, want)
	}
}
