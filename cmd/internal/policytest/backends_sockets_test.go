package policytest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/translate/record"
)

// TestRouteSaysThatEndedWebSocketsCountAsErrors. It fails once Envoy no longer counts them, so that the notice can go.
func TestRouteSaysThatEndedWebSocketsCountAsErrors(t *testing.T) {
	t.Parallel()
	r := start(t, route("plain")+route("upgrades")+routeToService("sockets", "chat")+
		tuning("edge", "Gateway/edge", "outlierDetection: {consecutiveErrors: 2}")+
		tuning("upgrades", "HTTPRoute/upgrades", "upgrades: [DERP]"))
	r.apply(strings.Replace(r.service("chat", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if socket, err := (&websocket.Upgrader{}).Upgrade(w, req, nil); err == nil {
			socket.ReadMessage()
			socket.Close()
		}
	})), "{port: 80}", "{port: 80, appProtocol: kubernetes.io/ws}", 1))
	r.becomes("400", "GET sockets.example/")
	var sockets []*websocket.Conn
	for range 3 {
		socket, _, err := websocket.DefaultDialer.Dial(fmt.Sprint("ws://127.0.0.1:", r.port),
			http.Header{"Host": {"sockets.example"}})
		r.must(err)
		defer socket.Close()
		sockets = append(sockets, socket)
	}
	for _, socket := range sockets {
		r.must(socket.WriteMessage(websocket.TextMessage, []byte("bye")))
	}
	r.until("the endpoint is ejected",
		func() bool { return strings.Contains(r.adminPage("/clusters"), "failed_outlier") })

	says := func(name string, want bool) {
		t.Helper()
		got := r.routeCondition("HTTPRoute", name, record.ConditionSettingsLimited)
		if strings.Contains(got, "outlierDetection of TrafficPolicy edge") != want {
			t.Errorf("route %s says %q", name, got)
		}
	}
	says("sockets", true)
	says("upgrades", true)
	says("plain", true) // A WebSocket needs no declaration.
	r.apply("---\n{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80, appProtocol: http}]}}")
	says("plain", false)
	says("upgrades", true)
	r.apply(tuning("chat", "Service/chat", "outlierDetection: {consecutiveErrors: 0}"))
	says("sockets", false)
}
