package sim

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	cmdreplica "github.com/fleetgate/fleetgate/cmd/replica"
	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestProxyHistories adds proxies to the histories of shards. They connect to any replica.
func TestProxyHistories(t *testing.T) {
	var c certificates
	c.issue(t)
	runSeeds(t, proxySeeds, func(ctx context.Context, w *world) { playProxies(ctx, w, c) })
}

// proxySeeds is the number of histories that `make test` runs.
const proxySeeds = 28

// certificates are those of the xDS port, and the authority of the proxies. They are valid in virtual time.
type certificates struct {
	authority *pki.Authority
	server    *pki.Source
}

func (c *certificates) issue(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		all, err := pki.NewAuthorities(dir)
		if err == nil {
			err = all.IssueReplica(dir, "fleetgate-0")
		}
		if err == nil {
			c.authority = all.Proxies
			c.server, err = pki.Load(dir+"/xds.crt", dir+"/xds.key", all.Proxies.CertFile())
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}

// fleets extends the shards by the xDS servers of all replicas, and by the proxies of some Gateways.
type fleets struct {
	*shards
	certificates
	serving []atomic.Pointer[cmdreplica.Serving] // by replica

	mu   sync.Mutex
	uses map[string][]*fleet.Resource // by namespace and proxy
}

// assembly is the configuration of all replicas.
var assembly = assemble.Config{ControllerNames: []string{controller}}

// served are the namespaces with a Gateway. Their routes are never deleted.
var served = []string{namespaces[keys/2], namespaces[keys-1]}

const proxiesOfEach = 2

func playProxies(ctx context.Context, w *world, c certificates) {
	f, stop := newFleets(w, c)
	defer stop()
	f.play(ctx, f.unrest)
}

// newFleets adds the Gateways to a world, and starts their proxies. stop ends them.
func newFleets(w *world, c certificates) (f *fleets, stop func()) {
	f = &fleets{shards: newShards(w), certificates: c, uses: map[string][]*fleet.Resource{},
		serving: make([]atomic.Pointer[cmdreplica.Serving], len(w.replicas))}
	w.opened, f.sendEndpoints = f.serve, f.broadcast
	f.sentAhead = func(p *process, of store.Shard) []shard.EndpointUpdate {
		if s := f.serving[p.r.n].Load(); s != nil {
			return s.SentAhead(of)
		}
		return nil
	}
	join := w.joined
	w.joined = func(p *process) func() {
		p.Handle("endpoints", func(_ context.Context, _ string, body []byte) ([]byte, error) {
			var all []shard.EndpointUpdate
			err := json.Unmarshal(body, &all)
			f.take(p, all)
			return nil, err
		})
		p.Handle(cmdreplica.OwnerCall, func(context.Context, string, []byte) ([]byte, error) { return f.answer(p) })
		return join(p)
	}
	w.kinds = append(w.kinds, fault{"cut off the proxies from", 4, func(w *world, r *rand.Rand) string {
		a := w.pick(r)
		f.cutProxies(a, true)
		w.later(r, func() { f.cutProxies(a, false) })
		return a.pod
	}})
	var all []*fleet.Fleet
	for _, ns := range served {
		f.cluster.set(object("Gateway", ns, &gatewayv1.Gateway{Spec: gatewayv1.GatewaySpec{GatewayClassName: "x",
			Listeners: []gatewayv1.Listener{{Name: "http", Port: 80, Protocol: gatewayv1.HTTPProtocolType},
				{Name: "https", Port: 443, Protocol: gatewayv1.HTTPSProtocolType, TLS: &gatewayv1.ListenerTLSConfig{
					CertificateRefs: []gatewayv1.SecretObjectReference{{Name: "x"}}}}}}}))
		f.putSecret(ns)
		one, err := f.connect(ns, "p", proxiesOfEach, f.replicas[0], func(proxy string, uses []*fleet.Resource) {
			f.observe(ns, proxy, uses)
		})
		if err != nil {
			w.t.Fatal(err)
		}
		one.Start()
		all = append(all, one)
	}
	w.kinds = append(w.kinds, fault{"renew the certificate in", 12, func(_ *world, r *rand.Rand) string {
		ns := served[r.IntN(len(served))]
		f.putSecret(ns)
		return ns
	}})
	return f, func() {
		for _, one := range all {
			one.Close()
			if n := one.Counts().Rejected; n > 0 {
				w.journal.violation("proxies rejected %d responses", n)
			}
		}
	}
}

// serve serves proxies from the store of a process.
func (f *fleets) serve(p *process, records []*store.Record) (stop func(), err error) {
	log := f.log.With("on", p.r.pod)
	lookout, err := group.NewLookout(p.r.config())
	if err != nil {
		return nil, err
	}
	s, err := cmdreplica.NewServing(cmdreplica.ServingConfig{Store: p.db, Logger: log, Assembly: assembly,
		Open:    func(sealed, _ []byte) ([]byte, error) { return sealed, nil },
		Lookout: lookout,
		Group: func() *group.Group {
			if p.r.process.Load() != p {
				return nil
			}
			return p.Group
		},
		AskOwner: func(ctx context.Context, replica string) ([]byte, error) {
			if p.r.process.Load() != p {
				return nil, group.ErrNoLeader
			}
			return p.Call(ctx, replica, cmdreplica.OwnerCall, nil)
		},
		XDS: xds.Config{Replica: p.r.pod, Logger: log, Gate: true,
			SystemVersion: func(index uint64) string { return fmt.Sprintf("1.%d", index) }}}, records)
	if err != nil {
		return nil, err
	}
	listener, err := host{f.net, p.r.pod}.Listen(p.r.pod + xdsPort)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(f.ctx)
	var work sync.WaitGroup
	work.Go(func() {
		s.Load()
		if err := s.Run(ctx); err != nil {
			log.Debug("serving proxies", "err", err)
		}
	})
	work.Go(func() {
		if err := s.Server.Serve(ctx, listener, f.server.ServerConfig("h2")); err != nil {
			log.Debug("serving proxies", "err", err)
		}
	})
	f.serving[p.r.n].Store(s)
	return func() {
		f.serving[p.r.n].Store(nil)
		cancel()
		work.Wait()
		lookout.Close()
	}, nil
}

// broadcast sends endpoints that may not be committed yet to all replicas, whenever their owner sends them.
func (f *fleets) broadcast(p *process, all []shard.EndpointUpdate) {
	f.take(p, all)
	body, err := json.Marshal(all)
	if err != nil {
		f.t.Error(err)
	}
	for _, m := range p.Members() {
		if m.ID == p.ID() {
			continue
		}
		go func() {
			ctx, cancel := context.WithTimeout(f.ctx, time.Second)
			defer cancel()
			if _, err := p.Call(ctx, m.ID, "endpoints", body); err != nil {
				f.log.Debug("endpoints not delivered", "err", err)
			}
		}()
	}
}

func (f *fleets) take(p *process, all []shard.EndpointUpdate) {
	if s := f.serving[p.r.n].Load(); s != nil {
		f.timeline.delivered(all)
		s.TakeUncommitted(all)
	}
}

const xdsPort = ":18000"

// connect returns proxies of the Gateway in a namespace. They try the replicas in turn, the first one from first.
func (f *fleets) connect(ns, prefix string, size int, first *replica,
	observe func(proxy string, uses []*fleet.Resource)) (*fleet.Fleet, error) {
	c := fleet.Config{ServerName: pki.ServerName, Authority: f.authority, Size: size,
		Gateway: xds.Identity{Cluster: cluster, Namespace: ns, Gateway: "x", Proxy: prefix},
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return host{f.net, proxyHost}.Dial(ctx, address)
		},
		Observe: observe,
	}
	for _, r := range slices.Concat(f.replicas[first.n:], f.replicas[:first.n]) {
		c.Addresses = append(c.Addresses, r.pod+xdsPort)
	}
	return fleet.New(c)
}

// proxyHost is where all proxies run.
const proxyHost = "proxies"

func (f *fleets) cutProxies(a *replica, cut bool) {
	f.net.cut(link{proxyHost, a.pod}, cut)
	f.net.cut(link{a.pod, proxyHost}, cut)
}

// observe checks that a proxy never loses configuration whose objects still exist: once it has a listener and a route,
// it keeps them.
func (f *fleets) observe(ns, proxy string, uses []*fleet.Resource) {
	f.mu.Lock()
	defer f.mu.Unlock()
	id := ns + "/" + proxy
	before := f.uses[id]
	f.uses[id] = uses
	f.checkOrder(id, before, uses)
	if had, has := held(ns, before), held(ns, uses); had != "" && !strings.Contains(has, had) {
		f.journal.violation("proxy %s had %s, and now has %q: %s", id, had, has, names(uses))
	}
}

// held describes whether a proxy has the listener and the route of a namespace.
func held(ns string, uses []*fleet.Resource) (out string) {
	for _, r := range uses {
		if r.Type == resource.Listener {
			out = "listener"
		}
	}
	for _, r := range uses {
		if r.Type == resource.Route && bytes.Contains(r.Bytes, []byte(hostOf(ns))) {
			return out + " and route"
		}
	}
	return out
}

func names(uses []*fleet.Resource) string {
	var out []string
	for _, r := range uses {
		// xds marks the listeners of proxies that fetch Extensions
		out = append(out, versioned(r.Type, r.Name, strings.TrimPrefix(r.Version, "ecds-")))
	}
	return strings.Join(out, ", ")
}

func versioned(t resource.Type, name, version string) string {
	return fmt.Sprint(t, " ", name, "@", version)
}

// unrest returns why the world is not at rest, or "". In addition to the conditions of shards, every proxy must have
// exactly the resources that the records result in.
func (f *fleets) unrest() string {
	if why := f.shards.unrest(); why != "" {
		return why
	}
	if _, why := f.settled(); why != "" {
		return why
	}
	return f.outdatedProxy()
}

// outdatedProxy describes a proxy whose resources differ from those that the leader's records produce, or returns "".
func (f *fleets) outdatedProxy() string {
	var leader *process
	if a := f.leading(); a != nil {
		leader = a.process.Load()
	}
	if leader == nil {
		return "no replica leads"
	}
	var changes []assemble.Change
	if err := leader.db.Scan(func(r *store.Record) error {
		changes = append(changes, assemble.Change{Key: r.Key,
			Cur: &assemble.Content{Content: r.Cur, Index: r.Modified}})
		return nil
	}); err != nil {
		return err.Error()
	}
	state := assemble.New(assembly)
	state.Apply(changes)
	for _, ns := range served {
		var want []string
		for _, r := range state.Resources(record.FleetName(cluster, ns, "x")) {
			want = append(want, versioned(r.Type, r.Name, r.Version))
		}
		for n := range proxiesOfEach {
			if why := f.differs(fmt.Sprintf("%s/p%d", ns, n), want); why != "" {
				return why
			}
		}
	}
	return ""
}

// differs returns how a proxy's resources differ from the wanted ones, "" if they do not.
func (f *fleets) differs(proxy string, want []string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	has := strings.Split(names(f.uses[proxy]), ", ")
	slices.Sort(want)
	slices.Sort(has)
	if !slices.Equal(has, want) {
		return "proxy " + proxy + " has " + strings.Join(has, ", ") + ", want " + strings.Join(want, ", ")
	}
	return ""
}
