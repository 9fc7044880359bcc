// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

const plannedPolicy = `apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: staff}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: nginx-route}]
  authentication: {basic: {secretRef: {name: users}}}
`

// plansChanges plans with objects that have the defaults of an API server, and with a Secret that no replica has read
// yet. It leaves the examples as they were.
func plansChanges(b bench) {
	dir, live := b.TempDir(), ""
	for _, name := range []string{"app.yaml", "gateway.yaml", "route.yaml"} {
		text, err := os.ReadFile(examples + name)
		if err != nil {
			b.Fatal(err)
		}
		live += string(text) + "\n---\n"
	}
	b.kubectl("create", "secret", "generic", "users", "--from-literal=auth=ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=")
	for name, text := range map[string]string{"live.yaml": live, "new.yaml": live + plannedPolicy,
		"policy.yaml": plannedPolicy, "typo.yaml": strings.Replace(plannedPolicy, "users", "usres", 1),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			b.Fatal(err)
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
	b.kubectl("delete", "accesspolicy/staff", "secret/users")
	b.eventually("the welcome page", b.address("nginx-gateway")+":8080", "localhost", isWelcome)
}

// plans runs `fleetgate plan` in a directory until it has an exit code and an output. The replica that answers may
// read the latest change later than the one that has served it.
func (b bench) plans(dir, arguments string, want int, says string) {
	b.Helper()
	var said string
	defer func() {
		if b.Failed() {
			b.Log(said)
		}
	}()
	b.until(fmt.Sprintf("plan %s ends with %d and says %q", arguments, want, says), func() bool {
		var code int
		said, code = desk{campaign{bench: b}, dir}.run("fleetgate plan " + arguments)
		return code == want && strings.Contains(said, says)
	})
}
