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
	setenv(t, "GORACE", "atexit_sleep_ms=0 log_path="+filepath.Join(dir, "race"))
	setenv(t, "GOGC", "") // The replicas then pace their garbage collection themselves.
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
// operator reads, plans and takes a backup, and the leader is killed and comes back. One route has a policy.
func TestNoDataRaces(t *testing.T) {
	long(t)
	manifests, spaces := spread(6)
	manifests["office.yaml"] = route("default", "shop", "/shop", "a") + "---\n" + backend("default", "a") + "---\n" +
		rangesPolicy("office", "shop", "127.0.0.0/8")
	r := startProgram(t, raced(t), 2, manifests)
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
	scratch := t.TempDir()
	saveIn(t, scratch, "passphrase", "four random words\n")
	saveIn(t, scratch, "office.yaml", rangesPolicy("office", "shop", "192.0.2.0/24"))
	r.says("1 object would change", "plan", "-f", filepath.Join(scratch, "office.yaml"))
	r.says("office", "explain", fmt.Sprintf("http://127.0.0.1:%d/shop", r.port))
	r.says("seal", "keys", "list")
	r.until("a backup is taken", soon, func() bool {
		_, code := r.command("backup", filepath.Join(scratch, "backup"), "--state", r.state,
			"--passphrase-file", filepath.Join(scratch, "passphrase"))
		return code == 0
	})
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
