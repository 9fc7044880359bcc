// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/xds"
)

// manyHostnames returns routes for a thousand hostnames, the number at which a listener gets scoped routes.
func manyHostnames() string {
	var out strings.Builder
	for i := range 63 {
		name, hosts := fmt.Sprint("many", i), ""
		for j := range 16 {
			hosts += fmt.Sprintf("h%d.%s.example, ", j, name)
		}
		out.WriteString(strings.Replace(route(name), "hostnames: ["+name+".example", "hostnames: ["+hosts, 1))
	}
	return out.String()
}

// keepAsking sends requests for a.example over kept connections of HTTP/1.1 and HTTP/2. They are POSTs, so that the
// client repeats none that Envoy may have received. The returned function waits for further answers, and then stops.
func (r *rig) keepAsking() (finish func()) {
	var clients sync.WaitGroup
	var done atomic.Bool
	var answered [2]atomic.Int64
	stop := func() { done.Store(true); clients.Wait() }
	r.t.Cleanup(stop)
	for i := range answered {
		client := &http.Transport{Protocols: new(http.Protocols), ResponseHeaderTimeout: patience}
		client.Protocols.SetHTTP1(i == 0)
		client.Protocols.SetUnencryptedHTTP2(i == 1)
		clients.Go(func() {
			defer client.CloseIdleConnections()
			for ; !done.Load(); answered[i].Add(1) {
				if got := sendThrough(client, r.request("POST a.example/", "x")); !matches(got, "200|1 bytes") {
					r.t.Errorf("a request over %s is lost: %s", client.Protocols, got)
					done.Store(true)
				}
			}
		})
	}
	awaitAnswers := func() {
		for i := range answered {
			before := answered[i].Load()
			r.until("requests are answered", func() bool { return done.Load() || answered[i].Load() > before+20 })
		}
	}
	awaitAnswers()
	return func() { awaitAnswers(); stop() }
}

// openEchoSocket opens a WebSocket to a.example, and returns a function that exchanges a message over it.
func (r *rig) openEchoSocket() (exchange func() error) {
	socket, resp, err := websocket.DefaultDialer.Dial(fmt.Sprintf("ws://127.0.0.1:%d/", r.port),
		http.Header{"Host": {"a.example"}})
	r.must(err)
	r.t.Cleanup(func() { resp.Body.Close(); socket.Close() })
	return func() error {
		err := socket.WriteMessage(websocket.BinaryMessage, []byte("x"))
		if err == nil {
			_, _, err = socket.ReadMessage()
		}
		return err
	}
}

var unscopedRoutesName = regexp.MustCompile(`"name": "c1/shop/edge/[^"#]*"`)

func (r *rig) hasUnscopedRoutes() bool {
	dump := r.adminPage("/config_dump?resource=dynamic_route_configs&mask=route_config.name")
	if !strings.Contains(dump, r.fleet()) {
		r.t.Fatalf("Envoy has no routes: %s", dump)
	}
	return unscopedRoutesName.MatchString(dump)
}

// awaitListenerUpdates waits until Envoy has put n new versions of its listener into service.
func (r *rig) awaitListenerUpdates(n int) {
	r.until(fmt.Sprintf("the listener is updated %d times", n), func() bool {
		return r.statSum("listener_in_place_updated") == n && r.statSum("total_listeners_warming") == 0
	})
}

// changeReplica makes Envoy reconnect to a new xDS server, and waits until it has a new route from there. A server that
// keeps grown listeners for an hour stands for one of v0.6.0, which keeps them for good.
func (r *rig) changeReplica(keepGrown time.Duration) {
	file, err := r.listener.(*net.TCPListener).File() // The copy keeps the port open.
	r.must(err)
	defer file.Close()
	r.stopXDS()
	lis, err := net.FileListener(file)
	r.must(err)
	r.serveXDS(lis, xds.Config{KeepGrown: keepGrown},
		xds.Update{Fleet: r.fleet(), Index: r.index, Full: true, Resources: r.state.Resources(r.fleet())})
	name := fmt.Sprint("new", r.index)
	r.apply(route(name))
	r.becomes("200", "GET "+name+".example/")
}

// TestGrowingLosesNoRequest: clients with kept connections are asked to reconnect, and a WebSocket goes on during the
// drain time. Envoy drains once, whichever replicas it visits.
func TestGrowingLosesNoRequest(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"), options{drainSeconds: 600})
	exchange, finish := r.openEchoSocket(), r.keepAsking()
	r.apply(manyHostnames())
	r.awaitListenerUpdates(1)
	r.changeReplica(time.Millisecond)
	r.awaitListenerUpdates(2)
	r.until("both clients are asked to reconnect", func() bool { return r.statSum("downstream_cx_drain_close") >= 2 })
	for _, keepGrown := range []time.Duration{time.Hour, time.Millisecond} {
		r.must(exchange())
		r.changeReplica(keepGrown)
	}
	finish()
	r.must(exchange())
	r.awaitListenerUpdates(2)
}

// TestGrownEnvoyDropsItsUnscopedRoutes checks that Envoy drops them once the drain time is over, and closes a WebSocket
// that has lasted until then.
func TestGrownEnvoyDropsItsUnscopedRoutes(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"), options{drainSeconds: 1})
	old := r.openEchoSocket()
	r.apply(manyHostnames())
	r.awaitListenerUpdates(1)
	r.must(old())
	if !r.hasUnscopedRoutes() {
		t.Fatal("the grown listener has no unscoped routes")
	}
	r.changeReplica(time.Millisecond)
	r.until("Envoy has no unscoped routes", func() bool { return !r.hasUnscopedRoutes() })
	r.until("the old WebSocket is closed", func() bool { return old() != nil })
	exchange, finish := r.openEchoSocket(), r.keepAsking()
	r.apply(route("b"))
	r.becomes("200", "GET b.example/")
	finish()
	r.must(exchange())
}
