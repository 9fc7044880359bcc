// SPDX-License-Identifier: Apache-2.0

package serving

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Without the group, a proxy comes from an older copy, and has a listener that the newer one has lost.
func TestTheNewestCopyUpdatesAProxyWithoutTheGroup(t *testing.T) {
	c, log := replicatest.NewCommitted(t), slog.New(slog.DiscardHandler)
	c.Put(replicatest.GatewayWith("8080"))
	c.FinishSweep()
	older := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(edge.Copy{Group: c.DB.ClusterID(), Index: 1})
	}))
	defer older.Close()
	roots := x509.NewCertPool()
	roots.AddCert(older.Certificate())
	siblings := edge.Siblings{Address: older.Listener.Addr().String(),
		TLS: func() (*tls.Config, error) { return &tls.Config{RootCAs: roots}, nil }}
	p, err := New(Config{Store: c.DB, Logger: log, XDS: xds.Config{Identify: replicatest.Identify},
		Assembly: assemble.Config{ControllerNames: []string{replicatest.Controller}},
		Standing: &standing.Monitor{Log: log,
			Source: standing.Edge{Follower: &edge.Follower{Store: c.DB}, Siblings: siblings}}}, c.Records())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.unsubscribe)
	p.Load()
	next := replicatest.Begins(t, p.server, resource.Listener,
		&discovery.DeltaDiscoveryRequest{InitialResourceVersions: map[string]string{"deleted": "old"}})
	for !slices.Contains(next().RemovedResources, "deleted") {
		t.Log("the proxy keeps its listener")
	}
	if p.confirmState.waitCaughtUp(t.Context(), "") == nil {
		t.Error("the endpoints in the copy count as confirmed")
	}
}
