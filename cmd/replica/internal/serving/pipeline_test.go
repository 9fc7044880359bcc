package serving

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// newPipeline returns a pipeline over the committed store. The test takes its steps one by one.
func newPipeline(t *testing.T, c *replicatest.Store) *Pipeline {
	t.Helper()
	p := &Pipeline{db: c.DB, log: slog.New(slog.DiscardHandler), checkRecord: func(*store.Record) error { return nil },
		assemblyConfig: assemble.Config{ControllerNames: []string{replicatest.Controller}},
		server:         xds.New(xds.Config{Gate: true, Identify: replicatest.Identify})}
	if err := p.initialize(nil); err != nil {
		t.Fatal(err)
	}
	p.Load()
	t.Cleanup(p.unsubscribe)
	return p
}

func gatewayKey(cluster, namespace, name string) record.Key {
	return record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: name}
}

func take(t *testing.T, p *Pipeline) {
	t.Helper()
	if err := p.serveEvents(<-p.events); err != nil {
		t.Fatal(err)
	}
}

// TestSnapshotTakesAwayWhatItLacks: a replica that is too far behind gets a snapshot. Its proxies must then lose what
// was deleted in between.
func TestSnapshotTakesAwayWhatItLacks(t *testing.T) {
	behind, ahead := replicatest.NewCommitted(t), replicatest.NewCommitted(t)
	p := newPipeline(t, behind)
	next := replicatest.WatchListeners(t, p.server)
	behind.Put(replicatest.GatewayWith("8080", "9090"))
	take(t, p)
	if got := next(); !slices.Equal(got, []string{"dev/default/gw/8080", "dev/default/gw/9090"}) {
		t.Fatalf("at first: %v", got)
	}
	ahead.Put(replicatest.GatewayWith("8080", "9090"))
	ahead.Put(replicatest.GatewayWith("7070", "8080"))
	var snapshot bytes.Buffer
	if _, err := ahead.DB.WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := behind.DB.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	take(t, p)
	if got := next(); !slices.Equal(got, []string{"-dev/default/gw/9090", "dev/default/gw/7070"}) {
		t.Errorf("after the snapshot: %v", got)
	}
}

// TestServedComesAfterApplied: the store applies an entry before xds serves it. For a proxy that is ahead of this
// replica, only the served index counts.
func TestServedComesAfterApplied(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	c.Put(replicatest.GatewayWith("8080"))
	index := c.DB.Applied()
	now, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.DB.WaitApplied(now, index); err != nil {
		t.Fatal(err)
	}
	if err := p.Await(now, index); !errors.Is(err, context.Canceled) {
		t.Errorf("before the step was taken: %v", err)
	}
	waited := make(chan error, 1)
	go func() { waited <- p.Await(t.Context(), index) }()
	take(t, p)
	if err := <-waited; err != nil {
		t.Error(err)
	}
	if err := p.Await(now, index); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}

// TestPinShowsTheRecordOfItsTime: a replica that is behind applies one step after the other. A record that is newer
// than its step names backends that do not exist yet, so nothing of its route was served until they arrived.
func TestPinShowsTheRecordOfItsTime(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	to := func(backend string) string {
		return replicatest.GatewayWith("8080") + strings.NewReplacer("{name: web,", "{name: "+backend+",",
			"service-name: web",
			"service-name: "+backend).Replace(replicatest.OneBackend)
	}
	c.Put(to("one"))
	take(t, p)
	routes, err := c.DB.List(record.KindRoute, "")
	if err != nil || len(routes) != 1 {
		t.Fatalf("%d routes, %v", len(routes), err)
	}
	pin := &store.Pin{Key: routes[0].Key, Hash: "of the past"}
	c.Apply(store.Command{Pin: pin})
	c.Apply(store.Command{Unpin: pin})
	c.Put(to("two"))
	c.Put(to("three"))
	for _, want := range []string{"one", "one", "two", "three"} {
		take(t, p)
		var clusters []string
		for _, r := range p.state.Resources("dev/default/gw") {
			if r.Type == resource.Cluster {
				clusters = append(clusters, r.Name)
			}
		}
		if len(clusters) != 1 || !strings.Contains(clusters[0], "/"+want+"/") {
			t.Errorf("served: %v, want that of %s", clusters, want)
		}
	}
}

// TestPanicCostsOneFleetOneStep: a panic while a change is passed to xds must not stop the replica. The fleet gets the
// change with its next one.
func TestPanicCostsOneFleetOneStep(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	next := replicatest.WatchListeners(t, p.server)
	c.Put(replicatest.GatewayWith("8080"))
	take(t, p)
	if got := next(); !slices.Equal(got, []string{"dev/default/gw/8080"}) {
		t.Fatalf("at first: %v", got)
	}
	stored, err := c.DB.List(record.KindGateway, "")
	if err != nil || len(stored) != 1 {
		t.Fatalf("%d Gateways, %v", len(stored), err)
	}
	var gateway record.Gateway
	if err := record.Unmarshal(stored[0].Cur.Payload, &gateway); err != nil {
		t.Fatal(err)
	}
	cert := record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindSecret, Name: "cert"}
	gateway.Listeners = append(gateway.Listeners, record.Listener{Name: "https", Port: 8443, Protocol: "HTTPS",
		Allowed: record.Allowed{From: "Same"},
		Secrets: []string{"dev/default/cert"}, SecretKeys: []record.Key{cert}})
	listening := replicatest.EncodeContent(t, gateway)
	listening.Refs = []store.Key{cert}
	var route []store.Op // changes no listener
	other := replicatest.NewCommitted(t)
	other.Put(replicatest.GatewayWith("8080") + replicatest.OneBackend)
	if err := other.DB.Scan(func(r *store.Record) error {
		if r.Key.Kind != record.KindGateway {
			route = append(route, store.Op{Key: r.Key, Content: &r.Cur})
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	p.decrypt = func([]byte, []byte) ([]byte, error) { panic("a bug") }
	c.Propose(store.Op{Key: cert, Content: replicatest.EncodeContent(t,
		record.Secret{Name: "dev/default/cert", Version: "1", Sealed: []byte("x")})},
		store.Op{Key: stored[0].Key, Content: listening})
	take(t, p)
	p.decrypt = func(sealed, _ []byte) ([]byte, error) { return sealed, nil }
	c.Propose(route...)
	take(t, p)
	if got := next(); !slices.Equal(got, []string{"dev/default/gw/8443"}) {
		t.Errorf("with the next change: %v", got)
	}
}

// TestUnreadableRecordIsSetAside: the status of an object whose record cannot be read does not show the problem, since
// the record does not even name its object.
func TestUnreadableRecordIsSetAside(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	var log bytes.Buffer
	p.log = slog.New(slog.NewTextHandler(&log, nil))
	key := store.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindRoute, Name: "HTTPRoute/web"}
	c.Propose(store.Op{Key: key, Content: &store.Content{Payload: []byte{0xff}}})
	take(t, p)
	if aside := p.UnusableRecords(); len(aside) != 1 || aside[0].Key != key {
		t.Errorf("set aside: %+v", aside)
	}
	if !strings.Contains(log.String(), "HTTPRoute/web") {
		t.Errorf("the log says %s", &log)
	}
	c.Put(replicatest.GatewayWith("8080") + replicatest.OneBackend)
	take(t, p)
	if problems := p.UnusableRecords(); len(problems) > 0 {
		t.Errorf("after the object was saved again: %v", problems)
	}
}

// TestPanicOfAnObserverCostsNothing: the status writer, the survey and the tracker are told of each change within its
// step.
func TestPanicOfAnObserverCostsNothing(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	p.markStatusStale, p.markXBackendsStale = func([]record.Key) { panic("injected") },
		func([]record.Key) { panic("injected") }
	p.onDelta = func(assemble.Delta) { panic("injected") }
	p.onStep = func([]store.Event, time.Time, map[string]uint64) { panic("injected") }
	next, state := replicatest.WatchListeners(t, p.server), p.Assembled()
	c.Put(replicatest.GatewayWith("8080"))
	take(t, p)
	if got := next(); !slices.Equal(got, []string{"dev/default/gw/8080"}) || p.Assembled() != state {
		t.Errorf("served %v; rebuilt: %t", got, p.Assembled() != state)
	}
}

func TestStepThatPanicsIsServedFromTheStore(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p := newPipeline(t, c)
	next := replicatest.WatchListeners(t, p.server)
	c.Put(replicatest.GatewayWith("8080"))
	p.lastChangeIndex = nil // the step writes to it
	take(t, p)
	if got := next(); !slices.Equal(got, []string{"dev/default/gw/8080"}) {
		t.Errorf("served %v", got)
	}
}
