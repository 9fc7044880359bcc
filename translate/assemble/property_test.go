package assemble

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestIncrementalAgainstFull makes random edits, and compares the State with one that was given all records at once.
func TestIncrementalAgainstFull(t *testing.T) {
	sequences := 2000
	if testing.Short() {
		sequences = 150
	}
	// 11481: a listener that Envoy would reject loses its certificate too, and then owns its hostname again.
	seeds := []uint64{11481}
	for seed := range uint64(sequences) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		runSequence(t, seed)
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func runSequence(t *testing.T, seed uint64) {
	r := rand.New(rand.NewPCG(seed, 1))
	w := newWorld(t)
	w.scoped = seed%20 == 0 // each such Gateway has hundreds of resources
	w.policies = seed%2 == 0
	s := w.state()
	client := map[string]map[resourceKey]resource.Resource{}
	before, selected := allStatuses(s), allSelections(s)
	draining := rand.New(rand.NewPCG(seed, 2)) // so that a seed keeps its edits
	labelling := rand.New(rand.NewPCG(seed, 3))
	for step := range 20 {
		if draining.IntN(3) == 0 {
			follow(client, s.SetDrains(randomDrains(draining, w)))
		}
		var batch []Change
		for range 1 + r.IntN(4) {
			batch = append(batch, randomEdit(r, w))
		}
		if labelling.IntN(3) == 0 {
			batch = append(batch, randomNetwork(labelling, w))
		}
		d := s.Apply(batch)
		follow(client, d)
		after := allStatuses(s)
		told(t, before, after, d.Status)
		before = after
		selections := allSelections(s)
		told(t, selected, selections, d.Selections)
		selected = selections
		if step%4 == 3 {
			tryPins(t, r, w, s)
			full := w.state()
			full.Apply(shuffled(r, w.all()))
			sameState(t, s, full)
			sameClient(t, s, client)
			sound(t, s)
			routesOf(t, s)
		}
		if t.Failed() {
			return
		}
	}
	inParts(t, r, w, s)
}

// inParts gives a State one part of the records after the other, as a start does, and checks that the fleets of each
// part are final at once.
func inParts(t *testing.T, r *rand.Rand, w *world, full *State) {
	t.Helper()
	parts := Parts(shuffled(r, w.all()))
	r.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	s, done := w.state(), map[string]bool{}
	for _, p := range parts {
		s.Apply(p.Changes)
		for _, cluster := range p.Clusters {
			done[cluster] = true
		}
		for _, f := range full.Fleets() {
			if cluster, _, _ := record.SplitName(f); done[cluster] {
				same(t, "fleet "+f+" after its part", full.Resources(f), s.Resources(f))
			}
		}
	}
	sameState(t, s, full)
}

// tryPins compares a Trial of some parts with a State in which they are pinned. That the Trial leaves nothing behind
// shows in later comparisons of s.
func tryPins(t *testing.T, r *rand.Rand, w *world, s *State) {
	fleets := s.Fleets()
	if len(fleets) == 0 {
		return
	}
	f := s.fleet(fleets[r.IntN(len(fleets))])
	// Everything is sorted, so that a seed always makes the same edits.
	keys := slices.SortedFunc(maps.Keys(f.resources), func(a, b resourceKey) int {
		return strings.Compare(fmt.Sprint(a), fmt.Sprint(b))
	})
	if len(keys) == 0 {
		return
	}
	k := keys[r.IntN(len(keys))]
	refuse, changes := map[string]string{}, map[record.Key]Change{}
	maps.Copy(changes, w.last)
	parts := map[string]string{}
	for part, hash := range f.resources[k].Parts.All() {
		parts[part] = hash
	}
	for _, part := range slices.Sorted(maps.Keys(parts)) {
		key, err := ParsePart(part)
		if err != nil {
			t.Fatal(err)
		}
		if c := changes[key]; key.Kind != record.KindGateway && r.IntN(2) == 0 {
			if refuse[part] = parts[part]; s.entries[key].forFleet(f.name).live.rolledBack {
				c.Rollback = nil // it ends if proxies reject it
			} else {
				c.Pins = []Pin{{Form: parts[part], Reason: "on trial"}}
			}
			changes[key] = c
		}
	}
	pinned := w.state()
	pinned.Apply(slices.Collect(maps.Values(changes)))
	var want resource.Resource
	if pf := pinned.fleet(f.name); pf != nil {
		want = pf.resources[k]
	}
	if got, ok := s.Trial(f.name, k.Type, k.Name, refuse); ok != (want.Bytes != nil) || !reflect.DeepEqual(got, want) {
		t.Errorf("%v without %v: got %v %+v, pins give %+v", k, refuse, ok, got, want)
	}
}

func shuffled(r *rand.Rand, in []Change) []Change {
	r.Shuffle(len(in), func(i, j int) { in[i], in[j] = in[j], in[i] })
	return in
}

// follow applies a Delta to what a client knows from earlier ones.
func follow(client map[string]map[resourceKey]resource.Resource, d Delta) {
	for _, f := range d.Fleets {
		if f.Gone {
			delete(client, f.Fleet)
			continue
		}
		if client[f.Fleet] == nil {
			client[f.Fleet] = map[resourceKey]resource.Resource{}
		}
		for _, r := range f.Resources {
			if r.Bytes == nil {
				delete(client[f.Fleet], resourceKey{r.Type, r.Name})
			} else {
				client[f.Fleet][resourceKey{r.Type, r.Name}] = r
			}
		}
	}
}

func sameClient(t *testing.T, s *State, client map[string]map[resourceKey]resource.Resource) {
	t.Helper()
	for _, name := range s.Fleets() {
		got := map[resourceKey]resource.Resource{}
		for _, r := range s.Resources(name) {
			got[resourceKey{r.Type, r.Name}] = r
		}
		want := client[name]
		if want == nil {
			want = map[resourceKey]resource.Resource{}
		}
		same(t, "fleet "+name+": deltas against resources", want, got)
	}
	for name := range client {
		if !slices.Contains(s.Fleets(), name) {
			t.Errorf("fleet %s is gone and no delta said so", name)
		}
	}
}

// allStatuses returns all statuses by record.
func allStatuses(s *State) map[record.Key]any {
	out := map[record.Key]any{}
	for k := range s.entries {
		if v, ok := s.ClassStatus(k); ok {
			out[k] = v
		}
	}
	for _, k := range s.Gateways() {
		out[k], _ = s.GatewayStatus(k)
	}
	for _, k := range s.Routes() {
		out[k], _ = s.RouteStatus(k)
	}
	for _, k := range s.Policies() {
		out[k], _ = s.PolicyStatus(k)
	}
	for _, k := range s.ListenerSets() {
		out[k], _ = s.ListenerSetStatus(k)
	}
	for _, k := range s.Exports() {
		if v, ok := s.ExportStatus(k); ok {
			out[k] = v
		}
	}
	return out
}

// allSelections returns the Selections of the XBackends that have one.
func allSelections(s *State) map[record.Key]any {
	out := map[record.Key]any{}
	for _, k := range s.Selections() {
		if v, known := s.Selection(k); known && v != nil {
			out[k] = *v
		}
	}
	return out
}

// announced checks that every change of a status or a Selection was announced. A Selection that is no longer needed
// does not have to be announced, because the existing endpoints stay.
func told(t *testing.T, before, after map[record.Key]any, announced []record.Key) {
	t.Helper()
	for _, m := range []map[record.Key]any{before, after} {
		for k := range m {
			if _, selection := before[k].(Selection); selection && after[k] == nil {
				continue
			}
			if !slices.Contains(announced, k) && !reflect.DeepEqual(before[k], after[k]) {
				t.Errorf("what is said of %v changed and was not announced:\n%s", k, cmp.Diff(before[k], after[k]))
			}
		}
	}
}

func sameState(t *testing.T, got, want *State) {
	t.Helper()
	same(t, "fleets", want.Fleets(), got.Fleets())
	for _, f := range want.Fleets() {
		same(t, "fleet "+f+": full against incremental", want.Resources(f), got.Resources(f))
	}
	same(t, "statuses: full against incremental", allStatuses(want), allStatuses(got))
	same(t, "selections: full against incremental", allSelections(want), allSelections(got))
}

// same compares two values. It computes the slow diff only if they differ.
func same(t *testing.T, what string, want, got any) {
	t.Helper()
	if !reflect.DeepEqual(want, got) {
		t.Errorf("%s (-want +got):\n%s", what, cmp.Diff(want, got))
	}
}

// routesOf compares the routes of each Gateway with the statuses of all routes.
func routesOf(t *testing.T, s *State) {
	t.Helper()
	want := map[string]map[record.Key]bool{}
	for _, k := range s.Routes() {
		status, _ := s.RouteStatus(k)
		for _, p := range status.Parents {
			if p.Attached {
				if want[p.Fleet] == nil {
					want[p.Fleet] = map[record.Key]bool{}
				}
				want[p.Fleet][k] = true
			}
		}
	}
	for _, g := range s.Gateways() {
		for _, k := range s.RoutesOf(g) {
			delete(want[record.FleetName(g.Cluster, g.Namespace, g.Name)], k)
		}
	}
	for fleet, missing := range want {
		for k := range missing {
			t.Errorf("fleet %s: %v is attached and not among its Gateway's routes", fleet, k)
		}
	}
}

// sound checks what Envoy requires: messages must be valid, and refer only to resources that are served.
func sound(t *testing.T, s *State) {
	t.Helper()
	for _, f := range s.Fleets() {
		names := map[resourceKey]bool{}
		for _, r := range s.Resources(f) {
			names[resourceKey{r.Type, r.Name}] = true
		}
		for _, r := range s.Resources(f) {
			switch r.Type {
			case resource.Cluster:
				for _, u := range r.Uses {
					if !names[resourceKey{resource.Secret, u}] {
						t.Errorf("cluster %s uses secret %s, which is not served", r.Name, u)
					}
				}
			case resource.Scope:
				if !names[resourceKey{resource.Route, r.Name}] {
					t.Errorf("scope %s has no RouteConfiguration", r.Name)
				}
			case resource.Route:
				openConfig(t, r)
				for _, u := range r.Uses {
					if !names[resourceKey{resource.Cluster, u}] {
						t.Errorf("%s uses cluster %s, which is not served", r.Name, u)
					}
				}
			case resource.Listener, resource.ScopedListener, resource.GrownListener:
				l := &listenerv3.Listener{}
				if err := proto.Unmarshal(slices.Concat(r.Bytes...), l); err != nil || l.ValidateAll() != nil {
					t.Errorf("%s: %v %v", r.Name, err, l.ValidateAll())
				}
				soundChains(t, l, r, names)
				for _, u := range r.Uses {
					if !names[resourceKey{resource.Route, u}] && !names[resourceKey{resource.Secret, u}] &&
						!names[resourceKey{resource.Cluster, u}] {
						t.Errorf("%s names %s, which is not served", r.Name, u)
					}
				}
			}
		}
	}
}

func pick[T any](r *rand.Rand, in ...T) T { return in[r.IntN(len(in))] }

var (
	randomNamespaces = []string{"infra", "a", "b"}
	randomServices   = []string{"s1", "s2", "XBackend:s1", "ServiceImport:s1"}
	randomHosts      = []string{"", "*.com", "*.example.com", "foo.example.com", "bar.example.com", "*.foo.example.com",
		"x.foo.example.com", "other.org"}
)

// randomEdit writes, changes, pins or removes a record of any kind.
func randomEdit(r *rand.Rand, w *world) Change {
	k := randomKey(r)
	if w.policies && (k.Kind == record.KindPolicy || k.Kind == record.KindExport || k.Cluster != "c") {
		k = randomOwnPolicy(r)
	}
	_, there := w.last[k]
	switch n := r.IntN(10); {
	case there && n == 0:
		return w.remove(k)
	case there && n == 1:
		c := w.pin(k, pick(r, "", "", previousSuffix, degradedSuffix))
		c.Pins[0].Fleet = []string{"", "c/infra/gw", "c/x/elsewhere"}[w.index%3]
		if w.index%2 == 0 {
			c.Pins = append(c.Pins, Pin{Fleet: "c/z/last", Form: c.Cur.Hash, Reason: "regex too large"})
		}
		w.last[k] = c
		return c
	case there && n == 2 && k.Kind == record.KindRoute:
		c := w.last[k]
		if route := (record.Route{}); record.Unmarshal(c.Cur.Payload, &route) == nil && c.Prev != nil {
			c.Rollback = &Rollback{Content: c.Prev, Replaces: route.Object.Version(), Reason: "INC-311"}
		}
		w.last[k] = c
		return c
	case there && n < 6:
		v, refs := randomRecord(r, w, k)
		return w.update(k, v, refs...)
	}
	v, refs := randomRecord(r, w, k)
	return w.put(k, v, refs...)
}

func randomKey(r *rand.Rand) record.Key {
	ns := pick(r, randomNamespaces...)
	switch r.IntN(19) {
	case 18:
		return record.Key{Cluster: pick(r, "c", "d"), Namespace: pick(r, "a", "b"), Kind: record.KindExport, Name: "s1"}
	case 17:
		return ofOther(serviceKey(pick(r, "a", "b"), "s1"))
	case 16:
		return ofOther(endpointsKey(serviceKey(pick(r, "a", "b"), "s1")))
	case 15:
		return record.Key{Cluster: "c", Namespace: pick(r, "a", "b"), Kind: record.KindPolicy, Name: "XBackend/s1"}
	case 14:
		return record.Key{Cluster: "c", Namespace: pick(r, "a", "b"), Kind: record.KindPolicy,
			Name: pick(r, "BackendTLSPolicy/p", "XTelemetryPolicy/p")}
	case 12:
		return setKey(pick(r, "infra", "a"), pick(r, "set1", "set2"))
	case 13:
		return trustKey(pick(r, "ca1", "ca2"))
	case 0:
		return classKey(pick(r, "one", "two"))
	case 1, 2:
		return gatewayKey(pick(r, "infra", "a"), "gw")
	case 3:
		return namespaceKey(ns)
	case 4:
		return serviceKey(pick(r, "a", "b"), pick(r, randomServices...))
	case 5:
		return endpointsKey(serviceKey(pick(r, "a", "b"), pick(r, randomServices...)))
	case 6:
		return secretKey("infra", pick(r, "cert1", "cert2"))
	}
	k := routeKey(ns, pick(r, "r1", "r2", "r3"))
	if r.IntN(3) == 0 {
		k.Name = pick(r, "TLSRoute", "TCPRoute", "UDPRoute") + "/" + pick(r, "r1", "r2")
	}
	return k
}

func randomValue(r *rand.Rand, w *world, k record.Key) (any, []record.Key) {
	switch k.Kind {
	case record.KindClass:
		return class(k.Name, pick(r, ours, ours, ours, "other/controller")), nil
	case record.KindGateway:
		v, refs := randomGateway(r, k)
		g := v.(record.Gateway)
		g.Infrastructure = &record.Infrastructure{UnverifiedTLS: w.index%2 == 0}
		if w.index%4 > 0 {
			g.Level = []int{format.Claims, format.Newest, format.Newest}[w.index%4-1]
		}
		if n := w.index % 5; n < 3 {
			g.Infrastructure.ProcessorNamespaces = []string{"a", "b", "infra"}[n : n+1]
		}
		if w.index%3 == 0 {
			host := func(n uint64) string { return domain(randomHosts[n%uint64(len(randomHosts))]) }
			g.AllowedHostnames = &record.AllowedHostnames{
				ByNamespace: map[string][]string{"a": {host(w.index)}, "infra": {host(w.index / 2), host(w.index / 3)}},
				BySelector:  map[string][]string{"team=x": {"*.foo.example.com", "bar.example.com"}}}
		}
		if w.scoped {
			g.Infrastructure.ScopedRoutes = pick(r, "", "", "On", "Off")
		}
		if len(g.Listeners)%2 == 0 {
			g.Infrastructure.Edge = &record.Edge{HTTP3: &record.HTTP3{}}
		}
		return g, refs
	case record.KindListenerSet:
		g, refs := randomGateway(r, k)
		return record.ListenerSet{Object: record.Object{Kind: "ListenerSet", Namespace: k.Namespace, Name: k.Name,
				Generation: 2}, Created: epoch.Add(time.Duration(r.IntN(2)) * time.Second),
				Parent: parentOf(gatewayKey(pick(r, "infra", "a"), "gw")), Listeners: g.(record.Gateway).Listeners},
			listenerRefs(refs)
	case record.KindPolicy:
		if k.Name == "XBackend/s1" {
			return randomXBackend(r, k), nil
		}
		if k.Name == "XTelemetryPolicy/p" {
			collector := serviceKey(pick(r, "a", "b"), pick(r, "s1", "s2"))
			return record.Policy{Object: record.Object{Kind: "XTelemetryPolicy", Namespace: k.Namespace, Name: "p"},
				Gateways: []string{"gw"}, Collector: pick(r, nil, &collector)}, nil
		}
		p := record.Policy{Object: record.Object{Kind: "BackendTLSPolicy", Namespace: k.Namespace, Name: "p"},
			Services: []string{pick(r, "s1", "s2")}}
		if r.IntN(3) == 0 {
			p.Problems = []record.Problem{{Condition: "Accepted", Reason: "Conflicted", Message: "another", Rule: -1}}
		}
		return p, nil
	case record.KindTrust:
		t := record.Trust{PEM: []byte(pick(r, "one", "two"))}
		if r.IntN(3) == 0 {
			t = record.Trust{Problem: &record.Problem{Condition: "ResolvedRefs", Reason: "InvalidCACertificateRef",
				Message: "no certificate"}}
		}
		return t, nil
	case record.KindNamespace:
		return record.Namespace{Name: k.Name, Labels: pick(r, nil, map[string]string{"team": "x"},
			map[string]string{"team": "y"})}, nil
	case record.KindExport:
		return randomExport(r, k), nil
	case record.KindBackend:
		b := backendRecord(k)
		kind, name := k.BackendObject()
		if kind == "ServiceImport" {
			b.Import = &record.Import{Service: name, Port: pick[int32](r, 80, 0), Protocol: "TCP",
				Network: pick(r, "", "n"),
				HTTP2:   r.IntN(4) == 0, Stream: r.IntN(4) == 0}
			var err error
			if b.Bytes, err = envoy.Marshal(envoy.ImportCluster(b.Name)); err != nil {
				w.t.Fatal(err)
			}
			return b, nil
		}
		b.Missing = r.IntN(4) == 0
		b.Bytes = append(b.Bytes, byte('0'+r.IntN(3)))
		switch r.IntN(6) {
		case 2:
			if kind != "XBackend" { // a policy for a Service has no client certificate
				return b, nil
			}
			secret := secretKey("infra", pick(r, "cert1", "cert2"))
			b.TLS = &record.BackendTLS{ServerName: "s.example", Own: true, Client: secretName(secret),
				ClientKey: &secret}
			return b, []record.Key{secret}
		case 3:
			b.Named, b.TLS = true, pick(r, nil, &record.BackendTLS{ServerName: "s.example", Own: true})
		case 0:
			b.TLS = &record.BackendTLS{ServerName: "s.example", Trust: []byte("pem")}
		case 4:
			b.TLS = &record.BackendTLS{Unverified: true}
		case 1:
			b.Missing, b.Problem = true, &record.Problem{Condition: "ResolvedRefs", Reason: "UnsupportedProtocol",
				Message: "https", Rule: -1}
		}
		return b, nil
	case record.KindEndpoints:
		e := endpointsRecord(backendKey(k))
		var err error
		e.Bytes, err = envoy.Marshal(envoy.LoadAssignment(e.Name, []envoy.Endpoint{
			{Address: "10.0.0.1", Port: uint32(80 + r.IntN(3))}}[r.IntN(2):]))
		if err != nil {
			w.t.Fatal(err)
		}
		e.NotReady = []int{0, 9}[w.index%2]
		if w.index%3 == 0 {
			own := []envoy.Endpoint{{Address: "10.96.0.1", Port: 80}}
			if e.ClusterIP, err = envoy.Marshal(envoy.LoadAssignment(e.Name, own)); err != nil {
				w.t.Fatal(err)
			}
		}
		return e, nil
	case record.KindSecret:
		s := secretOK(k)
		s.Version += pick(r, "", "2")
		if !strings.HasSuffix(s.Version, "2") {
			s.Hosts = []string{"*.example.com"}
		}
		if r.IntN(4) == 0 {
			s.Problem = &record.Problem{Condition: "ResolvedRefs", Reason: "InvalidCertificateRef",
				Message: "not a certificate"}
		}
		return s, nil
	}
	return randomRoute(r, w, k)
}

// ofOther returns a key in another member cluster, which has no Gateways.
func ofOther(k record.Key) record.Key { k.Cluster = "d"; return k }

func randomExport(r *rand.Rand, k record.Key) record.Export {
	out := record.Export{Object: record.Object{Kind: "ServiceExport", Namespace: k.Namespace, Name: k.Name},
		Created: epoch.Add(time.Duration(r.IntN(3)) * time.Second), Headless: r.IntN(4) == 0, Managed: r.IntN(8) == 0}
	if r.IntN(5) == 0 {
		out.Problem = &record.Problem{Condition: "Valid", Reason: "NoService", Message: "m", Rule: -1}
		return out
	}
	if r.IntN(2) == 0 {
		at := gatewayKey("infra", "gw")
		at.Cluster = k.Cluster
		out.Entrance = &record.Entrance{Gateway: at, Network: pick(r, "n", "m"), Port: 15443,
			Addresses: []string{"192.0.2.1", "192.0.2.2"}[r.IntN(3):], Named: r.IntN(4) == 0}
		at.Name = "next"
		out.OtherEntrances = []record.Entrance{{Gateway: at, Port: 15443, Pending: r.IntN(2) == 0,
			Addresses: []string{pick(r, "192.0.2.2", "192.0.2.3")}, Named: r.IntN(4) == 0}}[r.IntN(2):]
	}
	backend := serviceKey(k.Namespace, k.Name)
	backend.Cluster = k.Cluster
	out.Ports = []record.ExportedPort{{Name: pick(r, "", "", "web"), Port: pick[int32](r, 80, 80, 81), Protocol: "TCP",
		HTTP2: r.IntN(4) == 0, WebSocket: r.IntN(4) == 0, Backend: &backend}}
	if r.IntN(4) == 0 {
		out.Ports = append(out.Ports, record.ExportedPort{Name: "more", Port: 90, Protocol: pick(r, "TCP", "SCTP")})
	}
	return out
}

func randomXBackend(r *rand.Rand, k record.Key) record.Policy {
	p := record.Policy{Object: record.Object{Kind: "XBackend", Namespace: k.Namespace, Name: "s1",
		UID: pick(r, "u1", "u2")}, Services: []string{"XBackend:s1"}}
	if r.IntN(3) > 0 {
		p.Pods = &record.Pods{Labels: map[string]string{"app": pick(r, "x", "y")}, Port: 80,
			Backends: []string{"XBackend:s1/80/x"}}
	}
	if r.IntN(3) == 0 {
		secret := secretKey("infra", pick(r, "cert1", "cert2"))
		p.Secret = &secret
	}
	return p
}

func randomGateway(r *rand.Rand, k record.Key) (any, []record.Key) {
	g := gatewayRecord(k, pick(r, "one", "one", "two"))
	var refs []record.Key
	for i := range r.IntN(5) {
		l := httpListener(fmt.Sprintf("l%d", i), pick(r, randomHosts...), pick[int32](r, 80, 80, 81))
		if r.IntN(3) == 0 {
			secret := secretKey("infra", pick(r, "cert1", "cert2"))
			l = httpsListener(l.Name, l.Hostname, pick[int32](r, 443, 443, 443, 80), secret)
			refs = append(refs, secret)
		}
		if r.IntN(3) == 0 {
			refs = append(refs, randomFilters(r, &l)...)
		}
		l.Allowed = pick(r, record.Allowed{From: "All"}, record.Allowed{From: "All"}, record.Allowed{From: "Same"},
			record.Allowed{From: "Selector", Selector: "team=x"}, record.Allowed{From: "None"})
		switch r.IntN(6) {
		case 0:
			l.Protocol = pick(r, "TCP", "UDP", "SCTP")
			l.Kinds, l.Hostname, l.SecretKeys, l.Filters = []string{l.Protocol + "Route"}, "", nil, nil
			if l.Protocol == "UDP" && l.Port == 81 {
				l.Port = 443 // that of HTTP/3
			}
		case 1:
			l.Protocol, l.Passthrough = "TLS", len(l.SecretKeys) == 0
			l.Port, l.Kinds, l.Filters = 443, []string{"TLSRoute"}, nil
		}
		if r.IntN(6) == 0 {
			l.Kinds = []string{"GRPCRoute"}
		}
		if r.IntN(8) == 0 {
			l = record.Listener{Name: l.Name, Port: 15443, Protocol: protocolEastWest}
		}
		g.Listeners = append(g.Listeners, l)
	}
	g.AllowedListeners = pick(r, nil, &record.Allowed{From: "All"}, &record.Allowed{From: "Same"},
		&record.Allowed{From: "Selector", Selector: "team=x"})
	if r.IntN(3) == 0 {
		ca := trustKey(pick(r, "ca1", "ca2"))
		g.Frontend = &record.Frontend{Default: &record.ClientValidation{Trust: []record.Key{ca},
			AllowInsecure: r.IntN(2) == 0}}
		refs = append(refs, ca)
		if r.IntN(2) == 0 {
			g.Frontend.PerPort = []record.PortValidation{{Port: 443}}
		}
	}
	g.Scope = pick(r, "", "", "All")
	if r.IntN(4) == 0 {
		secret := secretKey("infra", "cert1")
		g.Client, g.ClientKey = secretName(secret), &secret
		refs = append(refs, secret)
	}
	return g, refs
}

// listenerRefs returns the references that are made by listeners.
func listenerRefs(refs []record.Key) []record.Key {
	return filter(refs, func(k record.Key) bool { return k.Kind != record.KindTrust })
}

// randomFilters sets random filters of a listener, and returns the records that they refer to.
func randomFilters(r *rand.Rand, l *record.Listener) []record.Key {
	if r.IntN(4) == 0 {
		l.Filters = &record.Filters{Problems: []record.Problem{{Condition: pick(r, "Accepted", "ResolvedRefs"),
			Reason: "InvalidListenerFilter", Message: "m", Rule: -1}}}
		return nil
	}
	b := serviceKey(pick(r, "a", "b"), pick(r, randomServices...))
	l.Filters = filtersTo(b)
	return refsOf(b)
}

func randomRoute(r *rand.Rand, w *world, k record.Key) (any, []record.Key) {
	var hosts []string
	for range r.IntN(3) {
		if h := pick(r, randomHosts...); h != "" {
			hosts = append(hosts, h)
		}
	}
	parents := []record.Parent{}
	for range 1 + r.IntN(2) {
		p := parentOf(gatewayKey(pick(r, "infra", "a"), "gw"))
		if r.IntN(3) == 0 {
			p.Kind, p.Name = "ListenerSet", pick(r, "set1", "set2")
		}
		p.SectionName = pick(r, "", "", "l0", "l1", "nope")
		p.Port = pick[int32](r, 0, 0, 80, 443)
		parents = append(parents, p)
	}
	var rules []record.Rule
	var refs []record.Key
	for i := range 1 + r.IntN(2) {
		b := serviceKey(pick(r, "a", "b"), pick(r, randomServices...))
		refs = append(refs, refsOf(b)...)
		rules = append(rules, rule(w.t, k, i, b, pick(r, "prefix /", "exact /a", "prefix /a", "header /", "method /a",
			"regex /a.*")))
	}
	kind, _, _ := strings.Cut(k.Name, "/")
	if kind != "HTTPRoute" {
		rules, refs = randomStream(r)
	}
	if kind == "TCPRoute" || kind == "UDPRoute" {
		hosts = nil
	}
	if r.IntN(4) == 0 {
		parents = nil
	}
	out := routeRecord(k, hosts, parents, rules...)
	out.Scope = pick(r, "", "", "All")
	out.Object.Kind = kind
	out.Created = epoch.Add(time.Duration(r.IntN(3)) * time.Second)
	if r.IntN(8) == 0 {
		out.Problems = append(out.Problems, record.Problem{Condition: pick(r, "Accepted", "ResolvedRefs"),
			Reason: "BackendNotFound", Message: "m", Rule: pick(r, -1, 0)})
	}
	return out, refs
}

func randomStream(r *rand.Rand) ([]record.Rule, []record.Key) {
	var refs []record.Key
	out := record.Rule{}
	for range r.IntN(3) {
		share := record.Share{Weight: pick[uint32](r, 1, 9)}
		if r.IntN(4) > 0 {
			b := serviceKey(pick(r, "a", "b"), pick(r, randomServices...))
			share.Backend = &b
			refs = append(refs, refsOf(b)...)
		}
		out.Stream = append(out.Stream, share)
	}
	return []record.Rule{out}, refs
}
