// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// TestSealKeyFile: the seal key of `fleetgate dev` is replaced by the steps of deploy/docs/keys.md, while
// requests go through an east-west Gateway. None is lost, the history gets no entry, and everything starts again with
// only the new key.
func TestSealKeyFile(t *testing.T) {
	long(t)
	west, ca := newRemote(t, "west"), newSigner(t)
	secure := fmt.Sprintf("  - {name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: cert}]}}\n",
		freeport.Take(t))
	r := start(t, map[string]string{"gateway.yaml": base + secure, "route.yaml": importRoute,
		"cert.yaml": ca.secret("cert", 1, "web.example")}, "--dir", west.dir)
	west.envoys = func() []int { return r.pidsOf("west-entrance") }
	west.begin()
	admin, url := r.adminAddresses()[0], fmt.Sprintf("http://127.0.0.1:%d/", r.port)
	answers := &tally{from: map[string]int{}}
	answers.keepAsking(t, url)
	r.settles(answers, "west")
	if out, code := r.ask(admin, "keys", "rotate", "seal"); code == 0 || !strings.Contains(out, "keys.md") {
		t.Errorf("keys in files are rotated: exit code %d\n%s", code, out)
	}
	file := filepath.Join(r.state, "seal.key")
	old, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	next := seal.Generate()
	for _, lines := range [][][]byte{{old, next}, {next, old}, {next}} {
		if err := atomicfile.Write(file, slices.Concat(lines...), 0o600); err != nil {
			t.Fatal(err)
		}
		r.usesSealKeys(file)
		if _, lost := r.settles(answers, "west"); len(lost) > 0 {
			t.Errorf("with %d keys, requests are lost: %v", len(lines), lost)
		}
		r.connectsAnew(url)
		r.settles(answers, "west")
	}
	if out, _ := r.ask(admin, "history"); strings.Contains(out, "the certificate or its key") {
		t.Errorf("resealing is in the history:\n%s", out)
	}
	r.refusesStrangers(west)
	r.stop()
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	r.admins = nil
	r.run(bin, "--dir", west.dir)
	r.programmed()
	r.settles(answers, "west")
}

// usesSealKeys waits until the group has confirmed the keys in a file.
func (r *rig) usesSealKeys(file string) {
	r.t.Helper()
	ring, err := seal.Load(file)
	if err != nil {
		r.t.Fatal(err)
	}
	said := ""
	defer func() { r.t.Log(strings.Join(strings.Fields(said), " ")) }()
	r.until("the group uses the keys", soon, func() bool {
		said, _ = r.ask(r.adminAddresses()[0], "keys", "list", "-o", "json")
		var keys struct{ Items []api.Key }
		if json.Unmarshal([]byte(said), &keys) != nil {
			return false
		}
		k := keys.Items[0]
		return k.Fingerprint == ring.Fingerprint() && len(k.Others) == len(ring.Split())-1 && len(k.WaitsFor) == 0
	})
}

// connectsAnew restarts the Envoys of the east-west Gateway, and waits until they have accepted new connections.
func (r *rig) connectsAnew(url string) {
	r.t.Helper()
	before := r.pidsOf("west-entrance")
	for _, pid := range before {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			r.t.Fatal(err)
		}
	}
	r.until("new Envoys answer", soon, func() bool {
		now := r.pidsOf("west-entrance")
		if len(now) != len(before) || slices.ContainsFunc(now, func(pid int) bool { return slices.Contains(before, pid) }) {
			return false
		}
		resp, err := client.Get(url)
		if err != nil {
			return false
		}
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
}
