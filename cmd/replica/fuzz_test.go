package replica

import (
	"bytes"
	"log/slog"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/shard"
)

// FuzzAdmin sends arbitrary bytes to all admin endpoints that change something, before this replica is in the group.
func FuzzAdmin(f *testing.F) {
	for _, body := range []string{`{"name": "dev/ns/gw", "proxies": ["p"]}`, `{"cluster": "dev", "ids": ["x"]}`,
		`{"shard": 1, "replica": "a", "drained": true}`,
		`{"name": {}}`, `[[[[`, `null`} {
		f.Add([]byte(body))
	}
	c := replicatest.NewCommitted(f)
	r := &replica{db: c.DB, pipe: newPipeline(f, c, nil),
		registry: newRegistry(f),
		ready:    make(chan struct{}), metrics: metrics.New()}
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

// FuzzCalls passes arbitrary bytes to the handlers of calls between replicas. A message from a replica of another
// version, or with damaged memory, must affect nothing but itself.
func FuzzCalls(f *testing.F) {
	for _, body := range []string{
		`[{"key": {"Cluster": "dev", "Namespace": "default", "Kind": "endpoints", "Name": "web/80/auto"}, "epoch": 1,` +
			` "seq": 1, "payload": "/w=="}]`,
		`{"Session": "a@1", "Drained": {"1": 2}, "Running": {"1": 1}, "Report": {"Clusters": [{"Name": "dev"}], ` +
			`"Held": [{}], "Problems": [{}]}}`,
		`null`,
	} {
		f.Add([]byte(body))
	}
	c := replicatest.NewCommitted(f)
	c.Put(replicatest.GatewayWith("8080") + replicatest.OneBackend)
	p := newPipeline(f, c, nil)
	f.Fuzz(func(t *testing.T, body []byte) {
		r := &replica{pipe: p, leader: &shard.Leader{Store: c.DB, Now: time.Now}}
		r.leader.Begin()
		for _, answer := range []group.Handler{r.handleHeartbeat, p.HandleEndpoints} {
			_, _ = answer(t.Context(), "b-1", body)
		}
		reports(r.leader.Last(), time.Now())
	})
}
