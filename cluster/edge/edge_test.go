package edge

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// home is the store of a group's replica, which feeds edge replicas of any cluster.
type home struct {
	t       *testing.T
	db      *store.Store
	feed    *Feed
	url     string
	trust   *tls.Config
	reports chan xds.Report
	offers  chan string
	traffic atomic.Value // the authority that the last edge replica got
	seq     uint64
	shard   uint64
}

func open(t *testing.T, dir string) *store.Store {
	t.Helper()
	db, err := store.Open(dir, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

func asItIs(c store.Change) (store.Change, error) { return c, nil }

func newHome(t *testing.T, id string) *home {
	h := &home{t: t, db: open(t, t.TempDir()), reports: make(chan xds.Report, 100), offers: make(chan string, 10)}
	h.do(store.Command{Bootstrap: &store.BootstrapCommand{ClusterID: id}})
	h.feed = &Feed{Store: h.db, Open: asItIs, Log: slog.New(slog.DiscardHandler),
		Authenticate: func(_ http.ResponseWriter, r *http.Request, _ string) (string, bool) {
			return "edge-0", r.Header.Get("Authorization") == "Bearer secret"
		},
		Traffic:   func(cluster string) ([]byte, error) { return []byte("authority of " + cluster), nil },
		Committed: func(context.Context) (uint64, error) { return h.db.Applied(), nil },
		Offer:     func(_ context.Context, cluster string, o Offer) error { h.offers <- cluster + " " + o.XDS; return nil },
		Report:    func(r xds.Report) { h.reports <- r }}
	server := httptest.NewTLSServer(h.feed)
	t.Cleanup(server.Close)
	h.url = strings.TrimPrefix(server.URL, "https://")
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	h.trust = &tls.Config{RootCAs: roots, ServerName: "example.com"}
	return h
}

func (h *home) do(c store.Command) store.Result {
	h.t.Helper()
	b, err := store.EncodeCommand(c)
	if err != nil {
		h.t.Fatal(err)
	}
	res, err := h.db.Apply([]store.Entry{{Index: h.db.Applied() + 1, Data: b}})
	if err != nil || res[0].Code != "" {
		h.t.Fatal(res, err)
	}
	return res[0]
}

// add adds a member cluster without records, whose configuration is complete.
func (h *home) add(cluster string) {
	h.t.Helper()
	h.shard++
	version, _ := h.db.Table()
	h.do(store.Command{Table: &store.TableCommand{Expect: version,
		Shards: []store.Shard{{ID: h.shard, Cluster: cluster, Owner: "a@1", Epoch: h.shard}}}})
	h.put(cluster)
}

// put writes records of one cluster, and ends its sweep.
func (h *home) put(cluster string, ops ...store.Op) {
	h.t.Helper()
	_, shards := h.db.Table()
	shard := shards[slices.IndexFunc(shards, func(r store.Shard) bool { return r.Cluster == cluster })]
	h.seq++
	h.do(store.Command{Put: &store.PutCommand{Proposer: "a@1", Shard: shard.ID, Epoch: shard.Epoch, Seq: h.seq, Ops: ops,
		Swept: true}})
}

func key(cluster string, kind record.Kind, name string) store.Key {
	return store.Key{Cluster: cluster, Namespace: "shop", Kind: kind, Name: name}
}

func set(k store.Key, payload string, refs ...store.Key) store.Op {
	return store.Op{Key: k, Content: &store.Content{Payload: []byte(payload), Refs: refs}}
}

// follow starts an edge replica with the store in a directory. stop ends it, and closes the store.
func (h *home) follow(dir, cluster string, adjust ...func(*Follower)) (f *Follower, stop func()) {
	h.t.Helper()
	token := filepath.Join(h.t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret\n"), 0o600); err != nil {
		h.t.Fatal(err)
	}
	f = &Follower{Store: open(h.t, dir), Cluster: cluster, Address: h.url, Token: token, Seal: asItIs,
		TLS:     func() (*tls.Config, error) { return h.trust.Clone(), nil },
		Traffic: func(b []byte) error { h.traffic.Store(string(b)); return nil },
		Reports: func(all bool) []xds.Report { return reportsOf(all, "east", "west") },
		Offer:   func() (Offer, error) { return Offer{XDS: "edge:18000"}, nil }, Log: slog.New(slog.DiscardHandler)}
	f.AskAgents = func(_ context.Context, _ string, q []byte) [][]byte { return [][]byte{append(q, cluster...)} }
	for _, change := range adjust {
		change(f)
	}
	ctx, cancel := context.WithCancel(h.t.Context())
	done := make(chan struct{})
	go func() { defer close(done); _ = f.Run(ctx) }()
	return f, func() { cancel(); <-done; _ = f.Store.Close() }
}

// reportsOf returns a report of a proxy in each cluster.
func reportsOf(all bool, clusters ...string) (out []xds.Report) {
	for _, c := range clusters {
		if all {
			out = append(out, xds.Report{Fleet: record.FleetName(c, "shop", "gw"), Proxy: "p", Connected: true})
		}
	}
	return out
}

// caughtUp waits until an edge replica has everything that is committed.
func caughtUp(t *testing.T, f *Follower) {
	t.Helper()
	for err := ErrAway; err != nil; time.Sleep(time.Millisecond) { // until the first connection
		if err = f.CatchUp(t.Context()); err != nil && t.Context().Err() != nil {
			t.Fatal(err)
		}
	}
}

// content returns the records of a store: "cluster/kind/name=payload".
func content(t *testing.T, db *store.Store) (out []string) {
	t.Helper()
	if err := db.Scan(func(r *store.Record) error {
		out = append(out, fmt.Sprintf("%s/%s/%s=%s", r.Key.Cluster, r.Key.Kind, r.Key.Name, r.Cur.Payload))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	slices.Sort(out)
	return out
}

func has(t *testing.T, f *Follower, want ...string) {
	t.Helper()
	caughtUp(t, f)
	if got := content(t, f.Store); !slices.Equal(got, want) {
		t.Errorf("the edge replica has %q, want %q", got, want)
	}
}

// TestEdgeReplicaHasWhatItsClusterNeeds: it gets the records of its own cluster as they change, and from other clusters
// only the records of Services that it imports. No other name reaches its disk.
func TestEdgeReplicaHasWhatItsClusterNeeds(t *testing.T) {
	h := newHome(t, "group")
	for _, c := range []string{"east", "west", "secretive"} {
		h.add(c)
	}
	route, mine := key("east", record.KindRoute, "r"), key("east", record.KindBackend, "ServiceImport:cart/80/auto")
	export, backend := key("west", record.KindExport, "cart"), key("west", record.KindBackend, "cart/80/auto")
	endpoints := key("west", record.KindEndpoints, "cart/80/auto")
	h.put("west", set(endpoints, "1"), set(backend, "b"), set(export, "x", backend, endpoints),
		set(key("west", record.KindRoute, "hidden-route"), "hidden-payload"))
	h.put("secretive", set(key("secretive", record.KindRoute, "r"), "hidden-payload"))
	h.put("east", set(route, "one"))
	dir := t.TempDir()
	f, stop := h.follow(dir, "east")
	has(t, f, "east/route/r=one")
	if got := h.traffic.Load(); got != "authority of east" {
		t.Errorf("the edge replica issues certificates for traffic between clusters with the %v", got)
	}

	h.put("east", set(mine, "import"), set(route, "two", mine))
	imported := []string{"west/backend/cart/80/auto=b", "west/export/cart=x"}
	own := []string{"east/backend/ServiceImport:cart/80/auto=import", "east/route/r=two"}
	has(t, f, append(own, imported[0], "west/endpoints/cart/80/auto=1", imported[1])...)
	h.put("west", set(endpoints, "2"))
	h.do(store.Command{Pin: &store.Pin{Key: backend, Hash: "h", Fleet: record.FleetName("secretive", "shop", "gw")}})
	has(t, f, append(own, imported[0], "west/endpoints/cart/80/auto=2", imported[1])...)
	h.put("east", set(route, "three"))
	h.put("east", store.Op{Key: mine})
	has(t, f, "east/route/r=three")
	stop()
	b, err := os.ReadFile(filepath.Join(dir, "store.db"))
	if err != nil || !bytes.Contains(b, []byte("east")) {
		t.Fatal("the store does not contain the cluster's own name: ", err)
	}
	for _, name := range []string{"secretive", "hidden"} {
		if bytes.Contains(b, []byte(name)) {
			t.Errorf("%q is on the disk of an edge replica of another cluster", name)
		}
	}
}

// TestEdgeReplicaComesBack: after an absence, it receives only the differences, whatever happened in the meantime. That
// includes a group that was recreated, whose log is shorter.
func TestEdgeReplicaComesBack(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	var ops []store.Op
	for i := range 4 { // more than fit into one message
		ops = append(ops, set(key("east", record.KindRoute, fmt.Sprint("same-", i)), strings.Repeat("x", 400_000)))
	}
	h.put("east", append(ops, set(key("east", record.KindRoute, "a"), "1"),
		set(key("east", record.KindRoute, "b"), "1"))...)
	dir := t.TempDir()
	f, stop := h.follow(dir, "east")
	caughtUp(t, f)
	before := f.Store.Applied()
	stop()
	h.put("east", set(key("east", record.KindRoute, "a"), "2"), store.Op{Key: key("east", record.KindRoute, "b")},
		set(key("east", record.KindRoute, "c"), "2"))

	f, stop = h.follow(dir, "east")
	events, cancel := f.Store.Subscribe()
	defer cancel()
	e := <-events
	var changed []string
	for _, c := range e.Changes {
		changed = append(changed, c.Key.Name)
	}
	slices.Sort(changed)
	if !slices.Equal(changed, []string{"a", "b", "c"}) || e.Reset || e.Index <= before {
		t.Errorf("after the absence, %d records changed at index %d: %.100q", len(changed), e.Index, changed)
	}
	caughtUp(t, f)
	if want, got := content(t, h.db), content(t, f.Store); !slices.Equal(want, got) {
		t.Errorf("%d records differ from the group's %d", len(got), len(want))
	}
	stop()

	anew := newHome(t, "another")
	anew.add("east")
	anew.put("east", set(key("east", record.KindRoute, "a"), "3"))
	f, stop = anew.follow(dir, "east")
	defer stop()
	has(t, f, "east/route/a=3")
	if f.Store.Applied() != anew.db.Applied() {
		t.Errorf("the edge replica is at index %d, the new group at %d", f.Store.Applied(), anew.db.Applied())
	}
}

// TestIncompleteClusterIsNotFed: a newly created group knows only a part of a cluster at first, and an edge replica
// must not lose the rest.
func TestIncompleteClusterIsNotFed(t *testing.T) {
	old := newHome(t, "old")
	old.add("east")
	old.put("east", set(key("east", record.KindRoute, "r"), "1"))
	dir := t.TempDir()
	f, stop := old.follow(dir, "east")
	caughtUp(t, f)
	stop()

	h := newHome(t, "new")
	h.do(store.Command{Table: &store.TableCommand{Shards: []store.Shard{
		{ID: 1, Cluster: "east", Owner: "a@1", Epoch: 1}}}})
	f, stop = h.follow(dir, "east")
	defer stop()
	events, cancel := f.Store.Subscribe()
	defer cancel()
	h.do(store.Command{Put: &store.PutCommand{Proposer: "a@1", Shard: 1, Epoch: 1, Seq: 1,
		Ops: []store.Op{set(key("east", record.KindRoute, "other"), "2")}}})
	<-h.reports // it is connected
	h.seq = 1
	h.put("east", set(key("east", record.KindRoute, "r"), "2"))
	if e := <-events; e.Index != h.db.Applied() {
		t.Errorf("the edge replica took index %d, before the cluster was complete at %d", e.Index, h.db.Applied())
	}
	has(t, f, "east/route/other=2", "east/route/r=2")
}

// TestReportsPassThroughTheFeedingReplica: those of the cluster's own proxies only, and until the connection ends.
func TestReportsPassThroughTheFeedingReplica(t *testing.T) {
	h := newHome(t, "group")
	h.add("east")
	f, stop := h.follow(t.TempDir(), "east")
	if r := <-h.reports; r.Fleet != "east/shop/gw" || !r.Connected {
		t.Errorf("reported %+v", r)
	}
	caughtUp(t, f)
	if offer := <-h.offers; offer != "east edge:18000" {
		t.Errorf("offered %q", offer)
	}
	stop()
	if r := <-h.reports; r.Fleet != "east/shop/gw" || r.Connected {
		t.Errorf("after the end, reported %+v", r)
	}
}

// TestACatchUpOutlastsAnElection: a request that finds no leader is answered once there is one.
func TestACatchUpOutlastsAnElection(t *testing.T) {
	h := newHome(t, "g")
	h.add("east")
	var electing atomic.Bool
	h.feed.Committed = func(context.Context) (uint64, error) {
		if electing.Swap(false) {
			return 0, errors.New("no leader")
		}
		return h.db.Applied(), nil
	}
	f, stop := h.follow(t.TempDir(), "east")
	defer stop()
	caughtUp(t, f)
	electing.Store(true)
	if err := f.CatchUp(t.Context()); err != nil {
		t.Error(err)
	}
}
