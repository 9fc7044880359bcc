// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/standing"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds"
)

var oneWaySeed = flag.Uint64("oneway.seed", 0, "the first seed of TestEdgeReplicaBehindOneWayCuts")

// TestEdgeReplicaBehindOneWayCuts: the leader or a follower can no longer dial the others, and feeds an edge replica
// that reconnects at random. The edge replica's proxies wait for CatchUp. It must succeed, and never too early. If the
// edge replica reaches another replica, it moves there.
func TestEdgeReplicaBehindOneWayCuts(t *testing.T) {
	var all sync.WaitGroup // The histories mostly wait, so they run at once on any number of CPUs.
	defer all.Wait()
	for seed := *oneWaySeed; seed < *oneWaySeed+4; seed++ {
		all.Go(func() { t.Run(fmt.Sprint(seed), func(t *testing.T) { playOneWay(t, seed) }) })
	}
}

var eastEdge = store.Edge{XDS: "edge.test:18000", Certificates: "edge.test:18001"}

func playOneWay(t *testing.T, seed uint64) {
	r, g := rand.New(rand.NewPCG(seed, 1)), startFeeders(t)
	g.commit(store.Command{Cluster: &store.ClusterCommand{Cluster: store.Cluster{Name: "east", Edge: &eastEdge}}})
	g.commit(store.Command{Table: &store.TableCommand{
		Shards: []store.Shard{{ID: 1, Cluster: "east", Owner: "owner", Epoch: 1}}}})
	victim := g.feeders[(slices.Index(g.feeders, g.leader())+int(seed%2)*(1+r.IntN(2)))%len(g.feeders)]
	g.only.Store(victim)
	f, reconnect := g.follow()
	check := func() {
		k := g.write()
		g.await("the edge replica catches up", func(ctx context.Context) bool { return f.CatchUp(ctx) == nil })
		if rec, err := f.Store.Get(k); rec == nil {
			t.Fatalf("the edge replica has caught up without %s: %v", k, err)
		}
		if r.IntN(3) == 0 {
			reconnect()
		}
	}
	check()
	victim.stopDialing()
	g.await("the feeder knows of its fault", func(context.Context) bool {
		check()
		return victim.Standing.Health().IsUnheard()
	})
	if err := victim.feed.Offer(t.Context(), "east", edge.Offer(eastEdge)); err != nil {
		t.Errorf("an offer that the store has waits for the leader, and so do the requests behind it: %v", err)
	}
	if err := victim.Standing.Source.Report(t.Context(), time.Minute); err != nil {
		t.Errorf("this fault hides that the replica is stale: %v", err)
	}
	if seed/2%2 == 0 {
		reconnect()
		check()
		return
	}
	g.only.Store(nil)
	g.await("the edge replica moves", func(context.Context) bool { return victim.feed.Followers("east") == 0 })
	check()
}

// feeders is a group of three replicas behind a round-robin load balancer.
type feeders struct {
	t       *testing.T
	feeders []*feeder
	only    atomic.Pointer[feeder] // if set, the load balancer reaches no other
	turns   atomic.Int64
	seq     uint64
}

// feeder is a replica of that group. It implements group.Network.
type feeder struct {
	Feeder
	feed *edge.Feed

	mu     sync.Mutex
	dialed []net.Conn
	mute   bool
}

func (*feeder) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

func (*feeder) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}

func (f *feeder) Dial(ctx context.Context, address string) (net.Conn, error) {
	f.mu.Lock()
	if f.mute { // A firewall drops the packets.
		f.mu.Unlock()
		<-ctx.Done()
		return nil, syscall.ETIMEDOUT
	}
	defer f.mu.Unlock()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		f.dialed = append(f.dialed, conn)
	}
	return conn, err
}

func (f *feeder) stopDialing() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mute = true
	for _, conn := range f.dialed {
		_ = conn.Close()
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startFeeders(t *testing.T) *feeders {
	g, dir := &feeders{t: t}, t.TempDir()
	authority := must(pki.NewAuthority(dir, "peers"))
	peers := []string{freeport.Address(t), freeport.Address(t), freeport.Address(t)}
	for i, address := range peers {
		pod := fmt.Sprint("fleetgate-", i)
		cert, key, err := authority.Issue(dir, pod, []string{"127.0.0.1"}, []string{pki.ReplicaURI(pod)}, true, true)
		if err != nil {
			t.Fatal(err)
		}
		g.feeders = append(g.feeders, startFeeder(t, group.Config{Pod: pod, Advertise: address, Peers: peers,
			Dir: filepath.Join(dir, pod, "raft"), StoreDir: filepath.Join(dir, pod, "store"),
			Certs: must(pki.Load(cert, key, authority.CertFile())), Logger: slog.New(slog.DiscardHandler)}))
	}
	return g
}

func startFeeder(t *testing.T, c group.Config) *feeder {
	db := must(store.Open(c.StoreDir, store.Options{}))
	f := &feeder{Feeder: Feeder{Store: db, Log: c.Logger, Report: func(xds.Report) {}}}
	c.Store, c.Network = db, f
	g, lookout := must(group.Open(context.Background(), c)), must(group.NewLookout(c))
	f.Group = func() *group.Group { return g }
	f.Standing = &standing.Monitor{Log: f.Log, Source: &standing.Member{Store: db, Lookout: lookout, Group: f.Group}}
	f.feed = f.newFeed(nil)
	f.feed.Keys, f.feed.Open = nil, unchanged
	f.feed.Traffic = func(string) ([]byte, error) { return nil, nil }
	f.feed.Identify = func(http.ResponseWriter, *http.Request, string) (string, bool, bool) {
		return "edge-0", true, true
	}
	var running sync.WaitGroup
	running.Go(func() { f.Standing.Run(t.Context(), func(xds.Referral) {}) })
	t.Cleanup(func() { running.Wait(); lookout.Close(); _ = g.Close(); _ = db.Close() })
	return f
}

func unchanged(c store.Change) (store.Change, error) { return c, nil }

func (g *feeders) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f := g.only.Load()
	if f == nil {
		f = g.feeders[int(g.turns.Add(1))%len(g.feeders)]
	}
	f.feed.ServeHTTP(w, r)
}

// follow starts an edge replica, after options have changed its settings.
func (g *feeders) follow(options ...func(*edge.Follower)) (f *edge.Follower, reconnect func()) {
	server, roots, dir := httptest.NewTLSServer(g), x509.NewCertPool(), g.t.TempDir()
	roots.AddCert(server.Certificate())
	f = &edge.Follower{Store: must(store.Open(filepath.Join(dir, "store"), store.Options{})), Cluster: "east",
		Address: server.Listener.Addr().String(), Token: filepath.Join(dir, "token"), Seal: unchanged,
		TLS:     func() (*tls.Config, error) { return &tls.Config{RootCAs: roots}, nil },
		Traffic: func([]byte) error { return nil }, Reports: func(bool) []xds.Report { return nil },
		Offer: func() (edge.Offer, error) { return edge.Offer(eastEdge), nil }, Log: slog.New(slog.DiscardHandler)}
	for _, option := range options {
		option(f)
	}
	replicatest.WriteFile(g.t, f.Token, "token")
	var running sync.WaitGroup
	stop := func() {}
	reconnect = func() {
		stop()
		running.Wait()
		ctx, cancel := context.WithCancel(g.t.Context())
		stop = cancel
		running.Go(func() { _ = f.Run(ctx) })
	}
	reconnect()
	g.t.Cleanup(func() { running.Wait(); server.Close(); _ = f.Store.Close() })
	return f, reconnect
}

// await polls a condition. Its limit only ends a test that hangs.
func (g *feeders) await(what string, ok func(context.Context) bool) {
	ctx, cancel := context.WithTimeout(g.t.Context(), 3*time.Minute)
	defer cancel()
	for ; !ok(ctx); time.Sleep(100 * time.Millisecond) {
		if ctx.Err() != nil {
			g.t.Fatal("waited in vain until ", what)
		}
	}
}

func (g *feeders) leader() *feeder {
	var i int
	g.await("a replica leads", func(context.Context) bool {
		i = slices.IndexFunc(g.feeders, func(f *feeder) bool { return f.Group().IsLeader() })
		return i >= 0 && len(g.feeders[i].Group().Voters()) == len(g.feeders)
	})
	return g.feeders[i]
}

// commit proposes a command until it is in the log.
func (g *feeders) commit(c store.Command) {
	g.await("a command is committed", func(ctx context.Context) bool {
		_, err := g.leader().Group().Propose(ctx, c)
		return err == nil
	})
}

// write commits a new record.
func (g *feeders) write() store.Key {
	g.seq++
	k := store.Key{Cluster: "east", Namespace: "shop", Kind: "route", Name: fmt.Sprint(g.seq)}
	g.commit(store.Command{Put: &store.PutCommand{Proposer: "owner", Shard: 1, Epoch: 1, Seq: g.seq, Swept: true,
		Ops: []store.Op{{Key: k, Content: &store.Content{Payload: []byte(k.Name)}}}}})
	return k
}
