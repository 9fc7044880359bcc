package xds

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
)

// answering is a static listener that answers 200 by itself.
const answering = `{"name": "l", "address": {"socket_address": {"address": "127.0.0.1", "port_value": %d}}, "filter_chains": [{"filters": [{"name": "http", "typed_config": {
"@type": "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "p",
"route_config": {"virtual_hosts": [{"name": "v", "domains": ["*"], "routes": [{"match": {"prefix": "/"}, "direct_response": {"status": 200}}]}]},
"http_filters": [{"name": "router", "typed_config": {"@type": "type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}]}}]}]}`

// startAlone runs an Envoy with our bootstrap, but with one static listener in place of the dynamic resources.
func startAlone(t *testing.T, c BootstrapConfig) (address string) {
	t.Helper()
	c.XDSAddresses = []string{"127.0.0.1:1"}
	b, err := Bootstrap(c)
	if err != nil {
		t.Fatal(err)
	}
	var config object
	if err := json.Unmarshal(b, &config); err != nil {
		t.Fatal(err)
	}
	port := freeport.Take(t)
	delete(config, "dynamic_resources")
	config["static_resources"].(object)["listeners"] = []any{json.RawMessage(fmt.Sprintf(answering, port))}
	if b, err = json.Marshal(config); err != nil {
		t.Fatal(err)
	}
	realenvoy.Start(t, string(b), "")
	return fmt.Sprintf("127.0.0.1:%d", port)
}

// held sends one request on a connection that it leaves open. Code 0 means that there was no answer.
func held(t *testing.T, address string) (conn net.Conn, code int) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, 0
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute)) // ends a hung test
	_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return conn, 0
	}
	_ = resp.Body.Close()
	return conn, resp.StatusCode
}

// until opens new connections until one is answered with the wanted code.
func until(t *testing.T, address string, want int) (conn net.Conn) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		conn, code := held(t, address)
		if code == want {
			return conn
		}
		if conn != nil {
			_ = conn.Close()
		}
		if time.Now().After(deadline) {
			t.Fatalf("answered %d, never %d", code, want)
		}
	}
}

// TestRealEnvoyBoundsAllClients: connections above the limit are closed while the others stay open, and an Envoy that
// is short of memory refuses requests.
func TestRealEnvoyBoundsAllClients(t *testing.T) {
	address := startAlone(t, BootstrapConfig{Connections: 2})
	first := until(t, address, 200)
	until(t, address, 200)
	if _, code := held(t, address); code != 0 {
		t.Errorf("a connection above the limit was answered %d", code)
	}
	_ = first.Close()
	until(t, address, 200)

	address = startAlone(t, BootstrapConfig{Memory: 1 << 20})
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		conn, code := held(t, address)
		if conn != nil && code != 200 {
			break // 503, or closed
		}
		if conn != nil {
			_ = conn.Close()
		}
		if time.Now().After(deadline) {
			t.Fatal("served on without memory")
		}
	}
	until(t, startAlone(t, BootstrapConfig{Memory: 1 << 30}), 200)
}
