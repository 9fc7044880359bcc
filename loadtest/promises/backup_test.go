package promises

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// TestBackupOfDev runs the commands of the manual. The restored installation has the history and the rollback of the
// backup, and serves a route that was created after it.
func TestBackupOfDev(t *testing.T) {
	long(t)
	setenv(t, "USER", "ann")
	commands, err := readme.Section("../../deploy/docs/backup.md", "## Back up and restore without Kubernetes")
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, map[string]string{"gateway.yaml": base, "backends.yaml": backend("default", "a") +
		backend("default", "b"), "shop.yaml": route("default", "shop", "/shop", "a")})
	answers := func(path, pod string) {
		t.Helper()
		r.until(path+" is answered by "+pod, soon, func() bool {
			_, body := r.get(path)
			return strings.Contains(body, `"`+pod+"-")
		})
	}
	answers("/shop", "a")
	r.save("shop.yaml", route("default", "shop", "/shop", "b"))
	answers("/shop", "b")
	r.says("until the route changes", "rollback", "httproute/shop", "--reason", "INC-311")
	before, err := r.view()
	if err != nil {
		t.Fatal(err)
	}

	bin, _ := build()
	dir := t.TempDir()
	saveIn(t, dir, "passphrase", "four random words\n")
	if err := os.Symlink(r.state, filepath.Join(dir, ".fleetgate")); err != nil {
		t.Fatal(err)
	}
	for _, c := range commands {
		cmd := exec.CommandContext(t.Context(), bin, strings.Fields(c.Line)[1:]...)
		cmd.Dir, cmd.Env = dir, environ(t)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", c.Line, err, out)
		}
	}
	r.says("ann   took a backup", "history", "--actions")
	r.stop()
	r.save("later.yaml", route("default", "later", "/later", "b"))
	r.state, r.admins = filepath.Join(dir, "restored"), nil
	r.run(bin)
	r.programmed()
	answers("/later", "b")
	answers("/shop", "a")
	r.says("INC-311", "status")
	r.says("ann   restored a backup", "history", "--actions")
	r.says("name: a -> b", "history", "httproute/shop")
	r.until("three replicas continue the log of the group", soon, func() bool {
		v, err := r.view()
		return err == nil && v.ClusterID == before.ClusterID && v.Index > before.Index && len(v.Replicas) == 3
	})
}
