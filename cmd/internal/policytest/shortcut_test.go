// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bytes"
	"crypto/sha1"
	"encoding/base64"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var shortcutSeed = flag.Uint64("shortcut.seed", 1, "chooses the steps of the tests TestRandom...Shortcut")

// withWorkers is withAgent for an Envoy with several workers.
var withWorkers = andAgent(options{flags: []string{"--concurrency", "3"}})

// withoutScript is the option of a rig with an agent, whose Envoy has no shortcut.
var withoutScript = options{bootstrap: func(r *rig, c *xds.BootstrapConfig) {
	startAgent(r, c)
	r.env = nil
}}

// questions returns how many requests the agent and the limiter have admitted.
func (r *rig) questions() int { return r.statSum("^http.*ext_authz.*ok") }

func sha1Line(user, password string) string {
	sum := sha1.Sum([]byte(password))
	return user + ":{SHA}" + base64.StdEncoding.EncodeToString(sum[:]) + "\n"
}

func TestRepeatedRequestsAskNobody(t *testing.T) {
	t.Parallel()
	const limits = "rateLimits: [{requests: 1000, per: Day}, {requests: 900, per: Day, by: {type: Address}}]"
	r := start(t, opaqueSecret("users", "auth", staffFile)+opaqueSecret("keys", "app", "hunter2")+
		protected("password", byPassword)+protected("limit", limits)+
		protected("key", "authentication: {apiKey: {secretRef: {name: keys}}}")+
		protected("most", byPassword+", skipAuthentication: [{paths: [{exact: /health}]}], "+limits), withAgent)
	requests := map[string]string{"password": asAlice, "key": "X-API-Key: hunter2", "limit": "X: y", "most": asAlice}
	for round := range 3 {
		for host, header := range requests {
			r.answers("200|!authorization|!hunter2", "GET "+host+".example/", header)
		}
		if got := r.questions(); got < 3 || got > 3+round { // Two tickets may have drawn the same slot.
			t.Errorf("after round %d, there were %d questions, want one for each of three logins", round, got)
		}
		r.apply(route(fmt.Sprint("other", round)))
		r.becomes("200", fmt.Sprintf("GET other%d.example/", round))
	}
	if failed := r.statSum("lua.errors"); failed > 0 {
		t.Errorf("the script has failed %d times", failed)
	}
}

// varying matches what differs between two Envoys that give the same answer.
var varying = regexp.MustCompile(`(?m)^(> )?(date|content-length|x-request-id|x-envoy-upstream-service-time|` +
	`x-forwarded-port|x-envoy-expected-rq-timeout-ms): .*\n`)

// twins are an Envoy with the shortcut and several workers, and one that asks about every request.
type twins struct {
	quick, plain *rig
	*rand.Rand
	statuses map[string]int
}

func startTwins(t *testing.T, manifests string) *twins {
	return &twins{start(t, manifests, withWorkers), start(t, manifests, withoutScript),
		rand.New(rand.NewPCG(*shortcutSeed, 0)), map[string]int{}}
}

func (w *twins) oneOf(all ...string) string { return all[w.IntN(len(all))] }

func (w *twins) apply(manifests string) {
	w.quick.apply(manifests)
	w.plain.apply(manifests)
}

// agree sends a request to both. A new connection may reach another worker.
func (w *twins) agree(line string, headers ...string) {
	w.quick.t.Helper()
	var got [2]string
	fresh := w.IntN(8) == 0
	for i, r := range []*rig{w.quick, w.plain} {
		req := r.request(line, "", headers...)
		req.Close = fresh
		got[i] = varying.ReplaceAllString(send(req), "")
	}
	w.statuses[got[1][:3]]++
	if got[0] != got[1] {
		w.quick.t.Fatalf("-shortcut.seed %d: %s %q gets\n%s\nand without the shortcut\n%s", *shortcutSeed, line, headers,
			got[0], got[1])
	}
}

// tookShortcuts fails unless the steps have tested something.
func (w *twins) tookShortcuts(refusal string) {
	spared, failed := w.plain.questions()-w.quick.questions(), w.quick.statSum("lua.errors")
	if failed > 0 || min(spared, w.statuses["200"], w.statuses[refusal]) < 50 {
		w.quick.t.Errorf("%d spared questions, %d errors of the script, statuses %v", spared, failed, w.statuses)
	}
}

// randomCredentials returns a Secret with passwords and one with keys, which both give some secrets to some names.
func (w *twins) randomCredentials(suffix string) string {
	file, keys := sha1Line("unused", "unused"), []string{"unused", "unused"}
	for i, secret := range w.Perm(4)[:3] {
		name := []string{"ann", "bob", strings.Repeat("long", 25)}[i]
		file += sha1Line(name, fmt.Sprint("s", secret%2))
		keys = append(keys, name, []string{"s0", "s1", "s0,s1", "s3"}[secret])
	}
	return opaqueSecret("users"+suffix, "auth", file) + opaqueSecret("keys"+suffix, keys...)
}

func (w *twins) randomHeaders() (out []string) {
	for range 1 + w.IntN(2) {
		secret := w.oneOf("s0", "s1", "s0", "s1", "s0,s1", "")
		out = append(out, w.oneOf("X-API-Key: "+secret, "Authorization: Bearer "+secret, "X-User: root",
			basicLogin(w.oneOf("ann", "bob", strings.Repeat("long", 25))+":"+secret), basicLogin("ann:"+secret)))
	}
	return out
}

// The shortcut changes no answer, and no request to a backend, while credentials change. Each change is compared from
// its ACK on.
func TestRandomLoginsWithShortcut(t *testing.T) {
	t.Parallel()
	const health = ", skipAuthentication: [{paths: [{exact: /health}]}]"
	basic := func(fields string) string { return "authentication: {basic: {secretRef: " + fields + "}}" }
	apiKey := func(fields string) string { return "authentication: {apiKey: {secretRef: " + fields + "}}" }
	policies := map[string]string{
		"a": basic("{name: users}, userHeader: X-User"), "b": basic("{name: users2}, forwardCredentials: true"),
		"c": basic("{name: users}, userHeader: X-User") + health, "d": apiKey("{name: keys}, clientHeader: X-User"),
		"e": apiKey("{name: keys2}, clientHeader: X-User, from: [{header: Authorization}, {header: X-API-Key}]") +
			health,
		"f": reporting + basic("{name: users2}"),
	}
	hosts, manifests := slices.Sorted(maps.Keys(policies)), ""
	for _, host := range hosts {
		manifests += protected(host, policies[host])
	}
	// A request that fails a reporting policy must not earn a ticket from the policy after it, nor the reverse.
	w := startTwins(t, policy("AccessPolicy", "edge", "Gateway/edge", reporting+apiKey("{name: keys2}")))
	w.apply(w.randomCredentials("") + w.randomCredentials("2") + manifests + route("marker"))
	w.quick.until("all workers have the routes", func() bool { return w.quick.allAnswer("200", "GET marker.example/") })
	w.plain.becomes("200", "GET marker.example/")
	requests := make([][]string, 40)
	for i := range requests {
		requests[i] = w.randomHeaders()
	}
	for range size(1500, 150) {
		if w.IntN(25) == 0 {
			w.apply(w.randomCredentials(w.oneOf("", "2")))
		}
		line := "GET " + w.oneOf(hosts...) + ".example" + w.oneOf("/", "/", "/", "/health")
		for headers, n := requests[w.IntN(len(requests))], 5; n > 0; n-- {
			w.agree(line, headers...)
		}
	}
	w.tookShortcuts("401")
}

// allAnswer reports whether many new connections get a response.
func (r *rig) allAnswer(want, line string) bool {
	for range 30 {
		req := r.request(line, "")
		req.Close = true
		if !matches(send(req), want) {
			return false
		}
	}
	return true
}

func (w *twins) randomLimits() string {
	var each []string
	for range 1 + w.IntN(3) {
		// No bucket gains a request within ten minutes.
		each = append(each, fmt.Sprintf("{requests: %d, per: %s%s%s}", 1+w.IntN(6), w.oneOf("Hour", "Day"),
			w.oneOf("", ", "+byUser, ", "+byUser, ", by: {type: Address}"),
			w.oneOf("", "", ", match: {methods: [POST]}")))
	}
	return strings.Join(each, ", ")
}

// The shortcut refuses the same requests as the limiter, with the same responses and statistics.
func TestRandomLimitsWithShortcut(t *testing.T) {
	t.Parallel()
	w := startTwins(t, "")
	var hosts []string
	for i := range size(100, 15) {
		hosts = append(hosts, fmt.Sprint("r", i))
		w.apply(limited(hosts[i], w.randomLimits()) + route(hosts[i]+"-marker"))
		marker := "GET " + hosts[i] + "-marker.example/"
		w.quick.until("all workers have the route", func() bool { return w.quick.allAnswer("200", marker) })
		w.plain.becomes("200", marker)
		for range 20 {
			users := [][]string{nil, {"X-User: "}, {"X-User: a"}, {"X-User: b"},
				{"X-User: a", "X-User: b"}, {"X-User: -"}}
			w.agree(w.oneOf("GET ", "POST ")+w.oneOf(hosts[max(0, i-2):]...)+".example/", users[w.IntN(len(users))]...)
		}
	}
	w.tookShortcuts("429")
	for _, class := range resource.BucketClasses() {
		name := class.String() + ".http_local_rate_limit.rate_limited"
		if quick, plain := w.quick.statSum(name), w.plain.statSum(name); quick != plain {
			t.Errorf("%s is %d, and without the shortcut %d", name, quick, plain)
		}
	}
}

// No request that begins after an ACK passes with a key that this change has revoked, although requests with that key
// were under way in all workers.
func TestRevocationUnderLoad(t *testing.T) {
	t.Parallel()
	keys := func(n int64) string { return opaqueSecret("keys", "app", fmt.Sprint("key", n)) }
	r := start(t, keys(0)+protected("a", "authentication: {apiKey: {secretRef: {name: keys}}}"), withWorkers)
	var current, admitted atomic.Int64
	var clients sync.WaitGroup
	defer clients.Wait()
	defer current.Store(-1)
	for range 4 {
		clients.Go(func() {
			for n := current.Load(); n >= 0; n = current.Load() {
				if matches(send(r.request("GET a.example/", "", fmt.Sprint("X-API-Key: key", n))), "200") {
					admitted.Add(1)
				}
				if got := send(r.request("GET a.example/", "", fmt.Sprint("X-API-Key: key", n-1))); matches(got, "200") {
					t.Errorf("key %d passes after the ACK of the next one", n-1)
				}
			}
		})
	}
	for n := range int64(size(200, 10)) {
		before := admitted.Load()
		r.until("the key is in use", func() bool { return admitted.Load() > before+30 })
		r.apply(keys(n + 1))
		current.Store(n + 1)
	}
	if asked := r.questions(); int64(asked) >= admitted.Load() {
		t.Errorf("%d requests have needed %d questions", admitted.Load(), asked)
	}
}

// A bucket refills evenly. The test waits for that, and checks only that it does not happen too early.
func TestShortcutRefills(t *testing.T) {
	t.Parallel()
	const limit = 20
	r := start(t, limited("a", fmt.Sprintf("{requests: %d, per: Second}", limit)), withWorkers)
	began, passed := time.Now(), 0
	r.until("the bucket has been filled twice", func() bool {
		passed += r.admitted(2*limit, "GET a.example/")
		return passed >= 2*limit
	})
	if most := limit * (1 + time.Since(began).Seconds()); float64(passed) > most || r.questions() > 0 {
		t.Errorf("%d requests pass where the limit allows %.1f, after %d questions", passed, most, r.questions())
	}
}

// Whatever is wrong with the script, the agent and the limiter decide.
func TestABrokenShortcutOpensNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		old, next string
		runs      bool
	}{
		{"local shared", "this is no Lua", false},
		{`path = "`, `path = "/missing`, false},
		{`stamp = "`, `stamp = "other`, false},
		{"return shared.taken", "error('broken')", true},
	} {
		r := start(t, opaqueSecret("users", "auth", staffFile)+limited("b", "{requests: 2, per: Day}")+
			protected("a", "authentication: {basic: {secretRef: {name: users}, forwardCredentials: true}}"),
			options{bootstrap: func(r *rig, b *xds.BootstrapConfig) {
				_, file, _ := strings.Cut(startAgent(r, b).Environment()[0], "=")
				script, err := os.ReadFile(file)
				r.must(err)
				r.must(os.WriteFile(file, bytes.ReplaceAll(script, []byte(c.old), []byte(c.next)), 0o600))
			}})
		r.admits(2, 2, "GET a.example/", asAlice)
		r.answers("200", "GET a.example/", asAlice)
		r.answers("401", "GET a.example/")
		r.admits(2, 5, "GET b.example/")
		if asked, failed := r.questions(), r.statSum("lua.errors"); asked != 5 || (failed > 0) != c.runs {
			t.Errorf("with %s: %d questions, and %d errors of the script", c.next, asked, failed)
		}
	}
}

// Wrong credentials and new clients overflow a worker's caches. That costs a user no question, and refills no bucket.
func TestAFloodDisplacesNothing(t *testing.T) {
	t.Parallel()
	r := start(t, opaqueSecret("keys", "app", "hunter2")+limited("b", "{requests: 1, per: Day, "+byUser+"}")+
		protected("a", "authentication: {apiKey: {secretRef: {name: keys}}}"), withAgent)
	for range 2 {
		r.answers("200", "GET a.example/", "X-API-Key: hunter2")
	}
	r.answers("200", "GET b.example/", "X-User: ann")
	for i := range 300 {
		r.answers("401", "GET a.example/", fmt.Sprintf("X-API-Key: %02000d", i))
		r.answers("200", "GET b.example/", fmt.Sprintf("X-User: %08000d", i))
	}
	r.answers("200", "GET a.example/", "X-API-Key: hunter2")
	r.answers("429", "GET b.example/", "X-User: ann")
	if asked := r.questions(); asked != 1 {
		t.Errorf("%d questions", asked)
	}
}

// More clients take turns than a worker keeps attempts of.
func TestManyClientsTakeTheShortcut(t *testing.T) {
	t.Parallel()
	const clients = 1500
	var keys []string
	for i := range clients {
		keys = append(keys, fmt.Sprint("c", i), fmt.Sprintf("%064d", i))
	}
	r := start(t, opaqueSecret("keys", keys...)+protected("a", "authentication: {apiKey: {secretRef: {name: keys}}}"),
		withAgent)
	for i := range 2 * clients {
		r.answers("200", "GET a.example/", fmt.Sprintf("X-API-Key: %064d", i%clients))
	}
	if asked := r.questions(); asked > clients*11/10 { // About 17 pairs of tickets draw the same slot.
		t.Errorf("%d questions about %d clients", asked, clients)
	}
}

// Workers that charge one bucket at once lose no charge, also once LuaJIT has compiled the script.
func TestWorkersShareABucketExactly(t *testing.T) {
	t.Parallel()
	limit := size(30_000, 600)
	r := start(t, limited("a", fmt.Sprintf("{requests: %d, per: Day}", limit)), withWorkers)
	began := time.Now()
	passed := r.admitted(limit*11/10, "GET a.example/")
	refilled := int(float64(limit) * time.Since(began).Hours() / 24)
	if passed < limit || passed > limit+refilled || r.questions() > 0 {
		t.Errorf("%d requests pass a limit of %d that has gained %d, after %d questions", passed, limit, refilled,
			r.questions())
	}
}
