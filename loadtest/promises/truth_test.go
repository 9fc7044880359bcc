package promises

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

var truthSeed = flag.Uint64("truth.seed", 1, "seed of the steps of TestCommandsTellTheTruth")

// truth is an installation with two clusters, to which random things happen.
type truth struct {
	*rig
	ca       *signer
	clusters []*modelCluster
	random   *rand.Rand
	seen     map[string]int // how often each kind of step was taken, and each answer was got
}

// TestCommandsTellTheTruth runs random edits, deletions, grants, rollbacks and pauses on two clusters. After each step,
// real Envoys must answer over HTTP, HTTPS, TLS and TCP as a model says, and explain, drift, wait, status, route list
// and host show must agree with them.
// A command that says "live" or "served" must be right at the moment at which it ends.
func TestCommandsTellTheTruth(t *testing.T) {
	long(t)
	tellTheTruth(t, 40)
}

// TestMeasureCommandsTellTheTruth is the long form of TestCommandsTellTheTruth.
func TestMeasureCommandsTellTheTruth(t *testing.T) {
	long(t)
	if !full {
		t.Skip("make measure runs it")
	}
	tellTheTruth(t, 300)
}

func tellTheTruth(t *testing.T, steps int) {
	w := newTruth(t)
	for step := range steps {
		c := w.clusters[w.random.IntN(len(w.clusters))]
		what := w.step(c, c.routes[w.random.IntN(len(c.routes)-2)])
		t.Logf("%d: %s: %s", step, c.name, what)
		w.seen[strings.Fields(what)[0]]++
		w.agrees(c)
	}
	row(t, "commands against Envoys", "seed %d, %d steps: %v", *truthSeed, steps, w.seen)
	for _, want := range []string{"edit", "delete", "toggle", "rollback", "refused", "undo", "pause", "resume", "frozen",
		"pay", "404", "500", "closed"} {
		if w.seen[want] == 0 {
			t.Errorf("no step had %q: take more steps, or another seed", want)
		}
	}
}

// newTruth starts one replica. With more, the model could not know what the one that takes a rollback has read.
func newTruth(t *testing.T) *truth {
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	w := &truth{ca: newSigner(t), random: rand.New(rand.NewPCG(*truthSeed, 0)), seen: map[string]int{}}
	pair, err := tls.X509KeyPair(w.ca.pair(3, truthHost))
	if err != nil {
		t.Fatal(err)
	}
	pods := map[string][2]int{}
	for _, service := range []string{"a", "b", "pay"} {
		says := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, service) })
		plain, secure := httptest.NewServer(says), httptest.NewUnstartedServer(says)
		secure.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		secure.StartTLS()
		t.Cleanup(func() { plain.Close(); secure.Close() })
		pods[service] = [2]int{plain.Listener.Addr().(*net.TCPAddr).Port, secure.Listener.Addr().(*net.TCPAddr).Port}
	}
	w.clusters = []*modelCluster{newModelCluster(t, "east", w.ca, pods), newModelCluster(t, "west", w.ca, pods)}
	w.rig = &rig{t: t, dir: w.clusters[0].dir, state: filepath.Join(t.TempDir(), "state"), envoys: 2}
	w.run(bin, "--dir", w.clusters[1].dir, "--replicas", "1")
	t.Cleanup(w.stop)
	w.programmed()
	w.agrees(w.clusters...)
	return w
}

// step does something to a cluster or one of its routes, and describes it. During a pause each object changes at most
// once, since nothing shows whether Fleetgate has seen a version in between.
func (w *truth) step(c *modelCluster, m *modelRoute) string {
	services := slices.DeleteFunc([]string{"a", "b", "pay", "none", "", ""}, func(s string) bool { return s == m.written })
	service, toggled := services[w.random.IntN(len(services))], []string{"b", "pay"}[w.random.IntN(2)]
	switch n := w.random.IntN(20); {
	case n == 0 || c.paused && n < 5:
		verb := map[bool]string{false: "pause", true: "resume"}[c.paused]
		w.ends(0, "cluster", verb, c.name)
		c.paused = !c.paused
		c.follow()
		return verb
	case n < 11 && m.read == m.written:
		return w.edit(c, m, service)
	case n < 14 && c.read[toggled] == c.written[toggled]:
		c.toggle(toggled)
		return fmt.Sprintf("toggle %s: %t", toggled, c.written[toggled])
	case m.back == "" && c.read[m.before] != c.written[m.before]:
		// A rollback in a pause uses the Services and grants of the cluster, and nothing shows when those were read.
		return "nothing"
	}
	return w.rollBack(c, m)
}

// ends runs a command, which must end with an exit code.
func (w *truth) ends(code int, args ...string) {
	w.t.Helper()
	if out, got := w.command(args...); got != code {
		w.t.Fatalf("fleetgate %s ends with %d, want %d:\n%s", strings.Join(args, " "), got, code, out)
	}
}

// waitFor returns the command that waits until a route is as its manifest says.
func waitFor(c *modelCluster, m *modelRoute, timeout string) []string {
	if m.written == "" {
		return []string{"wait", m.kind + "/" + m.name, "--for", "delete", "--cluster", c.name, "--timeout", timeout}
	}
	return []string{"wait", "-f", c.file(m), "--cluster", c.name, "--timeout", timeout}
}

// edit changes or deletes a route, at times while one of its Envoys is frozen.
func (w *truth) edit(c *modelCluster, m *modelRoute, service string) string {
	before, thaw := c.want(m), func() {}
	frozen := w.random.IntN(3) == 0
	if frozen {
		envoy := w.pidsOf(c.name + "/default/gw-")[0]
		thaw = func() { _ = syscall.Kill(envoy, syscall.SIGCONT) }
		defer thaw()
		_ = syscall.Kill(envoy, syscall.SIGSTOP)
	}
	c.write(m, service)
	if frozen && c.want(m) != before {
		w.seen["frozen"]++
		if out, code := w.command(waitFor(c, m, "300ms")...); code == 0 {
			w.t.Fatalf("%s of %s has changed, and an Envoy is frozen, but wait says: %s", m.name, c.name, out)
		}
	}
	thaw()
	if !c.paused && c.problem(service) == "" {
		w.ends(0, waitFor(c, m, soon.String())...)
		w.answersNow(c, m)
	}
	if service == "" {
		return "delete " + m.name
	}
	return "edit " + m.name + " to " + service
}

// rollBack rolls a route back, or undoes that.
func (w *truth) rollBack(c *modelCluster, m *modelRoute) string {
	args, what := []string{"rollback", m.kind + "/" + m.name, "--cluster", c.name}, "rollback"
	worse := c.problem(m.before) != "" && m.before != m.served()
	switch force := w.random.IntN(3) == 0; {
	case m.back != "":
		w.ends(0, args...) // a second rollback goes no further
		w.answersNow(c, m)
		args, what, m.back = append(args, "--undo"), "undo", ""
	case m.before == "" || worse && !force:
		w.ends(1, args...)
		return "refused " + m.name
	default:
		args, m.back = append(args, fmt.Sprint("--force=", force)), m.before
	}
	w.ends(0, args...)
	w.answersNow(c, m)
	return fmt.Sprintf("%s %s: %q", what, m.name, m.served())
}

// answersNow checks a route right after a command has said that the proxies run it.
func (w *truth) answersNow(c *modelCluster, m *modelRoute) {
	w.t.Helper()
	w.wrongAnswer(c, m) // Envoy acknowledges on its main thread, and its workers follow
	if wrong := w.wrongAnswer(c, m); wrong != "" {
		w.t.Fatalf("the command has ended, but %s", wrong)
	}
}

// wrongAnswer asks often enough to reach both Envoys, which share a port.
func (w *truth) wrongAnswer(c *modelCluster, m *modelRoute) (wrong string) {
	for range 6 {
		if got := c.ask(m, w.ca); got != c.want(m) {
			wrong = fmt.Sprintf("%s of %s answers %s, want %s", c.url(m), c.name, got, c.want(m))
		}
	}
	return wrong
}

// agrees waits until the Envoys answer as the model says, and then until each command agrees with them. It asks
// explain and wait only about the given clusters.
func (w *truth) agrees(changed ...*modelCluster) {
	w.t.Helper()
	settle := func(wrong func() string) {
		w.t.Helper()
		last := ""
		defer func() {
			if last != "" {
				w.t.Log(last)
			}
		}()
		w.until("Envoys and commands agree", soon, func() bool { last = wrong(); return last == "" })
	}
	for _, c := range w.clusters {
		for _, m := range c.routes {
			settle(func() string { return w.wrongAnswer(c, m) })
			w.seen[c.want(m)]++
		}
	}
	settle(w.wrongStatus)
	settle(w.wrongDrift)
	settle(w.wrongRouteList)
	settle(w.wrongHost)
	for _, c := range changed {
		for _, m := range c.routes[:len(c.routes)-2] {
			settle(func() string { return w.wrongExplanation(c, m) })
		}
		m := c.routes[w.random.IntN(len(c.routes))]
		settle(func() string { return w.wrongWait(c, m) })
	}
}

// decode runs a command with -o json.
func (w *truth) decode(into any, args ...string) (out string, code int) {
	out, code = w.command(append(args, "-o", "json")...)
	if _, text, ok := strings.Cut(out, "{"); !ok || json.NewDecoder(strings.NewReader("{"+text)).Decode(into) != nil {
		w.t.Fatalf("fleetgate %s prints no JSON:\n%s", strings.Join(args, " "), out)
	}
	return out, code
}

func (w *truth) wrongExplanation(c *modelCluster, m *modelRoute) string {
	var list struct{ Items []api.Explanation }
	out, _ := w.decode(&list, "explain", c.url(m), "--cluster", c.name)
	if len(list.Items) != 1 || len(list.Items[0].Outcomes) != 1 {
		return "want one explanation with one outcome: " + out
	}
	says, o := "closed", list.Items[0].Outcomes[0]
	if o.Status != 0 {
		says = fmt.Sprint(o.Status)
	} else if o.Action == "Forward" {
		says = o.Backend.Name
	}
	if got := c.ask(m, w.ca); got != says {
		return fmt.Sprintf("%s of %s answers %s, but explain says %s", c.url(m), c.name, got, out)
	}
	return ""
}

// wrongRouteList wants a route to have a failure if and only if its requests fail.
func (w *truth) wrongRouteList() string {
	var list struct{ Items []api.Route }
	out, _ := w.decode(&list, "route", "list")
	for _, c := range w.clusters {
		for _, m := range c.routes {
			i := slices.IndexFunc(list.Items, func(r api.Route) bool { return r.Cluster == c.name && r.Name == m.name })
			if got := c.ask(m, w.ca); m.served() != "" &&
				(i < 0 || strings.Contains(list.Items[i].Parents[0].Requests, ":") == (got == m.served())) {
				return fmt.Sprintf("%s of %s answers %s, but route list says %s", m.name, c.name, got, out)
			}
		}
	}
	return ""
}

// wrongHost wants as many working matches as there are HTTPRoutes that answer. They have no hostname.
func (w *truth) wrongHost() string {
	type gateway struct {
		Cluster string
		Matches api.Count
	}
	var list struct {
		Items [1]struct{ Gateways []gateway }
	}
	out, _ := w.decode(&list, "host", "show", "*")
	good := map[string]int{}
	for _, g := range list.Items[0].Gateways {
		good[g.Cluster] = g.Matches.Good
	}
	for _, c := range w.clusters {
		works := slices.DeleteFunc(slices.Clone(c.routes), func(m *modelRoute) bool {
			return m.kind != "HTTPRoute" || c.ask(m, w.ca) != m.served()
		})
		if good[c.name] != len(works) {
			return fmt.Sprintf("%d routes of %s work, but host show says %s", len(works), c.name, out)
		}
	}
	return ""
}

// wrongDrift wants a route reported if and only if the clusters serve it differently. Two failures count as different
// if their causes are.
func (w *truth) wrongDrift() string {
	var list struct{ Items []api.Drift }
	out, _ := w.decode(&list, "drift")
	east, west := w.clusters[0], w.clusters[1]
	for i, a := range east.routes {
		b := west.routes[i]
		differs := east.ask(a, w.ca) != west.ask(b, w.ca) || a.served() != b.served()
		if slices.ContainsFunc(list.Items, func(d api.Drift) bool { return d.Name == a.name }) != differs {
			return fmt.Sprintf("%s differs: %t, but drift says %s", a.name, differs, out)
		}
	}
	return ""
}

// wrongStatus wants a finding for each cause of failing routes, each rollback and each pause, and no other.
func (w *truth) wrongStatus() string {
	var status api.Status
	out, code := w.decode(&status, "status")
	var wanted [][]string
	rolledBack := 0
	for _, c := range w.clusters {
		if c.paused {
			wanted = append(wanted, []string{c.name + " is paused"})
		}
		failing := map[string][]string{} // by cause
		for _, m := range slices.SortedFunc(slices.Values(c.routes), byName) {
			route, cause := m.kind+" default/"+m.name, c.problem(m.served())
			if m.back != "" {
				wanted = append(wanted, []string{"cluster " + c.name + ": " + route + " ", cause, "RolledBack"})
				rolledBack++
			} else if cause != "" {
				failing[cause] = append(failing[cause], route)
			}
		}
		for cause, routes := range failing {
			words := []string{"cluster " + c.name + ": " + routes[0] + " ", cause}
			if len(routes) > 1 {
				words = append(words, "it also affects "+routes[1])
			}
			if len(routes) > 2 {
				words = append(words, fmt.Sprintf(" and %d more", len(routes)-2))
			}
			wanted = append(wanted, words)
		}
	}
	for _, words := range wanted {
		if !slices.ContainsFunc(status.Findings, func(f string) bool {
			return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(f, word) })
		}) {
			return fmt.Sprintf("status has no finding with %q: %s", words, out)
		}
	}
	if len(status.Findings) != len(wanted) || strings.Count(out, "RolledBack") != rolledBack ||
		(code == 0) != (len(wanted) == 0) {
		return fmt.Sprintf("status ends with %d, want only %q: %s", code, wanted, out)
	}
	return ""
}

func byName(a, b *modelRoute) int { return strings.Compare(a.name, b.name) }

// wrongWait wants success if and only if requests get what the manifest says, in a cluster that is being read.
func (w *truth) wrongWait(c *modelCluster, m *modelRoute) string {
	got := c.ask(m, w.ca)
	live := !c.paused && m.back == "" && (got == m.written || m.written == "" && (got == "404" || got == "closed"))
	if out, code := w.command(waitFor(c, m, "0s")...); (code == 0) != live {
		return fmt.Sprintf("%s of %s is live: %t, but wait says %s", m.name, c.name, live, out)
	}
	return ""
}
