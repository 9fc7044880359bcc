package edge

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// TestSickReplicaEndsTheFeed: the edge replica comes back with the index of its copy, so that it is not taken back.
func TestSickReplicaEndsTheFeed(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	var sick atomic.Bool
	asked := make(chan uint64, 100)
	h.feed.Refuse = func() error {
		if sick.Load() {
			return errors.New("the disk is full")
		}
		return nil
	}
	h.feed.Admit = func(_ context.Context, copied uint64) error { asked <- copied; return h.feed.Refuse() }
	f, stop := h.follow(t.TempDir(), "east")
	defer stop()
	<-h.offers
	if first := <-asked; first != 0 {
		t.Fatalf("a new edge replica has index %d", first)
	}
	for f.Stale() != nil { // On a busy machine, only a later heartbeat is recent enough.
		time.Sleep(10 * time.Millisecond)
	}
	server := httptest.NewTLSServer(http.HandlerFunc(f.ServeCopy))
	defer server.Close()
	siblings := Siblings{Address: strings.TrimPrefix(server.URL, "https://"),
		TLS: func() (*tls.Config, error) { return h.trust.Clone(), nil }}

	sick.Store(true)
	if copied := <-asked; copied != h.db.Applied() || f.Stale() == nil {
		t.Errorf("it came back with index %d of %d, and is stale for %v", copied, h.db.Applied(), f.Stale())
	}
	want := Copy{Group: "group", Index: h.db.Applied()}
	if copies, silent := siblings.Poll(t.Context()); silent || len(copies) != 1 || copies[0] != want {
		t.Errorf("its siblings see %+v, silent: %v", copies, silent)
	}
	server.Close()
	if copies, silent := siblings.Poll(t.Context()); silent || len(copies) > 0 {
		t.Errorf("a stopped sibling has %+v, silent: %v", copies, silent)
	}
}

func TestAnEdgeReplicaAddsTheAgeOfItsFeeder(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	h.feed.Age = func() time.Duration { return time.Hour }
	f, stop := h.follow(t.TempDir(), "east")
	defer stop()
	<-h.offers
	if age := time.Since(f.Current()); age < time.Hour || age > 2*time.Hour || f.Stale() == nil {
		t.Errorf("its copy is %v old, and stale for %v", age, f.Stale())
	}
}

// TestAnEdgeReplicaThatComesBackIsFed: the edge replica may reach no other replica, so a heartbeat must not send it
// away again.
func TestAnEdgeReplicaThatComesBackIsFed(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	var refusals atomic.Int64 // of the current session: the first at its start, and then one for each heartbeat
	h.feed.Admit = func(context.Context, uint64) error { refusals.Store(0); return nil }
	h.feed.Refuse = func() error { refusals.Add(1); return errors.New("try the others") }
	_, stop := h.follow(t.TempDir(), "east")
	defer stop()
	for end := time.Now().Add(2 * time.Minute); refusals.Load() < 3; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("each session ends at its first heartbeat")
		}
	}
}

func TestAnEdgeReplicaFollowsTheVoterOfItsCluster(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	h.feed.HomeAddresses.Store(new("192.0.2.1"))
	lost := httptest.NewTLSServer(http.NotFoundHandler())
	lost.Close()
	told := make(chan string, 100)
	_, stop := h.follow(t.TempDir(), "east", func(f *Follower) {
		f.Voter, f.Address = f.Address, lost.Listener.Addr().String()
		f.HomeAddresses = func(addresses string) { told <- addresses }
	})
	defer stop()
	if got := <-told; got != "192.0.2.1" {
		t.Errorf("the heartbeat has the addresses %q", got)
	}
}
