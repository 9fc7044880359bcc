package promises

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// exported returns a Service that its cluster exports, without endpoints.
func exported(name string) string {
	return serviceOf(name, "") + fmt.Sprintf(`---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {name: %s, namespace: default}
`, name)
}

// importRoute is a route to a Service of all clusters.
const importRoute = `apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop, namespace: default}
spec:
  parentRefs: [{name: gw}]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: shop, port: 8080}]}]
`

// fragile is a web server that can die, like a pod whose node fails, and return at the same address.
type fragile struct {
	t    *testing.T
	name string
	port int
	*http.Server
}

func (f *fragile) begin() {
	f.t.Helper()
	l, err := net.Listen("tcp4", fmt.Sprintf("127.0.0.1:%d", f.port))
	if err != nil {
		f.t.Fatal(err)
	}
	f.port = l.Addr().(*net.TCPAddr).Port
	f.Server = &http.Server{Handler: answerer(f.name), ReadHeaderTimeout: 10 * time.Second}
	go func(s *http.Server) { _ = s.Serve(l) }(f.Server)
}

// tally counts the responses of each server, and the requests without a response.
type tally struct {
	mu   sync.Mutex
	from map[string]int
	lost []string
	last time.Time // when the last request was lost
}

func (a *tally) take() (from map[string]int, lost []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	from, lost = a.from, a.lost
	a.from, a.lost = map[string]int{}, nil
	return from, lost
}

// order is the body of a POST. It is larger than what Envoy buffers for a connection.
var order = strings.Repeat("an order ", 10_000)

// ask sends a request, alternately a GET and a POST, and counts the answer.
func (a *tally) ask(c *http.Client, url string, n int) {
	method, body := http.MethodGet, io.Reader(http.NoBody)
	if n%2 == 1 {
		method, body = http.MethodPost, strings.NewReader(order)
	}
	req, err := http.NewRequest(method, url, body)
	if err != nil {
		panic(err) // a constant of this test is wrong
	}
	what, server := "", ""
	resp, err := c.Do(req)
	if err != nil {
		what = err.Error()
	} else {
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
		if server = resp.Header.Get(serverHeader); resp.StatusCode != http.StatusOK {
			what = resp.Status
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if what != "" {
		a.lost, a.last = append(a.lost, method+": "+what), time.Now()
		return
	}
	a.from[server]++
}

// askers is the number of clients that send one request after the other.
const askers = 4

// keepAsking sends requests until the test ends.
func (a *tally) keepAsking(t *testing.T, url string) {
	stop := make(chan struct{})
	var asking sync.WaitGroup
	for range askers {
		asking.Go(func() {
			c := &http.Client{Transport: &http.Transport{}, Timeout: sayWithin}
			defer c.CloseIdleConnections()
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				case <-tick.C:
					a.ask(c, url, n)
				}
			}
		})
	}
	t.Cleanup(func() { close(stop); asking.Wait() })
}

// settles waits until the given servers, and no others, have answered enough consecutive requests: a few answers could
// come from one server by chance. It returns how long other servers still answered, and the requests lost meanwhile.
func (r *rig) settles(a *tally, servers ...string) (took time.Duration, lost []string) {
	r.t.Helper()
	const enough = 60
	begin, answered, seen := time.Now(), 0, map[string]int{}
	r.until("only "+strings.Join(servers, " and ")+" answers", soon, func() bool {
		time.Sleep(100 * time.Millisecond)
		from, now := a.take()
		lost = append(lost, now...)
		maps.Copy(seen, from)
		for _, n := range from {
			answered += n
		}
		if others := slices.DeleteFunc(slices.Collect(maps.Keys(from)),
			func(s string) bool { return slices.Contains(servers, s) }); len(others)+len(now) > 0 {
			took, answered, seen = time.Since(begin), 0, map[string]int{}
		}
		return answered >= enough && len(seen) == len(servers)
	})
	return took, lost
}

// TestServiceOfTwoClusters: requests to a Service that two clusters export stay in the Gateway's cluster. When all pods
// there die, the proxies send requests to the other cluster without waiting for new configuration, and only requests in
// flight are lost. When the pods are back, requests return to them.
func TestServiceOfTwoClusters(t *testing.T) {
	long(t)
	east, west := &fragile{t: t, name: "east"}, &fragile{t: t, name: "west"}
	east.begin()
	west.begin()
	defer func() { _, _ = east.Close(), west.Close() }()
	other := filepath.Join(t.TempDir(), "west")
	if err := os.Mkdir(other, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(other, "shop.yaml"), []byte(exported("shop")+endpoint("shop", west.port)),
		0o600); err != nil {
		t.Fatal(err)
	}
	streams := freeport.Take(t)
	_, streamRoute, _ := strings.Cut(strings.Replace(otherRoutes, "name: streams, port", "name: shop, port", 1), "---\n")
	r := start(t, map[string]string{"gateway.yaml": base + fmt.Sprintf(streamListener, streams),
		"route.yaml": importRoute, "streams.yaml": streamRoute, "service.yaml": exported("shop"),
		"endpoints.yaml": endpoint("shop", east.port)}, "--dir", other)
	answers := &tally{from: map[string]int{}}
	url := fmt.Sprintf("http://127.0.0.1:%d/", r.port)
	r.until("the cluster's own pods answer", soon, func() bool { answers.ask(client, url, 0); return answers.from["east"] > 0 })
	answers.take()

	answers.keepAsking(t, url)
	step := func(what, server string, mayLose int) {
		t.Helper()
		took, lost := r.settles(answers, server)
		row(t, what, "%v until only %s answers, %d lost", took, server, len(lost))
		if len(lost) > mayLose {
			t.Errorf("%s: %d requests are lost, want at most %d: %v", what, len(lost), mayLose, lost)
		}
		r.until("only "+server+" answers through the TCPRoute", soon, func() bool {
			connections := &tally{from: map[string]int{}}
			for range 10 {
				connections.ask(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: soon},
					fmt.Sprintf("http://127.0.0.1:%d/", streams), 0)
			}
			return connections.from[server] == 10
		})
	}
	step("pods everywhere", "east", 0)
	_ = east.Close()
	step("the cluster's own pods die", "west", askers)
	east.begin()
	step("they are back", "east", 0)
	r.save("endpoints.yaml", "")
	step("they are scaled to zero", "west", 0)
	r.save("endpoints.yaml", endpoint("shop", east.port))
	step("they are scaled up", "east", 0)
}
