package xds

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// earlierBootstrap returns a bootstrap without what directories need.
func earlierBootstrap(t *testing.T, current []byte) []byte {
	text := strings.NewReplacer(DirectoryHeader, "unused", resource.DirectoryKey, "unused").Replace(string(current))
	var b object
	if err := json.Unmarshal([]byte(text), &b); err != nil {
		t.Fatal(err)
	}
	delete(b, "bootstrap_extensions")
	static := b["static_resources"].(object)
	delete(static, "listeners")
	static["clusters"] = static["clusters"].([]any)[:1] // that of xDS
	out, err := json.Marshal(b)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// directoryOf returns the directory of the listener "l", which has no routes.
func directoryOf() []resource.Resource {
	name := resource.DirectoryName("l")
	l := unpackListener(listenerOf(name, "1", name, 0))
	l.Address, l.ListenerSpecifier = nil, &listenerv3.Listener_InternalListener{
		InternalListener: &listenerv3.Listener_InternalListenerConfig{}}
	at := &corev3.Address{Address: &corev3.Address_EnvoyInternalAddress{EnvoyInternalAddress: &corev3.EnvoyInternalAddress{
		AddressNameSpecifier: &corev3.EnvoyInternalAddress_ServerListenerName{ServerListenerName: name}}}}
	c := &clusterv3.Cluster{Name: name, LoadAssignment: &endpointv3.ClusterLoadAssignment{ClusterName: name,
		Endpoints: []*endpointv3.LocalityLbEndpoints{{LbEndpoints: []*endpointv3.LbEndpoint{{
			HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: at}}}}}}}}
	return []resource.Resource{resourceOf(resource.Listener, name, "1", l), resourceOf(resource.Cluster, name, "1", c),
		routeOf(name, "1")}
}

// connectTenant opens a connection to a chain of tenantsListener. The function that it returns sends a request on it,
// and fails the test unless the answer is 200 and the connection stays open.
func connectTenant(t *testing.T, port uint32, tenant byte) func() {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, tenant)}}
	conn, err := dialer.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	reader := bufio.NewReader(conn)
	return func() {
		t.Helper()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: x\r\n\r\n")
		resp, err := http.ReadResponse(reader, nil)
		if err != nil {
			t.Fatalf("tenant %d: %v", tenant, err)
		}
		_, _ = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK || resp.Close {
			t.Fatalf("tenant %d: status %d, closing: %t", tenant, resp.StatusCode, resp.Close)
		}
	}
}

// stat returns the value of one of Envoy's counters or gauges.
func (e *envoy) stat(name string) string {
	e.t.Helper()
	resp, err := e.admin.Get("http://envoy/stats?filter=^" + name + "$")
	if err != nil {
		e.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return strings.TrimSpace(strings.TrimPrefix(string(text), name+":"))
}

// awaitListeners waits until Envoy has ACKed an index, and its workers have the listeners.
func (e *envoy) awaitListeners(w *world, index uint64, created int) {
	e.t.Helper()
	w.await("pod-1", fmt.Sprint("index ", index), func(r Report) bool { return r.Acked == index })
	const name = "listener_manager.listener_create_success"
	for end := time.Now().Add(time.Minute); e.stat(name) != fmt.Sprint(created); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			e.t.Fatalf("%s is %s, want %d", name, e.stat(name), created)
		}
	}
}

// TestRealEnvoyKeepsChainsWhenTheyMoveToExtensions: an Envoy with an earlier bootstrap has the listener of an earlier
// release, and then its replica is upgraded.
func TestRealEnvoyKeepsChainsWhenTheyMoveToExtensions(t *testing.T) {
	a := newAuthority(t)
	w := newWorld(t, Config{Gate: true, GateTimeout: time.Minute}, a.serverTLS())
	port := uint32(freeport.Take(t))
	w.apply(1, tenantsListener(port, true, 1), routeOf("t1", "1", "a"), clusterOf("a", "1"),
		endpointsOf("a", "1", backend(t, "one")))
	e := startEditedEnvoy(t, w, a, Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: "pod-1"},
		earlierBootstrap, "--drain-strategy", "immediate")
	e.awaitListeners(w, 1, 1)
	request := connectTenant(t, port, 1)
	request()
	w.apply(2, append(directoryOf(), tenantsListener(port, false, 1, 2), extensionOf("t1"), extensionOf("t2"),
		routeOf("t2", "1", "a"))...)
	e.awaitListeners(w, 2, 2)
	connectTenant(t, port, 2)()
	request()
	if r := w.srv.Proxies()[0]; len(r.Rejected) > 0 {
		t.Errorf("rejected %+v", r.Rejected)
	}
}

// TestRealEnvoyWithExtensions: a tenant is served once its index is ACKed, and a rejected Extension is reported.
func TestRealEnvoyWithExtensions(t *testing.T) {
	a := newAuthority(t)
	w := newWorld(t, Config{Gate: true, GateTimeout: time.Minute}, a.serverTLS())
	port := uint32(freeport.Take(t))
	w.apply(1, append(directoryOf(), tenantsListener(port, false, 1), extensionOf("t1"), routeOf("t1", "1", "a"),
		clusterOf("a", "1"), endpointsOf("a", "1", backend(t, "one")))...)
	e := startEnvoy(t, w, a, Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: "pod-1"},
		"--drain-strategy", "immediate")
	e.awaitListeners(w, 1, 2+resource.BootstrapListeners)
	request := connectTenant(t, port, 1)
	request()
	w.apply(2, tenantsListener(port, false, 1, 2), extensionOf("t2"), routeOf("t2", "1", "a"))
	e.awaitListeners(w, 2, 3+resource.BootstrapListeners)
	connectTenant(t, port, 2)()
	if stats := e.stat("extension_config_discovery.*"); stats != "" {
		t.Errorf("there are statistics for each tenant:\n%s", stats)
	}

	bad := extensionOf("t3")
	bad.Bytes = [][]byte{[]byte(strings.Replace(string(bad.Bytes[0]), "router.v3.Router", "router.v3.Nobody", 1))}
	w.apply(3, tenantsListener(port, false, 1, 2, 3), bad)
	r := w.await("pod-1", "the rejection", func(r Report) bool { return len(r.Rejected) == 1 })
	if got := r.Rejected[0]; got.Name != "t3" || !strings.Contains(got.Message, "Nobody") {
		t.Errorf("rejected %+v", got)
	}
	e.awaitListeners(w, 3, 4+resource.BootstrapListeners)
	w.apply(4, tenantsListener(port, false, 1, 2, 4), gone(resource.Extension, "t3"), extensionOf("t4"),
		routeOf("t4", "1", "a"))
	e.awaitListeners(w, 4, 5+resource.BootstrapListeners)
	connectTenant(t, port, 4)()
	request()
}
