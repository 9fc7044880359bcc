package assemble

import (
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestAheadIsWhatWillBeCommitted: endpoints ahead of the log are served exactly as they will be once they are
// committed, both for the cluster of a route and for a stream, whose single resource combines the endpoints of two
// backends.
func TestAheadIsWhatWillBeCommitted(t *testing.T) {
	postgres := withProtocol(httpListener("tcp", "", 5432), "TCP")
	postgres.Kinds = []string{"TCPRoute"}
	w, s := start(t, httpListener("http", "", 80), postgres)
	other := serviceKey("a", "other")
	assignment := func(k record.Key, address string) record.Endpoints { return assignmentOf(t, k, address) }
	stream := record.Rule{Stream: []record.Share{{Backend: &theService, Weight: 1}, {Backend: &other, Weight: 3}}}
	tcp := routeKey("a", "")
	tcp.Name = "TCPRoute/r"
	r := routeRecord(tcp, nil, []record.Parent{section("tcp", 5432)}, stream)
	r.Object.Kind, r.Object.Name = "TCPRoute", "r"
	s.Apply(append(w.service(other), w.update(endpointsKey(theService), assignment(theService, "10.0.0.1")),
		w.update(endpointsKey(other), assignment(other, "10.0.1.1")),
		w.put(tcp, r, append(refsOf(theService), refsOf(other)...)...)))
	addRoute(t, w, s, routeKey("a", "r"), nil, section("http", 80))

	payloads := map[record.Key][]byte{}
	ahead := func(k record.Key) ([]byte, bool) { p, ok := payloads[k]; return p, ok }
	changes := []Change{w.update(endpointsKey(theService), assignment(theService, "10.0.0.2")),
		w.update(endpointsKey(other), assignment(other, "10.0.1.2"))}
	for _, c := range changes {
		payloads[c.Key] = c.Cur.Payload
	}
	got := map[string][][]byte{}
	for _, c := range changes {
		byFleet, err := s.UncommittedEndpoints(c.Key, ahead)
		if err != nil || !slices.Equal(slices.Collect(maps.Keys(byFleet)), []string{"c/infra/gw"}) {
			t.Fatalf("%v: %v", byFleet, err)
		}
		for _, r := range byFleet["c/infra/gw"] {
			got[r.Name+" "+r.Version] = r.Bytes
		}
	}
	s.Apply(changes)
	want := map[string][][]byte{}
	for _, r := range s.Resources("c/infra/gw") {
		if r.Type == resource.Endpoints {
			want[r.Name+" "+r.Version] = r.Bytes
		}
	}
	if len(want) != 2 || !reflect.DeepEqual(got, want) {
		t.Errorf("ahead of the log\n%q\ncommitted\n%q", got, want)
	}
	payloads[endpointsKey(other)] = []byte("{")
	if _, err := s.UncommittedEndpoints(endpointsKey(theService), ahead); err == nil {
		t.Error("a payload that cannot be read is no error")
	}
}

func assignmentOf(t testing.TB, k record.Key, address string) record.Endpoints {
	t.Helper()
	name := record.ClusterName(k)
	b, err := envoy.Marshal(envoy.LoadAssignment(name, []envoy.Endpoint{{Address: address, Port: 80}}))
	if err != nil {
		t.Fatal(err)
	}
	return record.Endpoints{Name: name, Bytes: b}
}

// TestAheadInAnotherCluster: endpoints of another cluster are served ahead of the log to the fleets that import their
// Service.
func TestAheadInAnotherCluster(t *testing.T) {
	w, s := start(t, httpListener("http", "", 80))
	imported, member := serviceKey("a", "ServiceImport:s1"), ofOther(serviceKey("a", "s1"))
	backend := backendRecord(imported)
	backend.Import = &record.Import{Service: "s1", Port: 80, Protocol: "TCP"}
	k := routeKey("a", "imports")
	changes := append(w.service(member), w.update(endpointsKey(member), assignmentOf(t, member, "10.0.0.1")),
		w.put(ofOther(record.Key{Namespace: "a", Kind: record.KindExport, Name: "s1"}),
			record.Export{Ports: []record.ExportedPort{{Port: 80, Protocol: "TCP", Backend: &member}}}),
		w.put(imported, backend), w.put(endpointsKey(imported), record.Endpoints{Name: backend.Name}),
		w.put(k, routeRecord(k, nil, []record.Parent{section("http", 80)}, rule(t, k, 0, imported, "prefix /")),
			refsOf(imported)...))
	s.Apply(changes)
	next := w.update(endpointsKey(member), assignmentOf(t, member, "10.0.0.2"))
	got, err := s.UncommittedEndpoints(next.Key, func(k record.Key) ([]byte, bool) {
		return next.Cur.Payload, k == next.Key
	})
	if err != nil || len(got["c/infra/gw"]) != 1 {
		t.Fatalf("%v: %v", got, err)
	}
	s.Apply([]Change{next})
	for _, r := range s.Resources("c/infra/gw") {
		if r.Name == backend.Name && r.Type == resource.Endpoints && r.Version == got["c/infra/gw"][0].Version {
			return
		}
	}
	t.Errorf("ahead of the log %q is served, which is never committed", got["c/infra/gw"][0].Bytes)
}

// TestAheadBehindEastWestGateway: an east-west Gateway gets the endpoints of exported Services ahead of the log, and
// only those.
func TestAheadBehindEastWestGateway(t *testing.T) {
	w, s := start(t, record.Listener{Name: "services", Port: 15443, Protocol: protocolEastWest})
	exported, private := serviceKey("a", "s1"), serviceKey("a", "s2")
	s.Apply(append(append(w.service(exported), w.service(private)...),
		w.put(record.Key{Cluster: "c", Namespace: "a", Kind: record.KindExport, Name: "s1"},
			record.Export{Ports: []record.ExportedPort{{Port: 80, Protocol: "TCP", Backend: &exported}},
				Entrance: &record.Entrance{Gateway: gatewayKey("infra", "gw"), Port: 15443}})))
	for k, want := range map[record.Key]int{exported: 1, private: 0} {
		next := w.update(endpointsKey(k), assignmentOf(t, k, "10.0.0.2"))
		got, err := s.UncommittedEndpoints(next.Key, func(k record.Key) ([]byte, bool) {
			return next.Cur.Payload, k == next.Key
		})
		if err != nil || len(got["c/infra/gw"]) != want {
			t.Fatalf("endpoints of %s: %v, %v", k.Name, got, err)
		}
		s.Apply([]Change{next})
		for _, r := range got["c/infra/gw"] {
			if f := s.fleet("c/infra/gw"); f.resources[resourceKey{r.Type, r.Name}].Version != r.Version {
				t.Errorf("ahead of the log %q is served, which is never committed", r.Bytes)
			}
		}
	}
}

// TestPanicOnEndpointsAheadIsAnError: uncommitted endpoints belong to no record that could be set aside.
func TestPanicOnEndpointsAheadIsAnError(t *testing.T) {
	w, s := start(t, httpListener("http", "", 80))
	addRoute(t, w, s, routeKey("a", "r"), nil, section("http", 80))
	s.before = func(record.Key, *decoded) { panic("a bug") }
	out, err := s.UncommittedEndpoints(endpointsKey(theService), func(record.Key) ([]byte,
		bool) {
		return w.last[endpointsKey(theService)].Cur.Payload, true
	})
	if err == nil || len(out) > 0 {
		t.Errorf("%v, %v", out, err)
	}
}
