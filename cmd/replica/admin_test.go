package replica

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
)

// TestSetFleetIsOnlyForDirectories: SetExpectedProxies does not know its caller, and in a cluster every pod can reach
// the admin
// port.
func TestSetFleetIsOnlyForDirectories(t *testing.T) {
	r := newReplica(Config{}, slog.Default())
	r.registry, r.keys = servingtest.Registry(t), &keys.Keyring{}
	r.makeOperator()
	port := admin.NewServer(nil, slog.Default())
	port.Open(r.adminTable(), nil)
	for _, c := range []struct {
		name, kind, body string
		want             int
	}{
		{"a pod takes the proxies and the addresses of a provisioned Gateway", "application/json",
			`{"name": "prod/ns/gw", "proxies": ["nobody"]}`, http.StatusForbidden},
		{"a fleet of no cluster fills the store", "application/json", `{"name": "other/ns/gw"}`, http.StatusForbidden},
		{"a name that is none fills the store", "application/json", `{"name": "x"}`, http.StatusForbidden},
		{"a page in a browser writes", "text/plain", `{"name": "dev/ns/gw"}`, http.StatusUnsupportedMediaType},
		{"something without a name is taken", "application/json", `{"proxies": ["p"]}`, http.StatusBadRequest},
		{"a name for which the store has no key stops every replica", "application/json",
			`{"name": "dev/ns/` + strings.Repeat("g", 40<<10) + `", "proxies": ["p"]}`, http.StatusBadRequest},
		{"a body without end fills the memory", "application/json", `{"name": "` + strings.Repeat("x", 2<<20) + `"}`,
			http.StatusBadRequest},
		// rejected only because this replica has not joined the group
		{"dev is refused", "application/json; charset=utf-8", `{"name": "dev/ns/gw", "proxies": ["p"]}`,
			http.StatusServiceUnavailable},
	} {
		req := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost/v1/fleets",
			strings.NewReader(c.body))
		req.Header.Set("Content-Type", c.kind)
		w := httptest.NewRecorder()
		port.ServeHTTP(w, req)
		if w.Code != c.want {
			t.Errorf("%s: answered %d %s, want %d", c.name, w.Code, w.Body, c.want)
		}
	}
}
