package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// incident is a route named like its path, in an installation that other incidents use too.
type incident struct {
	*rig
	name string
}

// TestRollback: a bad change is found in the history and taken back with one command, while the manifest stays as it
// is. What is then served follows the Services and grants of today.
func TestRollback(t *testing.T) {
	long(t)
	r := start(t, map[string]string{"gateway.yaml": base, "backends.yaml": backend("default", "a") +
		backend("default", "b") + backend("pay", "pay")}, "--test-re2-program", "100")
	for _, c := range []struct {
		name string
		run  func(incident)
	}{
		{"ordinary", ordinaryRollback}, {"grant", withdrawnGrant}, {"service", missingService},
		{"parent", misspelledParent}, {"index", rollbackToIndex}, {"deleted", deletedRoute}, {"frozen", frozenProxy},
		{"rejected", rejectedWithGrant}, {"certificate", brokenCertificate}, {"election", rollbackInElection},
	} {
		t.Run(c.name, func(t *testing.T) {
			own := *r
			own.t = t
			c.run(incident{&own, c.name})
		})
	}
}

// to makes the route lead to a Service, "namespace/name" or "name", and waits until that answers.
func (i incident) to(service string) {
	i.t.Helper()
	i.write(service, "", "")
	i.reaches(filepath.Base(service))
}

// write saves the route, with one text replaced.
func (i incident) write(service, old, replacement string) {
	if namespace, name, ok := strings.Cut(service, "/"); ok {
		service = name + ", namespace: " + namespace
	}
	i.save(i.name+".yaml", strings.Replace(route("default", i.name, "/"+i.name, service), old, replacement, 1))
}

func (i incident) remove(file string) {
	i.t.Helper()
	if err := os.Remove(filepath.Join(i.dir, file)); err != nil {
		i.t.Fatal(err)
	}
}

// answer returns the Deployment that answers the route's path, or else the status code.
func (i incident) answer() string {
	code, body := i.get("/" + i.name)
	if pod := regexp.MustCompile(`"pod":"(\w+)-`).FindStringSubmatch(body); pod != nil {
		return pod[1]
	}
	return fmt.Sprint(code)
}

// reaches waits until both Envoys, which share the port, give an answer.
func (i incident) reaches(want string) {
	i.t.Helper()
	i.until("/"+i.name+" answers "+want, soon, func() bool { return i.differs(want) == "" })
}

func (i incident) differs(want string) string {
	for range 20 {
		patient.CloseIdleConnections()
		if got := i.answer(); got != want {
			return got
		}
	}
	return ""
}

// rollback runs the command once. As soon as it has ended, requests must get an answer.
func (i incident) rollback(code int, text, answer string, args ...string) {
	i.t.Helper()
	out, got := i.command(append([]string{"rollback", "httproute/" + i.name}, args...)...)
	if got != code || !strings.Contains(out, text) {
		i.t.Fatalf("rollback %v ends with %d, want %d and %q:\n%s", args, got, code, text, out)
	}
	if got := i.differs(answer); got != "" {
		i.t.Fatalf("after rollback %v, a request gets %s, want %s:\n%s", args, got, answer, out)
	}
}

// index returns that of the route's newest entry in the history.
func (i incident) index() string {
	out, _ := i.command("history", "httproute/"+i.name, "--limit", "1")
	return regexp.MustCompile(`(?m)^\d+`).FindString(out)
}

func (i incident) grant() {
	i.save("allow.yaml", `apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {name: shop, namespace: pay}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: default}]
  to: [{group: "", kind: Service}]
`)
}

func ordinaryRollback(i incident) {
	setenv(i.t, "USER", "ann")
	i.to("a")
	i.to("b")
	i.says("ordinary.yaml   rules[0].backendRefs[0].name: a -> b\n", "history", "httproute/ordinary", "--since", "1h")
	i.rollback(64, "longer than 500 bytes", "b", "--reason", strings.Repeat("x", 501))
	i.rollback(0, "(dry run)\n  rules[0].backendRefs[0].name: b -> a", "b", "--dry-run")
	i.rollback(0, "until the route changes: 2 of 2 proxies", "a", "--reason", "INC-311")
	i.says("ann ", "history", "httproute/ordinary", "--actions")
	i.rollback(0, "the newest version would be served (dry run)\n  rules[0].backendRefs[0].name: a -> b", "a", "--undo",
		"--dry-run")
	i.says("default/a", "explain", fmt.Sprintf("http://localhost:%d/ordinary", i.port))
	i.rollback(0, "already rolled back", "a")
	i.rollback(0, "UTC, or the route changes", "a", "--for", "1h")
	i.write("b", "name: ordinary", "name: ordinary, labels: {a: b}")
	i.says("or the route changes (INC-311)", "status")
	i.says("run fleetgate rollback httproute/"+i.name+" -n default --cluster ", "status")
	i.write("b", "/ordinary", "/ordinary/")
	i.reaches("b")
	i.waitLive("default", "ordinary", 3, soon)
	i.rollback(0, "2 of 2 proxies", "a") // what was served before, not the version that was rolled back
}

func withdrawnGrant(i incident) {
	i.grant()
	i.to("pay/pay")
	i.to("a")
	i.rollback(0, "2 of 2 proxies", "pay")
	i.remove("allow.yaml")
	i.reaches("500")
	i.says("that version has a problem: RefNotPermitted", "status")
	i.says("still rolled back; new problem: no ReferenceGrant", "history", "httproute/grant")
	i.grant()
	i.reaches("pay")
	i.rollback(0, "the newest version is served: 2 of 2 proxies", "a", "--undo")
	i.remove("allow.yaml")
	i.until("the replica has read that, and refuses the rollback", soon, func() bool {
		out, code := i.command("rollback", "httproute/grant")
		if code == 0 {
			i.command("rollback", "httproute/grant", "--undo")
		}
		return code == 1 && strings.Contains(out, "no ReferenceGrant in namespace pay")
	})
	i.reaches("a")
}

// rejectedWithGrant: the last good version that is served because proxies reject the newest loses its grant too.
func rejectedWithGrant(i incident) {
	i.grant()
	i.to("pay/pay")
	i.write("a", "{type: PathPrefix, value: /rejected}", `{type: RegularExpression, value: "/[a-z]{1,200}"}`)
	i.says("the previous version is still served", "status")
	i.reaches("pay")
	i.remove("allow.yaml")
	i.reaches("500")
}

func missingService(i incident) {
	i.save("old.yaml", backend("default", "old"))
	i.to("old")
	i.remove("old.yaml")
	i.reaches("500")
	i.says("deleted", "history", "service/old")
	i.to("b")
	i.rollback(1, "Service default/old does not exist", "b", "--dry-run")
	i.rollback(1, "Service default/old does not exist", "b")
	i.save("old.yaml", strings.Replace(backend("default", "old"), "replicas: 1", "replicas: 0", 1))
	i.says("Service default/old has no ready endpoints", "rollback", "httproute/service")
	i.rollback(0, "requests fail with the version that is now served: Service default/old has no", "503", "--force")
	i.save("old.yaml", backend("default", "old"))
	i.reaches("old")
	i.rollback(0, "2 of 2 proxies", "b", "--undo")
	i.rollback(0, "2 of 2 proxies", "old")
	i.remove("old.yaml")
	i.reaches("500")
	i.says("that version has a problem: BackendNotFound", "status")
}

func misspelledParent(i incident) {
	i.to("a")
	i.write("a", "name: gw,", "name: wg,")
	i.reaches("404")
	i.rollback(0, "2 of 2 proxies", "a")
	if out, _ := i.command("status"); !regexp.MustCompile(`default/parent .*at default/gw: RolledBack`).MatchString(out) ||
		strings.Contains(out, "default/wg") {
		i.t.Errorf("the status does not describe the served version:\n%s", out)
	}
}

func rollbackToIndex(i incident) {
	i.to("a")
	i.to("b")
	bad := i.index()
	i.rollback(0, "", "a")
	back := i.index()
	i.rollback(1, "there is no index 999999", "a", "--to", "999999")
	i.rollback(0, "", "b", "--undo")
	i.rollback(1, "it is not rolled back", "b", "--undo")
	i.rollback(0, "as of index "+back, "a", "--to", back)
	i.rollback(0, "the newest version is served", "b", "--to", bad)
}

func deletedRoute(i incident) {
	i.to("a")
	i.remove("deleted.yaml")
	i.reaches("404")
	i.rollback(0, "2 of 2 proxies", "a")
	i.says("in place of the deleted route", "status")
	out, _ := i.command("rollback", "httproute/deleted", "--undo")
	if i.reaches("404"); !strings.Contains(out, "it is deleted again") {
		i.t.Errorf("undoing says %s", out)
	}
	i.rollback(0, "2 of 2 proxies", "a")
	i.to("b")
	i.waitLive("default", "deleted", 1, soon)
}

// frozenProxy: neither a rollback nor its end is called served while a proxy lacks it.
func frozenProxy(i incident) {
	i.to("a")
	i.to("b")
	envoy := i.pidsOf("default/")[0]
	defer func() { _ = syscall.Kill(envoy, syscall.SIGCONT) }()
	for _, step := range []struct{ answer, undo, state string }{
		{"a", "--undo=false", "rollback"}, {"b", "--undo", "live"},
	} {
		if err := syscall.Kill(envoy, syscall.SIGSTOP); err != nil {
			i.t.Fatal(err)
		}
		out, code := i.command("rollback", "httproute/frozen", step.undo, "--timeout", "1s")
		if code != 1 || !strings.Contains(out, "the change is accepted, but") {
			i.t.Errorf("with a frozen proxy, rollback %s ends with %d:\n%s", step.undo, code, out)
		}
		if out, code := i.command("wait", "httproute/frozen", "--for", step.state, "--timeout", "0s"); code == 0 {
			i.t.Errorf("with a frozen proxy, wait says %s", out)
		}
		_ = syscall.Kill(envoy, syscall.SIGCONT)
		i.says("2 of 2 proxies", "wait", "httproute/frozen", "--for", step.state)
		i.reaches(step.answer)
	}
}

// brokenCertificate: the history of a host and wait both name a certificate that takes a listener down.
func brokenCertificate(i incident) {
	secret := newSigner(i.t).secret("cert", 2, "secure.example")
	i.save("secret.yaml", secret)
	i.save("gateway.yaml", strings.Replace(base, "PORT", fmt.Sprint(i.port), 1)+fmt.Sprintf("  - {name: https, "+
		"protocol: HTTPS, port: %d, hostname: secure.example, tls: {certificateRefs: [{name: cert}]}}\n",
		freeport.Take(i.t)))
	i.says("is live", "wait", "gateway/gw", "--generation", "2")
	i.save("secret.yaml", strings.NewReplacer("tls.crt", "tls.key", "tls.key", "tls.crt").Replace(secret))
	i.says("cannot be used: ", "history", "--host", "secure.example", "--limit", "1")
	i.says("listener https: InvalidCertificateRef", "wait", "gateway/gw", "--timeout", "0s")
}

// rollbackInElection: the loss of the leader does not make a rollback fail.
func rollbackInElection(i incident) {
	i.to("a")
	i.to("b")
	leader := regexp.MustCompile(`replica-\d`).FindString(i.awaitView().Leader)
	if err := syscall.Kill(i.pidsOf(leader)[0], syscall.SIGKILL); err != nil {
		i.t.Fatal(err)
	}
	began := time.Now()
	out, code := i.command("rollback", "httproute/election")
	if code != 0 && (code != 4 || time.Since(began) < 10*time.Second) { // on a slow machine it may give up, but not early
		i.t.Errorf("rollback ends with %d after %v:\n%s", code, time.Since(began), out)
	}
}
