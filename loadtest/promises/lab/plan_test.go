// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

const plannedPolicy = `apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: staff}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: nginx-route}]
  authentication: {basic: {secretRef: {name: users}}}
`

// TestMeasurePlanOnKubernetes plans with objects that have the defaults of an API server, and with a Secret that no
// replica has read yet.
func TestMeasurePlanOnKubernetes(t *testing.T) {
	if !measuring {
		t.Skip("make measure runs it")
	}
	b := start(t)
	for _, step := range []func(bench){installs, acceptsClass, programs, serves} {
		step(b)
	}
	dir, live := t.TempDir(), ""
	for _, name := range []string{"app.yaml", "gateway.yaml", "route.yaml"} {
		text, err := os.ReadFile(examples + name)
		if err != nil {
			t.Fatal(err)
		}
		live += string(text) + "\n---\n"
	}
	b.kubectl("create", "secret", "generic", "users", "--from-literal=auth=ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=")
	for name, text := range map[string]string{"live.yaml": live, "new.yaml": live + plannedPolicy,
		"policy.yaml": plannedPolicy, "typo.yaml": strings.Replace(plannedPolicy, "users", "usres", 1),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	person := " --context " + b.c.Name
	b.plans(dir, "-f live.yaml"+person, 0, "0 objects would change")
	b.plans(dir, "-f typo.yaml"+person, 2, "Secret usres does not exist")
	b.plans(dir, "-f new.yaml"+person, 0, "only if the client has valid credentials")
	b.kubectl("apply", "-f", filepath.Join(dir, "policy.yaml"))
	b.eventually("a demand for credentials", b.address("nginx-gateway")+":8080", "localhost",
		func(r *http.Response, _ string, err error) bool {
			return err == nil && r.StatusCode == http.StatusUnauthorized
		})
	b.plans(dir, "-f live.yaml --base new.yaml"+person, 2, "AccessPolicy default/staff: authentication.basic")
}

// plans runs `fleetgate plan` in a directory, and checks its exit code and its output.
func (b bench) plans(dir, arguments string, want int, says string) {
	b.Helper()
	out, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = out.Close() }()
	program := filepath.Join(b.r.State().Images["fleetgate"].Root, "usr/local/bin/fleetgate")
	code, err := b.r.Run(b.Context(), rig.Command{Args: []string{"sh", "-c", program + " plan " + arguments}, Dir: dir,
		Env: b.r.State().Environment(), Stdout: out, Stderr: out})
	said, _ := os.ReadFile(out.Name())
	if err != nil || code != want || !strings.Contains(string(said), says) {
		b.Errorf("plan %s ends with %d, %v; want %d and %q:\n%s", arguments, code, err, want, says, said)
	}
}
