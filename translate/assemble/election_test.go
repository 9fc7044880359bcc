package assemble

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestPortElectsItsProtocol: each letter is a tenant, the oldest first, with HTTP (h) or TLS (t). Capitals are served.
func TestPortElectsItsProtocol(t *testing.T) {
	for _, c := range []struct {
		port  int32
		level int
		want  string
	}{{443, format.SharedPorts, "hT"}, {8443, format.SharedPorts, "HHt"}, {80, format.SharedPorts, "tH"},
		{7000, format.SharedPorts, "hTT"}, {7000, format.SharedPorts, "tHH"}, {7000, format.SharedPorts, "Ht"},
		{7000, format.SharedPorts, "HHtt"}, {443, 0, "Httt"}} {
		w, k := newWorld(t), gatewayKey("infra", "gw")
		s, gateway := w.state(), gatewayRecord(k, "one")
		gateway.Level, gateway.AllowedListeners = c.level, &record.Allowed{From: "All"}
		s.Apply([]Change{w.put(classKey("one"), class("one", ours)), w.put(k, gateway)})
		for i, letter := range strings.ToLower(c.want) {
			l := httpListener("l", fmt.Sprint("tenant", i, ".example"), c.port)
			if letter == 't' {
				l.Protocol, l.Passthrough = protocolTLS, true
			}
			s.Apply([]Change{w.put(setKey(fmt.Sprint("n", i), "set"), record.ListenerSet{Parent: parentOf(k),
				Created: epoch.Add(time.Duration(i) * time.Second), Listeners: []record.Listener{l}})})
		}
		got := []byte(strings.ToLower(c.want))
		for i := range got {
			if status, _ := s.ListenerSetStatus(setKey(fmt.Sprint("n", i), "set")); status.Valid {
				got[i] -= 'a' - 'A'
			}
		}
		if string(got) != c.want {
			t.Errorf("port %d at level %d serves %s, want %s", c.port, c.level, got, c.want)
		}
	}
}
