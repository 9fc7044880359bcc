package promises

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

func accessPolicy(name, section, fields string) string {
	if section != "" {
		section = ", sectionName: " + section
	}
	return fmt.Sprintf(`---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: %s}
spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s%s}], %s}
`, name, section, fields)
}

const needsPassword = "authentication: {basic: {secretRef: {name: users}}}"

func usersSecret(line string) string {
	return fmt.Sprintf("apiVersion: v1\nkind: Secret\nmetadata: {name: users}\nstringData: {auth: %q}\n", line)
}

func userLine(password string) string {
	sum := sha1.Sum([]byte(password))
	return "ana:{SHA}" + base64.StdEncoding.EncodeToString(sum[:])
}

// strangers sends requests without credentials to a path until the test ends. None may be answered by a backend.
func (r *rig) strangers(path string) (end func()) {
	ctx, stop := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		c := &http.Client{Timeout: sayWithin, Transport: &http.Transport{}}
		for sent := 1; ; sent++ {
			if resp, err := c.Get(fmt.Sprintf("http://127.0.0.1:%d%s", r.port, path)); err == nil {
				body, _ := io.ReadAll(resp.Body)
				resp.Body.Close()
				if resp.StatusCode < http.StatusBadRequest {
					r.t.Errorf("request %d for %s got through: %s", sent, path, body)
					return
				}
			}
			if sent%10 == 0 {
				c.CloseIdleConnections() // so that both Envoys get some
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(2 * time.Millisecond):
			}
		}
	})
	end = func() { stop(); running.Wait() }
	r.t.Cleanup(end)
	return end
}

// admits waits until both Envoys let ana reach a backend.
func (i incident) admits(password, backend string) {
	i.t.Helper()
	i.until("ana reaches "+backend, soon, func() bool {
		for range 20 {
			patient.CloseIdleConnections()
			resp, err := patient.Get(fmt.Sprintf("http://ana:%s@127.0.0.1:%d/%s", password, i.port, i.name))
			if err != nil {
				return false
			}
			body, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			if !strings.Contains(string(body), `"pod":"`+backend+"-") {
				return false
			}
		}
		return true
	})
}

// TestNeverOpen takes a protected route through everything that could open it, while strangers try to enter.
func TestNeverOpen(t *testing.T) {
	long(t)
	policy, args := accessPolicy("vault", "", needsPassword), []string{"--test-re2-program", "100"}
	r := start(t, map[string]string{"gateway.yaml": base, "policy.yaml": policy,
		"backends.yaml": backend("default", "a") + backend("default", "b")}, args...)
	i := incident{r, "vault"}
	r.strangers("/vault")

	i.write("a", "", "") // the Secret is missing, then invalid, then late
	i.reaches("500")
	r.save("users.yaml", usersSecret("ana:not-a-hash"))
	r.says("line 1", "status")
	r.save("users.yaml", usersSecret(userLine("first")))
	i.admits("first", "a")
	i.reaches("401")

	i.write("b", "", "") // a rollback keeps today's credentials
	i.admits("first", "b")
	r.save("users.yaml", usersSecret(userLine("second")))
	i.admits("second", "b")
	i.rollback(0, "2 of 2 proxies", "401")
	i.admits("second", "a")

	for n := 1; n <= 3; n++ { // shards move
		pid := r.pidsOf(fmt.Sprint("replica-", n))[0]
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		r.back(n, pid)
	}
	i.admits("second", "a")

	r.stop() // a cold start, at which the file of the policy cannot be read
	r.save("policy.yaml", "{{{\n")
	bin, _ := build()
	r.run(bin, args...)
	r.programmed()
	i.reaches("401")
	i.write("b", "/vault", "/vault/")
	i.admits("second", "b")
	r.save("policy.yaml", policy)

	i.remove("vault.yaml") // a deleted route does not come back without its policy
	i.reaches("404")
	i.remove("policy.yaml")
	r.says("deleted", "history", "accesspolicy/vault", "--limit", "1")
	r.says("no AccessPolicy would protect that version", "rollback", "httproute/vault", "--force")

	rejectedWithPolicy(incident{r, "rejected"})
	rolledBackToOtherRules(incident{r, "rules"})
	policyEndsRollback(incident{r, "ended"})
	for _, args := range [][]string{{"history", "-o", "json"}, {"status"}, {"policy", "list", "-o", "json"}} {
		if out, _ := r.command(args...); strings.Contains(out+r.dev.Output(), userLine("second")[9:]) ||
			strings.Contains(out+r.dev.Output(), "not-a-hash") {
			t.Errorf("fleetgate %s or dev shows credentials:\n%s", args[0], out)
		}
	}
}

// rejectedWithPolicy: Envoy rejects the version that brings the policy, and the one before it has none.
func rejectedWithPolicy(i incident) {
	i.to("a")
	i.save("rejected.yaml", strings.Replace(route("default", i.name, "/rejected", "a"), "matches: [",
		`filters: [{type: CORS, cors: {allowOrigins: ["https://*.`+strings.Repeat("long-name.", 20)+`example"]}}]
    matches: [`, 1)+accessPolicy(i.name, "", needsPassword))
	i.says("answered with 500", "status")
	i.reaches("500")
}

// rolledBackToOtherRules: the earlier version lacks the rule that the policy targets.
func rolledBackToOtherRules(i incident) {
	i.to("a")
	i.save("rules.yaml", strings.Replace(route("default", i.name, "/rules", "b"), "- matches:",
		"- name: admin\n    matches:", 1)+accessPolicy(i.name, "admin", needsPassword))
	i.reaches("401")
	defer i.strangers("/rules")()
	i.rollback(1, "other requests would pass", "401", "--force")
}

// policyEndsRollback: a new policy targets a rule whose matches the rollback changes.
func policyEndsRollback(i incident) {
	i.write("a", "- matches:", "- name: admin\n    matches:")
	i.reaches("a")
	i.write("b", "- matches: [", "- name: admin\n    matches: [{path: {value: /more}}, ")
	i.reaches("b")
	i.rollback(0, "2 of 2 proxies", "a")
	i.save("ended-policy.yaml", accessPolicy(i.name, "admin", needsPassword))
	i.says("the rollback ended, because other requests", "history", "httproute/"+i.name)
	i.admits("second", "b")
}
