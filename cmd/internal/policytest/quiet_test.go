package policytest

import (
	"strings"
	"testing"
)

// TestIdleSlotsLogNoErrors: Envoy would log a line for each request and each setting that does not apply to it.
func TestIdleSlotsLogNoErrors(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+route("b")+policy("TrafficPolicy", "a", "Gateway/edge", forWebsites)+
		policy("TrafficPolicy", "b", "HTTPRoute/b", "maxRequestBody: 0, compression: [], errorPages: []"))
	r.becomes("200", "GET b.example/")
	r.answers("200", "POST a.example/", "content-type: application/grpc")
	r.answers("400", "GET a.example/", "connection: upgrade", "upgrade: websocket") // The backend misses its key.

	// The log arrives in order, so a later line proves that no error is still on its way.
	r.apply(edgeWith("{name: last, port: $PORT, protocol: UDP}", "") + fleetWith(""))
	r.until("the log has the last change", func() bool { return strings.Contains(r.log(), "/udp'") })
	r.checkQuietSlots()
}

// checkQuietSlots runs at the end of the other tests too.
func (r *rig) checkQuietSlots() {
	for line := range strings.Lines(r.log()) {
		if strings.Contains(line, "[error][filter]") && strings.Contains(line, "composite") {
			r.t.Errorf("Envoy has logged %s", line)
			return
		}
	}
}
