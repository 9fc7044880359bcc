package promises

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// The Gateway of the inputs has one listener for routes of all namespaces, and one for its own namespace.
const inputsGateway = `apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: gw, namespace: default}
spec:
  gatewayClassName: envoy
  listeners:
  - {name: http, protocol: HTTP, port: PORT, allowedRoutes: {namespaces: {from: All}}}
  - {name: own, protocol: HTTP, port: PORT, hostname: own.example, allowedRoutes: {namespaces: {from: Same}}}
`

// badInput is a common mistake. `fleetgate status` must report it in one finding that contains all elements of says.
// The file is named bad.yaml, and the object bad.
type badInput struct {
	name, text string
	says       []string
}

func badRoute(spec string) string {
	return "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: bad, namespace: " +
		"default}\nspec:\n  parentRefs: [{name: gw}]\n" + spec
}

func badInputs() []badInput {
	rules := func(rest string) string { return "  rules:\n  - matches: [{path: {value: /bad}}]\n" + rest }
	web := "    backendRefs: [{name: web, port: 8080}]\n"
	listeners := func(class, rest string) string {
		return "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {name: bad, namespace: " +
			"default}\nspec:\n  gatewayClassName: " + class + "\n  listeners:\n" + rest
	}
	return append(refusedInputs(rules, web), []badInput{
		{"unknown GatewayClass", listeners("envoi", "  - {name: http, protocol: HTTP, port: 20001}\n"),
			[]string{"bad.yaml", "Gateway default/bad", "spec.gatewayClassName", `"envoi" does not exist`,
				"name one that exists: envoy"}},
		{"missing parent", strings.Replace(badRoute(rules(web)), "{name: gw}", "{name: gone}", 1),
			[]string{"bad.yaml:1", "HTTPRoute default/bad", "default/gone", "does not exist",
				"create it or correct parentRefs"}},
		{"namespace not allowed", strings.NewReplacer("namespace: default", "namespace: other", "{name: gw}",
			"{name: gw, namespace: default, sectionName: own}").Replace(badRoute(rules("")) +
			"    filters: [{type: RequestRedirect, requestRedirect: {hostname: a.example}}]\n"),
			[]string{"bad.yaml:1", "HTTPRoute other/bad", "NotAllowedByListeners", "default/gw/own",
				"widen allowedRoutes"}},
		{"backend that does not exist", badRoute(rules("    backendRefs: [{name: gone, port: 8080}]\n")),
			[]string{"bad.yaml:1", "HTTPRoute default/bad", "BackendNotFound", "rule 0",
				"Service default/gone does not exist", "create it, or name another"}},
		{"backend of a wrong kind", badRoute(rules("    backendRefs: [{kind: ConfigMap, name: web, port: 8080}]\n")),
			[]string{"bad.yaml:1", "HTTPRoute default/bad", "InvalidKind", "rule 0", "web", "Service"}},
		{"weights that sum to zero", badRoute(rules("    backendRefs: [{name: web, port: 8080, weight: 0}]\n")),
			[]string{"bad.yaml:1", "HTTPRoute default/bad", "spec.rules[0].backendRefs", "answers 500",
				"Set one of them above 0"}},
		{"regex that RE2 refuses",
			badRoute("  rules:\n  - matches: [{path: {type: RegularExpression, value: '/(?=bad)'}}]\n" + web),
			[]string{"bad.yaml:1", "HTTPRoute default/bad", "rule 0", "(?=", "correct it"}},
	}...)
}

// refusedInputs returns the inputs that an API server would reject.
func refusedInputs(rules func(string) string, web string) []badInput {
	return []badInput{
		{"broken YAML", badRoute(rules(web)) + "  what: [is, this\n",
			[]string{"bad.yaml:9", "invalid YAML", "Correct the syntax"}},
		{"unknown field", badRoute(rules(web + "    timeout: 10s\n")),
			[]string{"bad.yaml:9", "HTTPRoute default/bad", "spec.rules[0].timeout", `"timeouts"`}},
		{"wrong type", badRoute(rules("    backendRefs: [{name: web, port: http}]\n")),
			[]string{"bad.yaml:8", "HTTPRoute default/bad", "spec.rules[0].backendRefs[0].port", "integer"}},
		{"CEL violation", badRoute(rules(web + "    filters: [{type: RequestRedirect}]\n")),
			[]string{"bad.yaml:9", "HTTPRoute default/bad", "spec.rules[0].filters[0]",
				"requestRedirect must be specified"}},
		{"wrong kind", strings.Replace(badRoute(rules(web)), "HTTPRoute", "HTTPRouts", 1),
			[]string{"bad.yaml:2", "HTTPRouts", "kind", `"HTTPRoute"`}},
		{"duplicate object", strings.Replace(badRoute(rules(web)), "name: bad", "name: steady", 1),
			[]string{"bad.yaml:1", "HTTPRoute default/steady", "routes.yaml", "Remove or rename one of the two"}},
		{"object of 4 MB", badRoute(rules(web)) + "  hostnames: [" + strings.Repeat("x", 4<<20) + "]\n",
			[]string{"bad.yaml:1", "HTTPRoute default/bad", "3145728", "Split it"}},
	}
}

// findings returns the findings of `fleetgate status`.
func (r *rig) findings() []string {
	bin, err := build()
	if err != nil {
		r.t.Fatal(err)
	}
	// Ignore exit code 2, which means that there are findings.
	out, _ := exec.Command(bin, "status", "-o", "json", "--server", r.adminAddresses()[0]).Output()
	var report struct{ Findings []string }
	if json.Unmarshal(out, &report) != nil {
		return []string{"no status: " + string(out)}
	}
	return report.Findings
}

// found reports whether one of the findings contains all elements of says.
func found(findings, says []string) bool {
	for _, f := range findings {
		all := true
		for _, s := range says {
			all = all && strings.Contains(f, s)
		}
		if all {
			return true
		}
	}
	return false
}

// waitFindings waits until the findings satisfy ok.
func (r *rig) waitFindings(what string, ok func([]string) bool) {
	r.t.Helper()
	var last []string
	for begin := time.Now(); time.Since(begin) < soon; time.Sleep(50 * time.Millisecond) {
		// Poll, because another process sends no events.
		if last = r.findings(); ok(last) {
			return
		}
	}
	r.t.Errorf("%s; the findings are:\n%s", what, strings.Join(last, "\n"))
}

// steady requests one route continuously, and records every response that differs from the first.
type steady struct {
	mu      sync.Mutex
	more    *sync.Cond // signals another response
	sent    int
	strange []string
	stop    chan struct{}
	work    sync.WaitGroup
}

func watchSteady(r *rig) *steady {
	s := &steady{stop: make(chan struct{})}
	s.more = sync.NewCond(&s.mu)
	_, want := steadyAnswer(r)
	s.work.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-s.stop:
				return
			case <-tick.C:
			}
			code, got := steadyAnswer(r)
			s.mu.Lock()
			if s.sent++; code != http.StatusOK || got != want {
				s.strange = append(s.strange, fmt.Sprintf("%d %s", code, got))
			}
			s.more.Broadcast()
			s.mu.Unlock()
		}
	})
	return s
}

// steadyAnswer returns the response without the request's ID.
func steadyAnswer(r *rig) (int, string) {
	code, body := r.get("/steady")
	var answer struct {
		Pod, Namespace, Version, Method, Host, Path string
		Headers                                     http.Header
	}
	if json.Unmarshal([]byte(body), &answer) != nil {
		return code, body
	}
	answer.Headers.Del("X-Request-Id")
	b, err := json.Marshal(answer)
	if err != nil {
		return code, err.Error()
	}
	return code, string(b)
}

// check waits for ten more responses, and fails if any response so far was unexpected.
func (s *steady) check(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.sent < 10 {
		s.more.Wait()
	}
	if len(s.strange) > 0 {
		t.Errorf("the other route was disturbed: %d of %d answers, the first: %s", len(s.strange), s.sent,
			strings.Join(s.strange[:min(1, len(s.strange))], ""))
	}
	s.sent, s.strange = 0, nil
}

// TestBadInputs: mistakes are reported where their author looks, with file, object, field and remedy, and do not
// disturb the traffic of others.
func TestBadInputs(t *testing.T) {
	long(t)
	r := start(t, map[string]string{"gateway.yaml": inputsGateway, "backends.yaml": backend("default", "web"),
		"routes.yaml": route("default", "steady", "/steady", "web")})
	r.waitLive("default", "steady", 1, soon)
	r.until("traffic flows", soon, func() bool { code, _ := r.get("/steady"); return code == http.StatusOK })
	r.waitFindings("something is wrong at the start", func(f []string) bool { return len(f) == 0 })
	s := watchSteady(r)
	defer func() { close(s.stop); s.work.Wait() }()
	for _, c := range badInputs() {
		t.Run(c.name, func(t *testing.T) {
			r.save("bad.yaml", c.text)
			r.expect(t, s, c.says)
			if err := os.Remove(filepath.Join(r.dir, "bad.yaml")); err != nil {
				t.Fatal(err)
			}
			r.calm(t, s)
		})
	}
	t.Run("listener conflict", func(t *testing.T) { r.listenerConflict(t, s) })
	t.Run("forged creationTimestamp", func(t *testing.T) { r.forgedStamp(t, s) })
	t.Run("directory that disappears", func(t *testing.T) { r.vanish(t, s) })
}

func (r *rig) expect(t *testing.T, s *steady, says []string) {
	t.Helper()
	in := *r
	in.t = t
	in.waitFindings(fmt.Sprintf("no finding has all of %q", says), func(f []string) bool { return found(f, says) })
	s.check(t)
}

func (r *rig) calm(t *testing.T, s *steady) {
	t.Helper()
	in := *r
	in.t = t
	in.waitFindings("the findings stay", func(f []string) bool { return len(f) == 0 })
	s.check(t)
}

// listenerConflict adds listeners that cannot share their port to the Gateway in use.
func (r *rig) listenerConflict(t *testing.T, s *steady) {
	good := strings.ReplaceAll(inputsGateway, "PORT", fmt.Sprint(r.port))
	port := freeport.Take(t)
	r.save("gateway.yaml", good+fmt.Sprintf("  - {name: plain, protocol: HTTP, port: %d}\n  - {name: secure, "+
		"protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: none}]}}\n", port, port))
	r.expect(t, s, []string{"gateway.yaml:6", "Gateway default/gw", "listener plain: ProtocolConflict",
		`listener "secure"`, "give one of them another port"})
	r.save("gateway.yaml", good)
	r.calm(t, s)
}

// forgedStamp adds a route for the same requests as the one in use, with a forged earlier creation time.
func (r *rig) forgedStamp(t *testing.T, s *steady) {
	forged := strings.Replace(route("default", "abad", "/steady", "gone"), "namespace: default}",
		"namespace: default, creationTimestamp: \"2001-01-01T00:00:00Z\"}", 1)
	r.save("bad.yaml", forged)
	// It is compiled, but has lower precedence.
	r.expect(t, s, []string{"bad.yaml:1", "HTTPRoute default/abad", "BackendNotFound"})
	in := *r
	in.t = t
	in.waitLive("default", "abad", 1, soon)
	s.check(t)
	if err := os.Remove(filepath.Join(r.dir, "bad.yaml")); err != nil {
		t.Fatal(err)
	}
	r.calm(t, s)
}

// vanish renames the directory of manifests, and restores it.
func (r *rig) vanish(t *testing.T, s *steady) {
	away := r.dir + ".away"
	if err := os.Rename(r.dir, away); err != nil {
		t.Fatal(err)
	}
	r.expect(t, s, []string{filepath.Base(r.dir), "can no longer be read",
		"Its objects are kept; restore the directory"})
	if err := os.Rename(away, r.dir); err != nil {
		t.Fatal(err)
	}
	r.calm(t, s)
	r.save("routes.yaml", route("default", "steady", "/steady", "web=7"))
	in := *r
	in.t = t
	in.waitLive("default", "steady", 2, soon) // the directory is watched again
	s.check(t)
}

// TestFileBrokenBeforeTheStart: if a file is broken when replicas start, and they have no copy of its last good
// content, they must not treat its objects as deleted.
func TestFileBrokenBeforeTheStart(t *testing.T) {
	long(t)
	good := route("default", "steady", "/steady", "web")
	r := start(t, map[string]string{"gateway.yaml": inputsGateway, "backends.yaml": backend("default", "web"),
		"routes.yaml": good})
	r.waitLive("default", "steady", 1, soon)
	r.stop()
	if err := os.RemoveAll(filepath.Join(r.state, "status", ".last-good")); err != nil {
		t.Fatal(err)
	}
	r.save("routes.yaml", good+"  {broken")
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	r.run(bin)
	r.programmed()
	r.waitFindings("the broken file is not told of",
		func(f []string) bool { return found(f, []string{"routes.yaml", "invalid YAML"}) })
	// When this route is live, every shard row has been swept for deleted objects.
	r.save("more.yaml", route("default", "more", "/more", "web"))
	r.waitLive("default", "more", 1, soon)
	r.until("the route in the broken file is served", soon, func() bool {
		code, _ := r.get("/steady")
		return code == http.StatusOK
	})
	r.save("routes.yaml", strings.Replace(good, "weight: 1", "weight: 2", 1))
	r.waitLive("default", "steady", 2, soon)
	if err := os.Remove(filepath.Join(r.dir, "routes.yaml")); err != nil {
		t.Fatal(err)
	}
	r.until("the deleted route is gone", soon, func() bool {
		code, _ := r.get("/steady")
		return code == http.StatusNotFound
	})
}
