package shard

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math"
	"math/big"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
)

// object returns the event that creates an object from JSON, which lacks its outer braces.
func object[T any](kind, namespace, name, format string, args ...any) event.Event {
	o := any(new(T)).(event.Object)
	if err := json.Unmarshal(fmt.Appendf(nil, "{"+format+"}", args...), o); err != nil {
		panic(err)
	}
	o.SetNamespace(namespace)
	o.SetName(name)
	return event.Event{Kind: kind, Namespace: namespace, Name: name, Object: o}
}

func namespaceNamed(name string) event.Event {
	return object[corev1.Namespace]("Namespace", "", name, "")
}

func serviceIn(namespace, name string) event.Event {
	return object[corev1.Service]("Service", namespace, name, `"spec":{"ports":[{"port":80}]}`)
}

func sliceIn(namespace, name, service string, address int) event.Event {
	return object[discoveryv1.EndpointSlice]("EndpointSlice", namespace, name,
		`"metadata":{"labels":{"kubernetes.io/service-name":%q}},"addressType":"IPv4","ports":[{"port":8080}],`+
			`"endpoints":[{"addresses":["10.0.%d.%d"]}]`, service, address/250, 1+address%250)
}

func routeIn(namespace, name, path, toNamespace, service string) event.Event {
	return object[gatewayv1.HTTPRoute]("HTTPRoute", namespace, name,
		`"spec":{"parentRefs":[{"kind":"ListenerSet","name":"web"}],"rules":[{"matches":[{"path":{"type":"PathPrefix",`+
			`"value":"/%s"}}],"backendRefs":[{"namespace":%q,"name":%q,"port":80}]}]}`, path, toNamespace, service)
}

func grantIn(namespace, name, from, service string) event.Event {
	return object[gatewayv1.ReferenceGrant]("ReferenceGrant", namespace, name,
		`"spec":{"from":[{"group":"gateway.networking.k8s.io","kind":"HTTPRoute","namespace":%q}],`+
			`"to":[{"kind":"Service","name":%q}]}`, from, service)
}

func tenant(name string) []event.Event {
	return []event.Event{namespaceNamed(name), serviceIn(name, "web"), sliceIn(name, "web", "web", 0),
		object[gatewayv1.ListenerSet]("ListenerSet", name, "web", `"spec":{"parentRef":{"namespace":"n","name":"g"},`+
			`"listeners":[{"name":"https","port":443,"protocol":"HTTPS","hostname":"%s.example.com",`+
			`"tls":{"certificateRefs":[{"name":"cert"}]}}]}`, name),
		routeIn(name, "web", "", name, "web")}
}

func newCertificate(t *testing.T) *corev1.Secret {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"example.com"}}
	leaf, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return &corev1.Secret{Type: corev1.SecretTypeTLS, Data: map[string][]byte{
		corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf}),
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})}}
}

// owner is a session that owns all shards of a cluster, with its store. It runs in a synctest bubble.
type owner struct {
	*Manager
	group  *single
	secret *corev1.Secret // the answer to every request

	mu       sync.Mutex
	asked    []event.Ref // not answered yet
	requests int
}

func newOwner(t *testing.T, shards int) *owner {
	o := &owner{group: newSingle(t), secret: newCertificate(t)}
	table, from := &store.TableCommand{}, uint64(0)
	for i, to := range append(Cut(nil, shards), 0) {
		id := uint64(i + 1)
		table.Shards = append(table.Shards, store.Shard{ID: id, Cluster: "c", Owner: "a@1", Epoch: id,
			From: from, To: to})
		from = to
	}
	if res, err := o.group.Propose(t.Context(), store.Command{Table: table}); err != nil || res.Code != "" {
		t.Fatalf("%v: %+v", err, res)
	}
	compiler := testCompiler
	compiler.Limits = translate.Limits{Routes: 10_000, Gateways: 1000, ListenerSets: 1000}
	o.Manager = NewManager(Config{Session: "a@1", Store: o.group.db, Proposer: o.group,
		Logger: slog.New(slog.DiscardHandler), Translate: compiler,
		Request: func(string) func(added, dropped []event.Ref) {
			return func(added, dropped []event.Ref) {
				o.mu.Lock()
				defer o.mu.Unlock()
				o.asked, o.requests = append(o.asked, added...), o.requests+len(added)+len(dropped)
			}
		}})
	t.Cleanup(start(t.Context(), o.Run))
	return o
}

// apply delivers events, answers the requests that follow, and waits until all is committed.
func (o *owner) apply(events []event.Event) {
	for len(events) > 0 {
		o.Observe("c", events, true)
		synctest.Wait()
		o.mu.Lock()
		events = nil
		for _, ref := range o.asked {
			events = append(events, eventOf(ref, event.Pack(o.secret.DeepCopy())))
		}
		o.asked = nil
		o.mu.Unlock()
	}
	o.Weights() // as the leader does
}

// cost is what a change takes, from its events to the store.
type cost struct{ bytes, allocations, compiled, requests, entries uint64 }

func (o *owner) total() cost {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	o.mu.Lock()
	defer o.mu.Unlock()
	return cost{m.TotalAlloc, m.Mallocs, o.Compiled(), uint64(o.requests), o.group.db.Applied()}
}

// costOf returns the least cost of several changes, which leaves out that of a map or a file that grows.
func (o *owner) costOf(change func(round int) []event.Event) cost {
	least := cost{math.MaxUint64, math.MaxUint64, math.MaxUint64, math.MaxUint64, math.MaxUint64}
	for round := range 8 {
		events := change(round)
		before := o.total()
		o.apply(events)
		now := o.total()
		least = cost{min(least.bytes, now.bytes-before.bytes),
			min(least.allocations, now.allocations-before.allocations),
			min(least.compiled, now.compiled-before.compiled), min(least.requests, now.requests-before.requests),
			min(least.entries, now.entries-before.entries)}
	}
	return least
}

// population is many of something, and changes of one of them in addition to adding one.
type population struct {
	name    string
	shared  []event.Event
	one     func(name string, i int) []event.Event
	changes map[string]func(t *testing.T, round int) event.Event
	growth  uint64 // by how much its one record grows with ten times as many, 0 = no record does
}

var populations = []population{
	{name: "tenants", one: func(name string, _ int) []event.Event { return tenant(name) },
		changes: map[string]func(*testing.T, int) event.Event{
			"a renewal": func(t *testing.T, _ int) event.Event {
				return event.Event{Kind: "Secret", Namespace: "t0", Name: "cert", Object: newCertificate(t)}
			},
			"a route": func(_ *testing.T, i int) event.Event {
				return routeIn("t0", "web", fmt.Sprint(i), "t0", "web")
			},
			"an endpoint": func(_ *testing.T, i int) event.Event { return sliceIn("t0", "web", "web", 1+i) },
		}},
	{name: "grants for as many namespaces", shared: []event.Event{serviceIn("n", "web")},
		one: func(name string, _ int) []event.Event {
			return []event.Event{grantIn("n", name, name, ""), routeIn(name, "web", "", "n", "web")}
		}},
	{name: "grants for as many Services", one: func(name string, _ int) []event.Event {
		return []event.Event{serviceIn("n", name), grantIn("n", name, "m", name), routeIn("m", name, "", "n", name)}
	}},
	{name: "Services with policies in one namespace", one: func(name string, _ int) []event.Event {
		const target = `"spec":{"targetRefs":[{"kind":"Service","name":%q}]`
		return []event.Event{serviceIn("n", name), routeIn("n", name, "", "n", name),
			object[gatewayv1.BackendTLSPolicy]("BackendTLSPolicy", "n", name,
				target+`,"validation":{"hostname":"a.example","wellKnownCACertificates":"System"}}`, name),
			object[gatewayxv1alpha1.XBackendTrafficPolicy]("XBackendTrafficPolicy", "n", name,
				target+`,"retryConstraint":{}}`, name)}
	}},
	{name: "exports in one namespace", one: func(name string, _ int) []event.Event {
		return []event.Event{serviceIn("n", name), sliceIn("n", name, name, 0),
			object[mcsv1beta1.ServiceExport]("ServiceExport", "n", name, "")}
	}},
	{name: "routes in one namespace", shared: []event.Event{serviceIn("n", "web")},
		one: func(name string, _ int) []event.Event { return []event.Event{routeIn("n", name, name, "n", "web")} }},
	{name: "slices of one Service", shared: []event.Event{serviceIn("n", "web"), routeIn("n", "web", "", "n", "web")},
		one:    func(name string, i int) []event.Event { return []event.Event{sliceIn("n", name, "web", i)} },
		growth: 10},
}

// costs returns the cost of each change among n.
func (p population) costs(t *testing.T, n int) map[string]cost {
	out := map[string]cost{}
	synctest.Test(t, func(t *testing.T) {
		o := newOwner(t, 4)
		one := func(i int) []event.Event { return p.one(fmt.Sprint("t", i), i) }
		all := slices.Concat(https(), p.shared)
		for i := range n {
			all = append(all, one(i)...)
		}
		o.apply(all)
		out["one more"] = o.costOf(func(round int) []event.Event { return one(n + round) })
		for name, change := range p.changes {
			out[name] = o.costOf(func(round int) []event.Event { return []event.Event{change(t, round)} })
		}
	})
	return out
}

// TestChangesCostTheSameAmongMany compares the cost of one change among n and among 10 n, from its events to the store.
// Only the pages of the store that it rewrites may take more, because its tree is deeper.
func TestChangesCostTheSameAmongMany(t *testing.T) {
	const n = 100
	for _, p := range populations {
		t.Run(strings.ReplaceAll(p.name, " ", "_"), func(t *testing.T) {
			few, many := p.costs(t, n), p.costs(t, 10*n)
			for change, a := range few {
				b, growth := many[change], max(p.growth, 1)
				t.Logf("%s: %+v among %d, %+v among %d", change, a, n, b, 10*n)
				if a.entries == 0 || b.entries == 0 {
					t.Errorf("%s changes no record", change)
				}
				if b.bytes > growth*a.bytes*2 || b.allocations > growth*a.allocations*3/2 || b.compiled > a.compiled ||
					b.requests > a.requests {
					t.Errorf("%s costs more among more", change)
				}
			}
		})
	}
}

// TestShardsHoldOnlyTheirOwnTenants: the memory of a session does not grow with the number of its shards.
func TestShardsHoldOnlyTheirOwnTenants(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties pools
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	const n = 500
	held := map[int]int64{}
	for _, shards := range []int{2, 20} {
		synctest.Test(t, func(t *testing.T) {
			o := newOwner(t, shards)
			o.apply(https())
			before := heap()
			var all []event.Event
			for i := range n {
				all = append(all, tenant(fmt.Sprint("t", i))...)
			}
			o.apply(all)
			held[shards] = (heap() - before) / n
		})
	}
	t.Logf("bytes for each tenant, by shards: %v", held)
	if held[20] > held[2]*3/2 {
		t.Error("ten times as many shards take much more memory")
	}
}
