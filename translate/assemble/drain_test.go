package assemble

import (
	"math/rand/v2"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// randomDrains changes the drain of one cluster, or forgets it, and returns all drains.
func randomDrains(r *rand.Rand, w *world) []record.Drain {
	d := record.Drain{Cluster: pick(r, "c", "d"), Percent: pick(r, 0, 30, 80, 100), Index: w.index + r.Uint64N(2)}
	var all []record.Drain
	for _, old := range w.drains {
		if old.Cluster != d.Cluster {
			all = append(all, old)
		}
	}
	if r.IntN(8) > 0 {
		all = append(all, d)
	}
	w.drains = all
	return all
}

// randomNetwork changes the pod network of a cluster.
func randomNetwork(r *rand.Rand, w *world) Change {
	k := record.Key{Kind: record.KindCluster, Name: pick(r, "c", "d")}
	if r.IntN(6) == 0 {
		return w.remove(k)
	}
	return w.put(k, record.ClusterLabels{Name: k.Name, OwnNetwork: r.IntN(2) == 0,
		Labels:    map[string]string{record.LabelNetwork: pick(r, "", "red", "red", "blue")},
		PodRanges: pick(r, nil, []string{"10.0.0.0/31"}, []string{"10.0.0.2/31", "10.1.0.0/16"})})
}

// sharedService adds a Service that the clusters c and d export, and that an HTTPRoute and a TCPRoute import.
func sharedService(t testing.TB) (w *world, s *State, endpoints []record.Key) {
	postgres := withProtocol(httpListener("tcp", "", 5432), "TCP")
	postgres.Kinds = []string{"TCPRoute"}
	w, s = start(t, httpListener("http", "", 80), postgres)
	own, imported := serviceKey("a", "s1"), serviceKey("a", "ServiceImport:s1")
	for member, address := range map[record.Key]string{own: "10.0.0.1", ofOther(own): "10.1.0.1"} {
		export := record.Key{Cluster: member.Cluster, Namespace: "a", Kind: record.KindExport, Name: "s1"}
		s.Apply(append(w.service(member), w.update(endpointsKey(member), assignmentOf(t, member, address)),
			w.put(export, record.Export{Ports: []record.ExportedPort{{Port: 80, Protocol: "TCP", Backend: &member}}})))
	}
	backend := backendRecord(imported)
	backend.Import = &record.Import{Service: "s1", Port: 80, Protocol: "TCP"}
	web, tcp := routeKey("a", "web"), routeKey("a", "")
	tcp.Name = "TCPRoute/r"
	stream := routeRecord(tcp, nil, []record.Parent{section("tcp", 5432)},
		record.Rule{Stream: []record.Share{{Backend: &imported, Weight: 1}}})
	stream.Object.Kind, stream.Object.Name = "TCPRoute", "r"
	s.Apply([]Change{w.put(imported, backend), w.put(endpointsKey(imported), record.Endpoints{Name: backend.Name}),
		w.put(tcp, stream, refsOf(imported)...),
		w.put(web, routeRecord(web, nil, []record.Parent{section("http", 80)}, rule(t, web, 0, imported, "prefix /")),
			refsOf(imported)...)})
	return w, s, []record.Key{endpointsKey(own), endpointsKey(ofOther(own))}
}

// TestDrainsAndEndpointsInAnyOrder: with both kinds of importing routes, a drain changes nothing but endpoints, those
// ahead of the log obey it, and the result is that of a State that was given everything at once.
func TestDrainsAndEndpointsInAnyOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	w, s, endpoints := sharedService(t)
	moved := 0
	for range 200 {
		s.Apply([]Change{randomNetwork(r, w)})
		for _, f := range s.SetDrains(randomDrains(r, w)).Fleets {
			for _, changed := range f.Resources {
				moved++
				if changed.Type != resource.Endpoints {
					t.Fatalf("a drain changes %s of type %v", changed.Name, changed.Type)
				}
			}
		}
		k := pick(r, endpoints...)
		v := assignmentOf(t, backendKey(k), pick(r, "10.2.0.1", "10.1.0.2"))
		v.Bytes, v.NotReady = pick(r, v.Bytes, v.Bytes, nil), pick(r, 0, 0, 9)
		next := w.update(k, v)
		ahead, err := s.UncommittedEndpoints(k, func(of record.Key) ([]byte, bool) { return next.Cur.Payload, of == k })
		if err != nil || len(ahead["c/infra/gw"]) != 2 {
			t.Fatalf("%v: %v", ahead, err)
		}
		s.Apply([]Change{next})
		for _, early := range ahead["c/infra/gw"] {
			committed, _ := s.Resource("c/infra/gw", resource.Endpoints, early.Name)
			same(t, "endpoints ahead of the log", committed.Bytes, early.Bytes)
		}
		full := w.state()
		full.Apply(w.all())
		sameState(t, s, full)
	}
	if moved < 200 {
		t.Errorf("drains changed only %d resources", moved)
	}
}
