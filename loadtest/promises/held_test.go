package promises

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	cmdclient "github.com/fleetgate/fleetgate/cmd/client"
)

// ask runs fleetgate against one replica.
func (r *rig) ask(admin string, args ...string) (string, int) {
	r.t.Helper()
	bin, err := build()
	if err != nil {
		r.t.Fatal(err)
	}
	cmd := exec.CommandContext(r.t.Context(), bin, append(args, "--server", admin)...)
	cmd.Env = environ(r.t)
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return string(out), exit.ExitCode()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	return string(out), 0
}

// TestHeldDeletionsAreToldByEveryReplica: forty routes that were deleted while no replica was running are still served.
// Every replica reports this in its status, and an operator can release the deletions.
func TestHeldDeletionsAreToldByEveryReplica(t *testing.T) {
	long(t)
	route := "---\napiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: %s, namespace: " +
		"default}\nspec:\n  parentRefs: [{name: gw}]\n  rules:\n" +
		"  - matches: [{path: {value: /%[1]s}}]\n    filters: [{type: RequestRedirect, requestRedirect: {hostname: " +
		"a.example}}]\n"
	var many strings.Builder
	for i := range 40 {
		fmt.Fprintf(&many, route, fmt.Sprint("r", i))
	}
	r := start(t, map[string]string{"gateway.yaml": inputsGateway + fmt.Sprintf(route, "stays"),
		"many.yaml": many.String()})
	routes := func() int {
		v, err := r.view()
		if err != nil {
			return -1
		}
		return len(v.Routes)
	}
	r.until("all routes are there", soon, func() bool { return routes() == 41 })
	r.waits(filepath.Join(r.dir, "many.yaml"))
	r.stop()
	if err := os.Remove(filepath.Join(r.dir, "many.yaml")); err != nil {
		t.Fatal(err)
	}
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	r.run(bin)
	for _, admin := range r.adminAddresses() {
		r.until("status of "+admin+" tells of held deletions", soon, func() bool {
			out, code := r.ask(admin, "status")
			return code == 2 && strings.Contains(out, "40 objects were deleted")
		})
	}
	if n := routes(); n != 41 {
		t.Errorf("%d routes are served while deletions are held", n)
	}
	r.until("status counts the routes that are held as live", soon, func() bool {
		v, err := (&cmdclient.Client{Servers: r.adminAddresses()}).View(t.Context(), api.Query{OmitLive: true})
		return err == nil && api.Summarize(v).Routes == api.Count{Good: 41, Total: 41}
	})
	if out, code := r.ask(r.adminAddresses()[0], "cluster", "resume", "dev", "--yes"); code != 0 ||
		!strings.Contains(out, "confirmed the deletion of 40 objects") {
		t.Fatalf("release: exit code %d\n%s", code, out)
	}
	r.until("the released routes are gone", soon, func() bool { return routes() == 1 })
	r.until("status is fine", soon, func() bool { _, code := r.ask(r.adminAddresses()[0], "status"); return code == 0 })
}

// waits checks that `fleetgate wait` considers an unmodified manifest live, but neither a modified nor a rejected one.
func (r *rig) waits(manifest string) {
	r.t.Helper()
	admin := r.adminAddresses()[0]
	if out, code := r.ask(admin, "wait", "-f", manifest); code != 0 {
		r.t.Errorf("wait for what is live: exit code %d\n%s", code, out)
	}
	b, err := os.ReadFile(manifest)
	if err != nil {
		r.t.Fatal(err)
	}
	other := filepath.Join(r.t.TempDir(), "other.yaml")
	for _, c := range []struct {
		with string
		code int
	}{{"hostname: b.example", 1}, {"hostnaem: a.example", 2}} {
		if err := os.WriteFile(other, []byte(strings.ReplaceAll(string(b), "hostname: a.example", c.with)),
			0o600); err != nil {
			r.t.Fatal(err)
		}
		if out, code := r.ask(admin, "wait", "-f", other, "--timeout", "0"); code != c.code {
			r.t.Errorf("wait for %s: exit code %d, want %d\n%s", c.with, code, c.code, out)
		}
	}
}
