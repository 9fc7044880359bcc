// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// forOtherSystems builds a fleetgate that uses the code for non-Linux systems in place of the Linux code.
func forOtherSystems(t *testing.T) string {
	t.Helper()
	files, err := exec.Command("git", "-C", "../..", "ls-files", "*_linux.go", ":!loadtest").Output()
	if err != nil || len(files) == 0 {
		t.Fatalf("found no files for Linux: %v", err)
	}
	var edits []seeded.Fault
	for _, file := range []string{"xds/kernel.go", "cmd/fleetgate/dev.go"} {
		edits = append(edits,
			seeded.Fault{File: file, Right: `runtime.GOOS == "linux"`, Wrong: `runtime.GOOS != "linux"`})
	}
	for file := range strings.FieldsSeq(string(files)) {
		clause := "package " + filepath.Base(filepath.Dir(file)) + "\n"
		edits = append(edits, seeded.Fault{File: file, Right: clause, Wrong: "//go:build ignore\n\n" + clause},
			seeded.Fault{File: strings.Replace(file, "_linux.go", "_other.go", 1), Right: "//go:build !linux\n"})
	}
	bin, err := kubebuild.Command(t.Context(), "fleetgate", t.TempDir(), "-overlay", seeded.Overlay(t, edits...))
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// TestTheCodeForOtherSystemsWorks runs that code on Linux: the file watcher, the xDS sockets, child processes, a
// bootstrap without socket options, a single Envoy, and passwords and limits without shared memory.
func TestTheCodeForOtherSystemsWorks(t *testing.T) {
	long(t)
	r := startProgram(t, forOtherSystems(t), 1, map[string]string{"gateway.yaml": base,
		"backends.yaml": backend("default", "a") + backend("default", "b"), "users.yaml": usersSecret(userLine("first")),
		"policy.yaml": accessPolicy("vault", "", needsPassword)})
	i := incident{r, "vault"}
	i.write("a", "", "")
	i.admits("first", "a")
	i.reaches("401")
	r.save("users.yaml", usersSecret(userLine("second")))
	i.write("b", "", "")
	i.admits("second", "b")
	r.save("policy.yaml", accessPolicy("vault", "", "rateLimits: [{requests: 1, per: Hour}]"))
	i.reaches("429")
	if v, err := r.view(); err != nil || len(v.Proxies) != 1 {
		t.Errorf("got the proxies %v, want one: %v", v.Proxies, err)
	}
}
