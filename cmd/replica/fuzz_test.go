package replica

import (
	"bytes"
	"log/slog"
	"net/http/httptest"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
)

// FuzzAdmin sends arbitrary bytes to all admin endpoints that change something, before this replica is in the group.
func FuzzAdmin(f *testing.F) {
	for _, body := range []string{`{"name": "dev/ns/gw", "proxies": ["p"]}`, `{"cluster": "dev", "ids": ["x"]}`,
		`{"shard": 1, "replica": "a", "drained": true}`,
		`{"name": {}}`, `[[[[`, `null`} {
		f.Add([]byte(body))
	}
	c := replicatest.NewCommitted(f)
	r := newReplica(Config{}, slog.Default())
	r.db, r.pipe, r.registry = c.DB, servingtest.Pipeline(f, c, nil), servingtest.Registry(f)
	r.keys = &keys.Keyring{}
	r.makeOperator()
	port, table := admin.NewServer(nil, slog.Default()), r.adminTable()
	port.Open(table, nil)
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, e := range table {
			if !e.Handler.Changes() || e.Path() == "/v1/log-level" { // that needs no group
				continue
			}
			req := httptest.NewRequestWithContext(t.Context(), e.Method(), "http://localhost"+e.Path(),
				bytes.NewReader(body))
			req.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			if port.ServeHTTP(w, req); w.Code < 400 {
				t.Errorf("%s answers %d", e.Route, w.Code)
			}
		}
	})
}
