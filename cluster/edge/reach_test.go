package edge

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"
)

func TestAwaitGroupReturnsOnlyOnceItIsAdmitted(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	f, stop := h.follow(t.TempDir(), "east")
	defer stop()
	if err := f.AwaitGroup(t.Context()); err != nil {
		t.Errorf("with a group: %v", err)
	}
	outsider := &Follower{Store: f.Store, Cluster: f.Cluster, Address: f.Address, TLS: f.TLS,
		Token: filepath.Join(t.TempDir(), "none")}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := outsider.AwaitGroup(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a token: %v", err)
	}
}

func TestAnEdgeReplicaReconnectsWhileDNSFails(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	running, stop := h.follow(t.TempDir(), "east")
	defer stop()
	f := &Follower{Store: running.Store, Cluster: "east", TLS: running.TLS, Token: running.Token}
	for _, f.Address = range []string{running.Address, "no..name:1"} { // The resolver rejects it without a query.
		l, err := f.connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_ = l.conn.Close()
	}
}
