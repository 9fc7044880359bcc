package promises

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"testing"

	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// raced returns a fleetgate that has the race detector. The test fails if one of its processes reports a race.
func raced(t *testing.T) string {
	t.Helper()
	installed := func(program string) bool { _, err := exec.LookPath(program); return err == nil }
	if !slices.ContainsFunc([]string{"gcc", "clang"}, installed) {
		t.Skip("the race detector needs a C compiler: install gcc")
	}
	dir := t.TempDir()
	bin, err := kubebuild.Command(t.Context(), "fleetgate", dir, "-race")
	if err != nil {
		t.Fatal(err)
	}
	info, err := buildinfo.ReadFile(bin)
	if err != nil || !slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Fatalf("%s has no race detector (%v)", bin, err)
	}
	// Reports go to files, because the test does not see the output and exit code of every process.
	t.Setenv("GORACE", "atexit_sleep_ms=0 log_path="+filepath.Join(dir, "race"))
	t.Cleanup(func() {
		reports, _ := filepath.Glob(filepath.Join(dir, "race.*")) // the pattern is valid
		for _, file := range reports {
			text, _ := os.ReadFile(file)
			t.Errorf("fleetgate has a data race:\n%s", text)
		}
	})
	return bin
}

// TestNoDataRaces runs three replicas with the race detector. Routes change on all of them while requests flow, an
// operator reads, and the leader is killed and comes back.
func TestNoDataRaces(t *testing.T) {
	long(t)
	manifests, spaces := spread(6)
	r := startProgram(t, raced(t), manifests)
	generation := int64(1)
	changeAll := func() {
		t.Helper()
		for _, ns := range spaces {
			r.waitLive(ns, "web", generation, soon)
		}
		generation++
		for _, ns := range spaces {
			r.save(ns+".yaml", backend(ns, "web")+"---\n"+route(ns, "web", "/load", fmt.Sprint("web=", generation)))
		}
		for _, command := range [][]string{{"status"}, {"history"}, {"drift"}, {"shard", "list"}} {
			r.command(command...) // other tests check the answers
		}
		for _, admin := range r.adminAddresses() {
			metric(admin, "go_goroutines")
		}
	}
	defer fire(r.port, 2, 50, 0).end()
	changeAll()
	changeAll()
	var leader int
	if _, err := fmt.Sscanf(r.awaitView().Leader, "replica-%d-", &leader); err != nil {
		t.Fatal(err)
	}
	pid := r.pidsOf(fmt.Sprint("replica-", leader))[0]
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	changeAll()
	r.back(leader, pid)
	changeAll()
	r.waitLive(spaces[0], "web", generation, soon)
}
