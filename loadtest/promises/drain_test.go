package promises

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// twoSites is an installation whose two clusters both export a Service, and have a Gateway that imports it. Their pods
// answer as east and west.
type twoSites struct {
	*rig
	westDir    string
	east, west *fragile
	// The URLs of the HTTP listeners of both Gateways, and of a TCP listener in the east.
	eastURL, westURL, streamURL string
}

func startTwoSites(t *testing.T) twoSites {
	// The east pod's port is reserved, so that no other test takes it while the pod is stopped.
	s := twoSites{westDir: filepath.Join(t.TempDir(), "west"), east: &fragile{t: t, name: "east", port: freeport.Take(t)},
		west: &fragile{t: t, name: "west"}}
	s.east.begin()
	s.west.begin()
	t.Cleanup(func() { _, _ = s.east.Close(), s.west.Close() })
	if err := os.Mkdir(s.westDir, 0o755); err != nil {
		t.Fatal(err)
	}
	westPort, streamPort := freeport.Take(t), freeport.Take(t)
	saveIn(t, s.westDir, "gateway.yaml", strings.Replace(base, "PORT", fmt.Sprint(westPort), 1)+"---\n"+importRoute)
	saveIn(t, s.westDir, "service.yaml", exported("shop"))
	saveIn(t, s.westDir, "endpoints.yaml", endpoint("shop", s.west.port))
	s.rig = start(t, map[string]string{
		"gateway.yaml": base + fmt.Sprintf("  - {name: tcp, protocol: TCP, port: %d}\n", streamPort),
		"route.yaml":   importRoute + "---\n" + strings.Replace(importRoute, "HTTPRoute", "TCPRoute", 1),
		"service.yaml": exported("shop"), "endpoints.yaml": endpoint("shop", s.east.port)}, "--dir", s.westDir)
	url := func(port int) string { return fmt.Sprintf("http://127.0.0.1:%d/", port) }
	s.eastURL, s.westURL, s.streamURL = url(s.port), url(westPort), url(streamPort)
	s.eastGets(s.eastURL, 100, 100)
	s.eastGets(s.streamURL, 100, 100)
	s.eastGets(s.westURL, 0, 0)
	return s
}

// eastGets waits until all of 200 requests, each on a new connection, are answered, and east answers a percentage
// within bounds.
func (s twoSites) eastGets(url string, least, most int) {
	s.t.Helper()
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: sayWithin}
	s.until(fmt.Sprintf("east answers %d to %d%% at %s", least, most, url), soon, func() bool {
		a := &tally{from: map[string]int{}}
		for range 200 {
			a.ask(c, url, 0)
		}
		from, lost := a.take()
		return len(lost) == 0 && from["east"] >= 2*least && from["east"] <= 2*most
	})
}

// drain runs `fleetgate cluster drain --wait`, again if it meets an election.
func (s twoSites) drain(args ...string) {
	s.t.Helper()
	s.until("the drain has taken effect", soon, func() bool {
		out, code := s.command(append([]string{"cluster", "drain", "--wait", "--timeout", "20s"}, args...)...)
		s.t.Log(args, out)
		return code == 0
	})
}

// TestDrain: other clusters take the share of a drained one, at the Gateways of both, and under a new leader too. The
// drained cluster serves when nothing else can. No request fails, and no connection closes.
func TestDrain(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	s.allVote()
	own := filepath.Base(s.dir) // the name of the cluster in the east
	answers := &tally{from: map[string]int{}}
	answers.keepAsking(t, s.eastURL)
	answers.keepAsking(t, s.westURL)
	held := &tally{from: map[string]int{}}
	connection := &http.Client{Transport: &http.Transport{}, Timeout: sayWithin}
	defer connection.CloseIdleConnections()
	held.ask(connection, s.streamURL, 0)

	s.says(own+" would be drained by 100% (dry run", "cluster", "drain", own, "--dry-run")
	s.eastGets(s.eastURL, 100, 100)
	s.staysHealthy("a drain", func() {
		s.drain(own, "--percent", "50")
		s.eastGets(s.eastURL, 35, 65)
		s.eastGets(s.streamURL, 35, 65)
	})
	s.isHealthy("is drained by 50%")
	s.says("is paused", "cluster", "pause", own)
	s.drain(own, "--percent", "80")
	s.eastGets(s.eastURL, 8, 32)

	leader := s.awaitView().Leader
	s.signal(s.pidsOf(leader[:strings.LastIndex(leader, "-")])[0], syscall.SIGKILL)
	s.says("drained by 80% since", "cluster", "list")
	s.drain(own)
	s.eastGets(s.eastURL, 0, 0)
	s.eastGets(s.streamURL, 0, 0)
	s.says("; the cluster got 0 of their last", "cluster", "drain", own, "--wait")
	s.says("is drained by 100%", "cluster", "drain", own, "--force")
	s.says("is drained by 100%", "cluster", "drain", own) // A script may repeat it without the flag, to wait.
	s.says("member cluster "+own+" is drained by 100% with --force", "status")
	s.drain(own, "--percent", "99")
	s.says("is drained by 100%", "cluster", "drain", own)
	s.says("member cluster "+own+" is drained by 100% since", "status")
	s.says("drained by 100%", "history", "--actions")
	s.hasMetric(fmt.Sprintf("fleetgate_member_cluster_drained_ratio{cluster=%q,member=%[1]q} 1", own))
	s.says("applied again", "cluster", "resume", own)
	held.ask(connection, s.streamURL, 0)
	if from, _ := held.take(); from["east"] != 2 {
		t.Errorf("a connection from before the drain got the answers %v, want both from east", from)
	}

	saveIn(t, s.westDir, "endpoints.yaml", "")
	s.eastGets(s.eastURL, 100, 100)
	s.eastGets(s.westURL, 100, 100)
	s.says("can take:\n  default/shop", "cluster", "drain", own, "--dry-run")
	saveIn(t, s.westDir, "endpoints.yaml", endpoint("shop", s.west.port))
	s.eastGets(s.eastURL, 0, 0)

	s.staysHealthy("the end of a drain, and a full one", func() {
		s.drain(own, "--undo")
		s.eastGets(s.eastURL, 100, 100)
		s.drain("west")
		s.eastGets(s.westURL, 100, 100)
	})
	if _, lost := answers.take(); len(lost) > 0 {
		t.Errorf("%d requests are lost: %v", len(lost), lost)
	}

	_ = s.east.Close() // its EndpointSlice still says that it is ready
	s.eastGets(s.eastURL, 0, 0)
	s.says("timed out after 4s: 4 of 4 proxies have acknowledged it; the cluster got", "cluster", "drain", "west",
		"--wait", "--timeout", "4s")
	s.east.begin()

	s.drain("west", "--undo")
	s.save("endpoints.yaml", strings.Replace(endpoint("shop", s.east.port), "}}]", "}}, "+unreadyPods(3)+"]", 1))
	s.eastGets(s.eastURL, 35, 65)
}

// unreadyPods returns endpoints that are not ready, for an EndpointSlice.
func unreadyPods(n int) string {
	var pods []string
	for i := range n {
		pods = append(pods, fmt.Sprintf("{addresses: [127.0.1.%d], conditions: {ready: false}}", i+1))
	}
	return strings.Join(pods, ", ")
}

// TestPartialDrainAvoidsDeadPods: the cluster that takes the requests lists five pods as ready, of which four are dead.
// Once Envoy has ejected them, it does not panic and try them again, which a route without retries would show.
func TestPartialDrainAvoidsDeadPods(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	s.allVote()
	pods := endpoint("shop", s.west.port)
	for i := range 4 {
		pods += strings.Replace(endpoint("shop", freeport.Take(t)), "shop-1", fmt.Sprint("dead-", i), 1)
	}
	saveIn(t, s.westDir, "endpoints.yaml", pods)
	s.save("route.yaml", object("HTTPRoute", "once", `parentRefs: [{name: gw, sectionName: http}]
rules:
- retry: {attempts: 0}
  backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: shop, port: 8080}]`))
	s.says("is live", "wait", "httproute/once")
	s.drain(filepath.Base(s.dir), "--percent=50")
	answers, begin := &tally{from: map[string]int{}}, time.Now()
	connection := &http.Client{Transport: &http.Transport{}, Timeout: sayWithin}
	defer connection.CloseIdleConnections()
	for range 1000 {
		answers.ask(connection, s.eastURL, 0)
	}
	// Two failures eject a pod for at least 5 s, and a few more may come before that takes effect. In a panic, the dead
	// pods would get four fifths of the sixth that goes west: 133 requests.
	most := 60 + 16*int(time.Since(begin)/(5*time.Second))
	from, lost := answers.take()
	t.Logf("the answers are %v, and %d requests are lost", from, len(lost))
	if len(lost) > most || from["west"] == 0 {
		t.Errorf("want answers from west, and at most %d lost requests", most)
	}
}

// TestADrainFailsIfErrorsRise: the pod in the west is ready, but answers 500 to the requests that a drain sends it.
func TestADrainFailsIfErrorsRise(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	s.allVote()
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer failing.Close()
	own := filepath.Base(s.dir)
	saveIn(t, s.westDir, "endpoints.yaml", endpoint("shop", portOf(failing)))
	s.until("the west fails", soon, func() bool {
		a := &tally{from: map[string]int{}}
		a.ask(patient, s.westURL, 0)
		_, lost := a.take()
		return len(lost) > 0
	})
	s.until("a drain is refused, and status names the backend", soon, func() bool {
		for range 30 {
			(&tally{from: map[string]int{}}).ask(patient, s.westURL, 0)
		}
		refusal, code := s.command("cluster", "drain", own, "--dry-run")
		status, _ := s.command("status")
		return code == 1 && strings.Contains(refusal, "ServiceImport default/shop has failed") &&
			strings.Contains(status, "ServiceImport default/shop: BackendFailing")
	})
	// Requests precede each sample of the command, so no sample is empty, however slow the machine is.
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.adminAddresses()[0]})
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/clusters/drain-progress" {
			for range 250 {
				(&tally{from: map[string]int{}}).ask(patient, s.eastURL, 0)
			}
		}
		forward.ServeHTTP(w, r)
	}))
	defer admin.Close()
	s.until("the wait fails", soon, func() bool {
		out, code := fleetgate(t, admin.URL, "cluster", "drain", own, "--force", "--wait", "--timeout", soon.String())
		t.Log(out)
		if code == 0 {
			t.Fatal("the wait has succeeded")
		}
		s.drain(own, "--undo")
		return code == 2 && strings.Contains(out, "errors have risen")
	})
}

// TestExplainShowsEachGatewayInDNS: clients of a hostname may also reach a Gateway that has only another path of it.
func TestExplainShowsEachGatewayInDNS(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	route := func(name, path string) string {
		return object("HTTPRoute", name, "parentRefs: [{name: gw}]\nhostnames: [cart.example]\nrules: [{matches: "+
			"[{path: {value: "+path+"}}], backendRefs: [{name: shop, port: 8080}]}]")
	}
	s.save("cart.yaml", route("cart", "/"))
	saveIn(t, s.westDir, "gateway.yaml", strings.NewReplacer("PORT", fmt.Sprint(freeport.Take(t)), "{name: gw",
		`{annotations: {fleetgate.io/dns: "true"}, name: gw`).Replace(base)+route("preview", "/preview"))
	s.says("DNS may send clients to it", "explain", fmt.Sprintf("http://cart.example:%d/", s.port))
}

// TestDrainedClusterGetsNoRetry: one of two pods in the east answers 503, and its requests are retried at the other.
// The drained west still gets its persistent sessions, and all requests once the east is unreachable.
func TestDrainedClusterGetsNoRetry(t *testing.T) {
	long(t)
	s := startTwoSites(t)
	s.allVote()
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer failing.Close()
	rule := func(path, fields string) string {
		return object("HTTPRoute", path, fmt.Sprintf(`parentRefs: [{name: gw, sectionName: http}]
rules: [{matches: [{path: {value: /%s}}], %s
  backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: shop, port: 8080}]}]`, path, fields))
	}
	s.save("more.yaml", rule("retried", "retry: {attempts: 1, codes: [503]},")+rule("hashed", "")+
		rule("session", "sessionPersistence: {type: Header, header: {name: x-session}},")+`---
apiVersion: fleetgate.io/v1alpha1
kind: TrafficPolicy
metadata: {name: hashed, namespace: default}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: hashed}]
  loadBalancing: {type: ConsistentHash, by: {type: Header, name: User-Agent}}
`+strings.Replace(endpoint("shop", portOf(failing)), "shop-1", "failing", 1))
	s.says("trafficpolicy/hashed is live", "wait", "-f", filepath.Join(s.dir, "more.yaml"))
	s.says("have acknowledged it", "cluster", "drain", "west", "--wait")

	answers := &tally{from: map[string]int{}}
	for range 200 {
		answers.ask(patient, s.eastURL+"retried", 0)
	}
	if from, lost := answers.take(); from["east"] != 200 {
		t.Errorf("the answers are %v, and %d requests are lost; want all from the east", from, len(lost))
	}

	req, _ := http.NewRequest(http.MethodGet, s.eastURL+"session", nil) // The URL is valid.
	req.Header.Set("x-session", base64.StdEncoding.EncodeToString(fmt.Append(nil, "127.0.0.1:", s.west.port)))
	resp, err := patient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if got := resp.Header.Get(serverHeader); got != "west" {
		t.Errorf("a session of the west goes to %q", got)
	}

	_ = s.east.Close() // Their EndpointSlices still say that both pods are ready.
	failing.Close()
	s.eastGets(s.eastURL+"retried", 0, 0)
	s.eastGets(s.eastURL+"hashed", 0, 0)
}
