package session

import (
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/shard"
)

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
	p := servingtest.Pipeline(f, c, nil)
	f.Fuzz(func(t *testing.T, body []byte) {
		s := &Session{Parts: Parts{Heard: func() {}}, Leader: &shard.Leader{Store: c.DB, Now: time.Now}}
		s.Leader.Begin()
		for _, answer := range []group.Handler{heartbeatCall.Handler(s.handleHeartbeat), p.HandleEndpoints} {
			_, _ = answer(t.Context(), "b-1", body)
		}
		Reports(s.Leader.Last(), time.Now())
	})
}
