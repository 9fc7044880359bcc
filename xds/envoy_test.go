package xds

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// envoy is a running Envoy with its admin socket.
type envoy struct {
	t     *testing.T
	admin *http.Client
}

func startEnvoy(t *testing.T, w *world, a *authority, id Identity, args ...string) *envoy {
	t.Helper()
	return startEditedEnvoy(t, w, a, id, func(_ *testing.T, b []byte) []byte { return b }, args...)
}

// startEditedEnvoy starts an Envoy with a bootstrap that edit has changed.
func startEditedEnvoy(t *testing.T, w *world, a *authority, id Identity, edit func(*testing.T, []byte) []byte,
	args ...string) *envoy {
	t.Helper()
	dir, err := os.MkdirTemp("", "xds") // a unix socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	a.issue("proxy", nil, id.URI())
	sock := filepath.Join(dir, "admin")
	b, err := Bootstrap(BootstrapConfig{ProxyID: id.Proxy, FleetCluster: id.Fleet(), XDSAddresses: []string{w.addr},
		AdminPath: sock,
		CertFile:  filepath.Join(a.dir, "proxy.crt"), KeyFile: filepath.Join(a.dir, "proxy.key"), CAFile: a.caFile(),
		ServerName: "xds.fleetgate"})
	if err != nil {
		t.Fatal(err)
	}
	realenvoy.Start(t, string(edit(t, b)), "", args...)
	e := &envoy{t: t}
	e.admin = &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn,
		error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", sock)
	}}}
	return e
}

func backend(t *testing.T, body string) uint32 {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) }))
	t.Cleanup(s.Close)
	return uint32(s.Listener.Addr().(*net.TCPAddr).Port)
}

func get(t *testing.T, port uint32) (int, string) {
	t.Helper()
	c := http.Client{Timeout: time.Minute}
	resp, err := c.Get(fmt.Sprintf("http://127.0.0.1:%d/", port))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// TestRealEnvoy serves a real Envoy over mutual TLS: traffic, a change, a rejected listener beside good changes, and
// swaps of clusters under load.
func TestRealEnvoy(t *testing.T) {
	a := newAuthority(t)
	// with the default of 2 s, an Envoy that is starved of CPU may lose requests
	w := newWorld(t, Config{Gate: true, GateTimeout: time.Minute}, a.serverTLS())
	id := Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: "pod-1"}
	one, two, port := backend(t, "one"), backend(t, "two"), uint32(freeport.Take(t))
	w.apply(7, clusterOf("a", "1"), endpointsOf("a", "1", one), listenerOf("l", "1", "rc", port),
		routeOf("rc", "1", "a"))
	startEnvoy(t, w, a, id)

	w.await("pod-1", "the first configuration", func(r Report) bool { return r.Acked == 7 })
	if code, body := get(t, port); code != 200 || body != "one" {
		t.Fatalf("got %d %q", code, body)
	}
	w.apply(8, clusterOf("b", "1"), endpointsOf("b", "1", two), routeOf("rc", "2", "b"), gone(resource.Cluster, "a"),
		gone(resource.Endpoints, "a"))
	w.await("pod-1", "the swap of clusters", func(r Report) bool { return r.Acked == 8 })
	if code, body := get(t, port); code != 200 || body != "two" {
		t.Fatalf("after the swap: %d %q", code, body)
	}

	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	bad := uint32(taken.Addr().(*net.TCPAddr).Port)
	good := uint32(freeport.Take(t))
	w.apply(9, listenerOf("bad", "1", "rc", bad), listenerOf("good", "1", "rc", good))
	r := w.await("pod-1", "the rejection", func(r Report) bool { return len(r.Rejected) == 1 && r.Acked == 9 })
	if got := r.Rejected[0]; got.Name != "bad" || got.Version != "1" || !strings.Contains(got.Message, "bind") ||
		got.Parts["bad"] != "1" {
		t.Fatalf("rejected %+v", got)
	}
	if code, _ := get(t, good); code != 200 {
		t.Fatalf("the good listener beside the bad one answers %d", code)
	}
	w.apply(10, gone(resource.Listener, "bad"), endpointsOf("b", "2", one))
	w.await("pod-1", "the withdrawal", func(r Report) bool { return len(r.Rejected) == 0 && r.Acked == 10 })
	swapUnderLoad(t, w, port, one, two)
}

// swapUnderLoad replaces the cluster repeatedly while requests run. None of them may fail.
func swapUnderLoad(t *testing.T, w *world, port, one, two uint32) {
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- load(port, stop) }()
	last := "b"
	for i := range 50 {
		next := fmt.Sprintf("c%d", i)
		index := uint64(11 + i)
		w.apply(index, clusterOf(next, "1"), endpointsOf(next, "1", []uint32{one, two}[i%2]), routeOf("rc", next, next),
			gone(resource.Cluster, last), gone(resource.Endpoints, last))
		w.await("pod-1", next, func(r Report) bool { return r.Acked >= index })
		last = next
	}
	close(stop)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func load(port uint32, stop <-chan struct{}) error {
	for n := 0; ; n++ {
		select {
		case <-stop:
			return nil
		default:
		}
		resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/", port))
		if err != nil {
			return err
		}
		io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if resp.StatusCode != 200 {
			return fmt.Errorf("request %d answered %d", n, resp.StatusCode)
		}
	}
}

// TestRealEnvoyWithoutClusters starts an Envoy with a listener and no clusters: without an answer to CDS, it would
// never listen.
func TestRealEnvoyWithoutClusters(t *testing.T) {
	a := newAuthority(t)
	w := newWorld(t, Config{Gate: true}, a.serverTLS())
	port := uint32(freeport.Take(t))
	w.apply(3, listenerOf("l", "1", "rc", port), routeOf("rc", "1"))
	startEnvoy(t, w, a, Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: "pod-1"})
	w.await("pod-1", "the first configuration", func(r Report) bool { return r.Acked == 3 })
	if code, _ := get(t, port); code != 404 {
		t.Fatalf("got %d", code)
	}
}

// matching returns a RouteConfiguration whose routes match paths by regex, one for each part. A refused part gets its
// previous regex.
func matching(_ string, t resource.Type, name string, refuse map[string]string) (resource.Resource, bool) {
	host := &routev3.VirtualHost{Name: "all", Domains: []string{"*"}}
	parts := map[string]string{}
	for i := range 20 {
		p := fmt.Sprintf("r%02d", i)
		parts[p] = "new"
		size := 2
		if i == 3 || i == 14 {
			size = 400
		}
		if refuse[p] != "" {
			parts[p], size = "old", 1
		}
		host.Routes = append(host.Routes,
			&routev3.Route{Match: &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_SafeRegex{
				SafeRegex: &matcherv3.RegexMatcher{Regex: fmt.Sprintf("/%s/a{%d}", p, size)}}},
				Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: 200}}})
	}
	r := resourceOf(t, name, fmt.Sprint(parts), &routev3.RouteConfiguration{Name: name,
		VirtualHosts: []*routev3.VirtualHost{host}})
	r.Parts = []map[string]string{parts}
	return r, true
}

// TestRealEnvoyRejectsTwoRoutesOfTwenty: with a lowered limit for regex programs, Envoy rejects two of twenty changed
// routes. The other eighteen are served, and only the two are reported.
func TestRealEnvoyRejectsTwoRoutesOfTwenty(t *testing.T) {
	a := newAuthority(t)
	w := newWorld(t, Config{Gate: true, GateTimeout: time.Minute, Trial: matching}, a.serverTLS())
	port := uint32(freeport.Take(t))
	old := map[string]string{}
	for i := range 20 {
		old[fmt.Sprintf("r%02d", i)] = "new"
	}
	before, _ := matching("", resource.Route, "rc", old)
	after, _ := matching("", resource.Route, "rc", nil)
	w.apply(1, listenerOf("l", "1", "rc", port), before)
	startEnvoy(t, w, a, Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: "pod-1"},
		"--config-yaml",
		"layered_runtime: {layers: [{name: limits, static_layer: {re2.max_program_size.error_level: 100}}]}")
	w.await("pod-1", "the first configuration", func(r Report) bool { return r.Acked == 1 })
	w.apply(2, after)
	r := w.await("pod-1", "the rejection", func(r Report) bool { return len(r.Rejected) == 1 && r.Acked == 2 })
	if got := r.Rejected[0]; !maps.Equal(got.Parts, map[string]string{"r03": "new", "r14": "new"}) ||
		!strings.Contains(got.Message, "max program size") {
		t.Errorf("rejected %+v", got)
	}
	for path, want := range map[string]int{"r02/aa": 200, "r03/a": 200, "r14/a": 200, "r19/aa": 200, "r19/a": 404} {
		if code := getPath(t, port, path); code != want {
			t.Errorf("%s answers %d, want %d", path, code, want)
		}
	}
	t.Logf("found after %d rejected responses", w.srv.Stats().Nacks)
}

func getPath(t *testing.T, port uint32, path string) int {
	t.Helper()
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/%s", port, path))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	return resp.StatusCode
}
