// SPDX-License-Identifier: Apache-2.0

package standing

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/xds"
)

// edgeBeside returns an edge replica without a group, whose copy has the index 5, and which has one sibling.
func edgeBeside(t *testing.T, sibling edge.Copy) Edge {
	db, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	if err := db.ApplyCopy(store.Copy{Group: "g", Index: 5, Cluster: "east"}); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(sibling)
	}))
	t.Cleanup(server.Close)
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	return Edge{Follower: &edge.Follower{Store: db}, Siblings: edge.Siblings{Address: server.Listener.Addr().String(),
		TLS: func() (*tls.Config, error) { return &tls.Config{RootCAs: roots}, nil }}}
}

func TestEdgeReplicasCompareTheirCopies(t *testing.T) {
	for name, c := range map[string]struct {
		sibling          edge.Copy
		leaves, isNewest bool
	}{
		"a newer copy":                   {edge.Copy{Group: "g", Index: 6}, true, false},
		"a newer copy without endpoints": {edge.Copy{Group: "g", Index: 6, NoEndpoints: true}, false, false},
		"the same copy, or only its own": {edge.Copy{Group: "g", Index: 5}, false, false},
		"an older copy":                  {edge.Copy{Group: "g", Index: 4}, false, true},
		"the copy of a restored group":   {edge.Copy{Group: "g", Index: 4, Fed: true}, false, false},
		"a salvaged copy":                {edge.Copy{Group: "g"}, false, false},
		"the copy of another group":      {edge.Copy{Group: "other", Index: 6}, false, false},
	} {
		e := edgeBeside(t, c.sibling)
		if leaves, isNewest := e.hasNewerSibling(t.Context()), e.HasNewestCopy(t.Context()); leaves != c.leaves ||
			isNewest != c.isNewest {
			t.Errorf("beside %s, proxies leave: %t; this copy is the newest: %t", name, leaves, isNewest)
		}
	}
}

func TestConnectedProxiesLeaveAnOlderCopy(t *testing.T) {
	m := &Monitor{Source: edgeBeside(t, edge.Copy{Group: "g", Index: 6}), Log: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m.Run(ctx, func(r xds.Referral) {
		if r == toNewerReplica {
			cancel()
		}
	})
	if got := m.Health().Referral; got != toNewerReplica {
		t.Errorf("the proxies are told %+v", got)
	}
}

func TestAMemberWithoutAQuorumKeepsItsProxiesBesideANewerDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Monitor{Source: source{group.Outlook{Applied: 6}, 5, time.Now().Add(time.Hour)},
			Log: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m.Run(ctx, func(r xds.Referral) {
			if r.Reason != "" {
				t.Errorf("the proxies are told %+v", r)
			}
		})
		if m.Health().Problem == nil {
			t.Error("the replica counts as current")
		}
	})
}
