package promises

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/explain"
)

var planSeed = flag.Uint64("plan.seed", 1, "seed of the changes of TestPlanTellsTheFuture")

// The parts of a plan that the tests use.
type (
	planned struct {
		Log      struct{ Requests, Unreadable int }
		Clusters []plannedCluster
	}
	plannedCluster struct {
		Changes     plannedList[struct{ Action, Object string }]
		Refused     plannedList[struct{ Object, Reason string }]
		Protection  plannedList[struct{ Request plannedRequest }]
		Connections plannedList[struct{ Port string }]
		Routes      plannedList[struct {
			Route, Effect string
			Request       plannedRequest
		}]
		Requests plannedList[struct {
			Request       plannedRequest
			Count         int
			Before, After plannedAnswer
		}]
		Counts struct{ Compared, Different, Diverted int }
	}
	plannedList[T any] struct{ Items []T }
	plannedRequest     struct {
		Method, URL string
		Header      []string
	}
	plannedAnswer struct {
		Outcomes []explain.Outcome
		Requires []explain.Requirement
	}
)

// future is an installation whose changes are planned, and then applied.
type future struct {
	*rig
	repo    *repository
	scratch string
	answers map[string]string // by "METHOD URL", for all requests that a log may have
	created time.Time         // no object is younger
	seen    map[string]int
	// routed are the hosts that have a route at the second port, before or after the current step.
	routed []string
}

// TestPlanTellsTheFuture plans random changes of two teams' routes, policies and Services, and of a Gateway. Then it
// applies them, and real Envoys must do what the plan has said: for its samples, for exactly the requests of a log that
// it lists, and for open connections. The routes must get the conditions that it has announced.
func TestPlanTellsTheFuture(t *testing.T) {
	long(t)
	tellTheFuture(t, 12)
}

// TestMeasurePlanTellsTheFuture is the long form of TestPlanTellsTheFuture.
func TestMeasurePlanTellsTheFuture(t *testing.T) {
	long(t)
	if !full {
		t.Skip("make measure runs it")
	}
	tellTheFuture(t, 150)
}

func tellTheFuture(t *testing.T, steps int) {
	repo, endpoints := newRepository(t, rand.New(rand.NewPCG(*planSeed, 0)))
	f := &future{repo: repo, scratch: t.TempDir(), seen: map[string]int{}}
	f.rig = start(t, map[string]string{"all.yaml": repo.text() + markers(0), "pods.yaml": endpoints}, "--replicas", "1")
	f.apply(0)
	f.answers = f.askAll()
	for step := 1; step <= steps; step++ {
		saveIn(t, f.scratch, "base.yaml", repo.text())
		before := repo.hostsOfSecondPort()
		for range 3 {
			repo.change()
		}
		f.routed = append(before, repo.hostsOfSecondPort()...)
		saveIn(t, f.scratch, "new.yaml", repo.text())
		f.judgeAndApply(step)
	}
	f.replayOwnLog()
	row(t, "plans against Envoys", "seed %d, %d steps: %v", *planSeed, steps, f.seen)
	for _, want := range []string{"create", "change", "delete", "refused", "protection", "wins", "loses", "closes",
		"403", "404", "500", "302"} {
		if f.seen[want] == 0 {
			t.Errorf("no step had %q: take more steps, or another seed", want)
		}
	}
}

// isLogged reports whether the log of the current step has a request. A replay takes a port at which the host has no
// route for that of a load balancer, so such requests to the second port are left out.
func (f *future) isLogged(request string) bool {
	_, address, _ := strings.Cut(request, " ")
	u, _ := url.Parse(address)
	return u.Port() == fmt.Sprint(f.repo.ports[0]) || slices.Contains(f.routed, u.Hostname())
}

func (f *future) judgeAndApply(step int) {
	log := ""
	for _, request := range slices.Sorted(maps.Keys(f.answers)) {
		if !f.isLogged(request) {
			continue
		}
		method, address, _ := strings.Cut(request, " ")
		u, _ := url.Parse(address)
		log += fmt.Sprintf("[2026-01-01T00:00:00.000Z] 127.0.0.1 \"%s %s HTTP/1.1\" 200 - 1ms %s -> - -\n", method,
			u.Path, u.Host)
	}
	saveIn(f.t, f.scratch, "access.log", log)
	samples := f.plan().Clusters[0]
	replayed := f.plan("--replay", filepath.Join(f.scratch, "access.log")).Clusters[0]
	f.t.Logf("%d: %v", step, samples.Changes.Items)
	f.settle(func() string { return cmp.Or(f.wrongExamples(samples, false), f.wrongExamples(replayed, false)) })
	if replayed.Counts.Different > 0 && samples.Counts.Different == 0 {
		f.t.Errorf("no sample differs, but these requests do: %+v", replayed.Requests)
	}
	open, refused := f.connect(), f.refusals()
	f.apply(step)
	f.settle(func() string {
		return cmp.Or(f.wrongExamples(samples, true), f.wrongExamples(replayed, true),
			f.wrongRefusals(samples, refused))
	})
	f.settle(func() string { return f.wrongCounts(replayed) })
	f.checkConnections(samples, open)
	f.count(samples)
}

func (f *future) count(c plannedCluster) {
	f.seen["refused"] += len(c.Refused.Items)
	f.seen["protection"] += len(c.Protection.Items)
	f.seen["closes"] += len(c.Connections.Items)
	f.seen["samples"] += len(c.Requests.Items)
	for _, change := range c.Changes.Items {
		f.seen[change.Action]++
	}
	for _, contest := range c.Routes.Items {
		f.seen[contest.Effect]++
	}
}

func (f *future) plan(args ...string) (p planned) {
	f.t.Helper()
	out, code := f.command(append([]string{"plan", "-f", filepath.Join(f.scratch, "new.yaml"), "--base",
		filepath.Join(f.scratch, "base.yaml"), "--fail-on", "none", "-o", "json"}, args...)...)
	_, text, _ := strings.Cut(out, "{")
	if code != 0 || json.NewDecoder(strings.NewReader("{"+text)).Decode(&p) != nil || len(p.Clusters) != 1 {
		f.t.Fatalf("plan ends with %d:\n%s", code, out)
	}
	return p
}

// apply saves the manifests, and waits until the Envoys have them. A plan takes a new route for younger than all
// others, and Kubernetes counts in seconds.
func (f *future) apply(step int) {
	f.until("the next second begins", soon, func() bool { return time.Now().Unix() > f.created.Unix() })
	f.save("all.yaml", f.repo.text()+markers(step))
	saveIn(f.t, f.scratch, "markers.yaml", markers(step))
	out, code := f.command("wait", "-f", filepath.Join(f.scratch, "markers.yaml"), "--timeout", soon.String())
	if code != 0 {
		f.t.Fatal(out)
	}
	f.created = time.Now()
}

// settle waits until nothing is wrong. The workers of Envoy follow its acknowledgement.
func (f *future) settle(wrong func() string) {
	f.t.Helper()
	last := ""
	defer func() {
		if last != "" {
			f.t.Logf("%s\nthe manifests:\n%s", last, f.repo.text())
		}
	}()
	f.until("the Envoys do what the plan says", soon, func() bool { last = wrong(); return last == "" })
}

// send returns "SERVICE PATH", "STATUS LOCATION", a status, or "closed".
func (r plannedRequest) send(transport http.RoundTripper) string {
	req, err := http.NewRequest(r.Method, r.URL, nil)
	if err != nil {
		return err.Error()
	}
	for _, line := range r.Header {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Set(name, value)
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "closed"
	}
	defer func() { _ = resp.Body.Close() }()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode == http.StatusOK {
		return string(body)
	}
	return strings.TrimSpace(fmt.Sprint(resp.StatusCode, " ", resp.Header.Get("Location")))
}

// toLoopback sends each request on a new connection to its port on this machine.
var toLoopback = &http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: sayWithin,
	DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort("127.0.0.1", port))
	}}

// says returns what send must return for a request.
func (a plannedAnswer) says(r plannedRequest) string {
	u, _ := url.Parse(r.URL)
	switch o := a.Outcomes[0]; {
	case slices.Contains(a.Requires, explain.AllowedAddress):
		return "403"
	case o.Action == explain.Forward && r.Method == http.MethodHead:
		return ""
	case o.Action == explain.Forward:
		return o.Backend.Namespace + "/" + o.Backend.Name + " " + cmp.Or(o.Path, u.Path)
	case o.Action == explain.Close:
		return "closed"
	default:
		return strings.TrimSpace(fmt.Sprint(o.Status, " ", o.Location))
	}
}

func (f *future) askAll() map[string]string {
	out := map[string]string{}
	for _, port := range f.repo.ports {
		for _, host := range planHosts {
			for _, path := range planPaths {
				for _, method := range []string{"GET", "POST"} {
					r := plannedRequest{Method: method, URL: fmt.Sprintf("http://%s:%d%s", host, port, path)}
					out[method+" "+r.URL] = r.send(toLoopback)
				}
			}
		}
	}
	return out
}

// wrongExamples sends each request that a plan names, before or after it is applied. The markers change unplanned.
func (f *future) wrongExamples(c plannedCluster, applied bool) string {
	for _, d := range c.Requests.Items {
		want := map[bool]plannedAnswer{false: d.Before, true: d.After}[applied].says(d.Request)
		if got := d.Request.send(toLoopback); got != want && !strings.Contains(d.Request.URL, ".marker") {
			return fmt.Sprintf("applied: %t; %v gets %s, but the plan says %s", applied, d.Request, got, want)
		}
	}
	for _, l := range c.Protection.Items {
		if got := l.Request.send(toLoopback); got == "403" == applied && got != "500" {
			return fmt.Sprintf("applied: %t; %v gets %s, but the plan says that it loses protection", applied,
				l.Request, got)
		}
	}
	for _, r := range c.Routes.Items {
		team, _, forwarded := strings.Cut(r.Request.send(toLoopback), "/")
		forwarded = forwarded && slices.Contains(planTeams, team)
		if applied && forwarded && strings.Contains(r.Route, " "+team+"/") != (r.Effect == "wins") {
			return fmt.Sprintf("%v reaches team %s, but the plan says that %s %s", r.Request, team, r.Route, r.Effect)
		}
	}
	return ""
}

// wrongCounts counts the requests of the log by how their answers have changed. If the plan has the same numbers, it
// keeps the answers for the next step.
func (f *future) wrongCounts(c plannedCluster) string {
	got, want, now := map[[2]string]int{}, map[[2]string]int{}, f.askAll()
	for request, before := range f.answers {
		if before != now[request] && f.isLogged(request) {
			got[[2]string{strings.Fields(before)[0], strings.Fields(now[request])[0]}]++
		}
	}
	for _, d := range c.Requests.Items {
		if before, after := d.Before.says(d.Request), d.After.says(d.Request); before != after {
			want[[2]string{strings.Fields(before)[0], strings.Fields(after)[0]}] += d.Count
		}
	}
	if !maps.Equal(got, want) {
		return fmt.Sprintf("the answers have changed like this: %v, but the plan says %v", got, want)
	}
	for change, n := range got {
		f.seen[change[1]] += n
	}
	f.answers = now
	return ""
}

// refusals returns each route with each reason for which it is not accepted or resolved.
func (f *future) refusals() map[string]bool {
	out := map[string]bool{}
	for _, r := range f.awaitView().Routes {
		for _, p := range r.Parents {
			for _, c := range p.Conditions {
				if c.Status == "False" && (c.Type == "Accepted" || c.Type == "ResolvedRefs") {
					out[fmt.Sprintf("HTTPRoute %s/%s %s", r.Namespace, r.Name, c.Reason)] = true
				}
			}
		}
	}
	return out
}

func (f *future) wrongRefusals(c plannedCluster, before map[string]bool) string {
	now, announced := f.refusals(), maps.Clone(before)
	for _, r := range c.Refused.Items {
		refusal := r.Object + " " + r.Reason
		announced[refusal] = true
		if strings.HasPrefix(r.Object, "HTTPRoute") && r.Reason != "Overruled" && !now[refusal] {
			return "the plan has a refusal that the status lacks: " + refusal
		}
	}
	for refusal := range now {
		if !announced[refusal] {
			return "the status has a refusal that the plan lacks: " + refusal
		}
	}
	return ""
}

// connect opens a connection to each port that is served, and returns functions that report whether it is still open.
func (f *future) connect() map[int]func() bool {
	out := map[int]func() bool{}
	for _, port := range f.repo.ports {
		r := plannedRequest{Method: "GET", URL: fmt.Sprintf("http://a.example:%d/", port)}
		transport := &http.Transport{DialContext: once(fmt.Sprint("127.0.0.1:", port)), MaxConnsPerHost: 1}
		f.t.Cleanup(transport.CloseIdleConnections)
		if isOpen := func() bool { return r.send(transport) != "closed" }; isOpen() {
			out[port] = isOpen
		}
	}
	return out
}

func (f *future) checkConnections(c plannedCluster, open map[int]func() bool) {
	for port, isOpen := range open {
		if slices.Contains(c.Connections.Items, struct{ Port string }{fmt.Sprint(port)}) {
			f.until("the connection closes", soon, func() bool { return !isOpen() })
		} else if first := isOpen(); !first || !isOpen() { // the first response would announce the end
			f.t.Errorf("the connection to port %d is closed, but the plan says: %v", port, c.Connections)
		}
	}
}

// replayOwnLog replays what the Envoys have logged.
func (f *future) replayOwnLog() {
	var text []byte
	f.until("the Envoys have written their logs", soon, func() bool {
		logs, _ := filepath.Glob(filepath.Join(f.state, "proxy", "*", "access.log"))
		text = nil
		for _, name := range logs {
			b, _ := os.ReadFile(name)
			text = append(text, b[:strings.LastIndex(string(b), "\n")+1]...)
		}
		return strings.Contains(string(text), "HTTPRoute/")
	})
	saveIn(f.t, f.scratch, "access.log", string(text))
	p, lines := f.plan("--replay", filepath.Join(f.scratch, "access.log")), strings.Count(string(text), "\n")
	if c := p.Clusters[0].Counts; p.Log.Requests != lines || c.Compared == 0 || c.Different != 0 {
		f.t.Errorf("the Envoys' log of %d lines: %+v, %+v", lines, p.Log, c)
	}
}
