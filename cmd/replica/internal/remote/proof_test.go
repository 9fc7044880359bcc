// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// edgeWithCA returns an edge replica of the cluster east that has a new CA, and the certificate of that CA.
func edgeWithCA(t *testing.T) (*Edge, []byte) {
	dir := t.TempDir()
	e := &Edge{Pod: "edge-0", Cluster: "east", ProxyCA: must(pki.NewAuthority(dir, "proxies")).CertFile(),
		ProxyCAKey: filepath.Join(dir, "proxies-ca.key")}
	return e, must(os.ReadFile(e.ProxyCA))
}

// startOutage starts a group that has recorded a CA for the edge replicas of east. Each review of a token fails with
// the error that verdict holds.
func startOutage(t *testing.T, authority []byte, verdict *atomic.Pointer[error]) *feeders {
	g, recorded := startFeeders(t), eastEdge
	recorded.Authority = authority
	g.commit(store.Command{Cluster: &store.ClusterCommand{Cluster: store.Cluster{Name: "east", Edge: &recorded}}})
	g.commit(store.Command{Table: &store.TableCommand{
		Shards: []store.Shard{{ID: 1, Cluster: "east", Owner: "owner", Epoch: 1}}}})
	for _, f := range g.feeders {
		pods := &enroll.Server{Now: time.Now, Log: slog.New(slog.DiscardHandler),
			Review: func(context.Context, string, string) (enroll.Pod, error) { return enroll.Pod{}, *verdict.Load() }}
		f.feed.Identify = f.Route(http.NewServeMux(), pods).Identify
		g.await("each replica knows the CA", func(context.Context) bool {
			entry, _ := f.Store.Cluster("east")
			return reflect.DeepEqual(entry.Edge, &recorded)
		})
	}
	return g
}

func TestEdgeReplicasAreFedWhileTheirAPIServerIsDown(t *testing.T) {
	t.Parallel()
	ours, authority := edgeWithCA(t)
	stranger, _ := edgeWithCA(t)
	var verdict atomic.Pointer[error]
	down := errors.New("connection refused")
	g := startOutage(t, authority, &verdict)

	var seen atomic.Pointer[string] // a valid proof of another connection
	verdict.Store(&down)
	var offers atomic.Int32
	for _, f := range g.feeders {
		f.feed.Offer = func(context.Context, string, edge.Offer) error { offers.Add(1); return nil }
	}
	var offered atomic.Bool
	fed, _ := g.follow(func(f *edge.Follower) {
		f.Offer = func() (edge.Offer, error) { offered.Store(true); return edge.Offer{XDS: "elsewhere.test:1"}, nil }
		f.Prove = func(conn *tls.ConnectionState, header http.Header) error {
			err := ours.prove(conn, header)
			seen.Store(new(header.Get(proofHeader)))
			return err
		}
	})
	g.write() // A cluster is fed once its shard has been written.
	g.await("the edge replica has made its offer", func(context.Context) bool { return offered.Load() })
	for range 2 {
		key := g.write()
		g.await("the edge replica catches up", func(ctx context.Context) bool { return fed.CatchUp(ctx) == nil })
		if rec, err := fed.Store.Get(key); rec == nil {
			t.Fatalf("the edge replica lacks %s: %v", key, err)
		}
	}
	if offers.Load() > 0 {
		t.Error("an edge replica without a reviewed token may move the cluster's Envoys")
	}

	another, misnamed := *ours, *ours
	another.Cluster, misnamed.Pod = "west", strings.Repeat("a", 254)
	for name, c := range map[string]struct {
		prove   func(*tls.ConnectionState, http.Header) error
		verdict error
		status  string
	}{
		"no proof":                     {nil, down, "503"},
		"another CA":                   {stranger.prove, down, "503"},
		"a proof for west":             {another.prove, down, "503"},
		"a token that was refused":     {ours.prove, enroll.ErrDenied, "403"},
		"a name that no pod has":       {misnamed.prove, down, "503"},
		"a revoked token of the group": {ours.prove, apierrors.NewUnauthorized(""), "503"},
		"a revoked right to review":    {ours.prove, apierrors.NewForbidden(schema.GroupResource{}, "", down), "503"},
		"a replayed proof": {func(_ *tls.ConnectionState, header http.Header) error {
			header.Set(proofHeader, *seen.Load())
			return nil
		}, down, "503"},
	} {
		verdict.Store(&c.verdict)
		t.Run(name, func(t *testing.T) {
			f, _ := (&feeders{t: t, feeders: g.feeders}).follow(func(f *edge.Follower) { f.Prove = c.prove })
			g.await("the group has answered", func(context.Context) bool {
				return f.Connected() || f.Trouble() != nil && strings.Contains(f.Trouble().Error(), ": "+c.status+" ")
			})
			if f.Connected() {
				t.Error("it is fed")
			}
		})
	}

	verdict.Store(&down)
	g.await("the edge replica is fed", func(context.Context) bool { return fed.Connected() })
	entry, _ := g.leader().Store.Cluster("east")
	entry.Edge = nil
	g.commit(store.Command{Cluster: &store.ClusterCommand{Cluster: entry, Expect: entry.Modified}})
	g.await("the removal of the edge replicas ends their connection", func(context.Context) bool {
		return !fed.Connected()
	})
}
