package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/workqueue"
)

// memory is a fake cluster that stores objects as applied, and a fake group that stores states.
type memory struct {
	mu       sync.Mutex
	objects  map[string]Object
	writes   []string
	refuse   error
	denied   map[string]error // by the requested ClusterIP
	states   map[string]*State
	gateways map[string]Gateway
	decision map[string]Decision
	changed  func(namespace, gateway string)
}

func (m *memory) Follow(_ context.Context, changed func(string, string)) (View, error) {
	m.changed = changed
	return m, nil
}

func (m *memory) Of(namespace, gateway string) []Object {
	m.mu.Lock()
	defer m.mu.Unlock()
	var out []Object
	for _, o := range m.objects {
		if ns, name := o.GatewayOf(); ns == namespace && name == gateway {
			out = append(out, o)
		}
	}
	slices.SortFunc(out, func(a, b Object) int { return strings.Compare(a.id(), b.id()) })
	return out
}

func (m *memory) Gateways() [][2]string { return nil }

func (m *memory) Apply(_ context.Context, o Object, create bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.refuse != nil {
		return m.refuse
	}
	if _, there := m.objects[o.id()]; there == create {
		return errors.New("create is wrong")
	}
	m.writes = append(m.writes, "apply "+o.id())
	spec, _ := o["spec"].(map[string]any)
	if err := m.denied[text(spec["clusterIP"])]; err != nil {
		return err
	}
	m.put(o)
	return nil
}

func (m *memory) put(o Object) {
	raw, err := json.Marshal(o)
	if err != nil {
		panic(err)
	}
	var c Object
	if err := json.Unmarshal(raw, &c); err != nil {
		panic(err)
	}
	if old := m.objects[o.id()]; old["status"] != nil {
		c["status"] = old["status"]
	}
	m.objects[o.id()] = c
}

func (m *memory) Delete(_ context.Context, o Object) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes = append(m.writes, "delete "+o.id())
	delete(m.objects, o.id())
	return nil
}

// round reconciles the Gateway's fleet once, and returns the writes.
func (m *memory) round(p *Provisioner) []string {
	m.writes = nil
	p.reconcile(context.Background(), m, [2]string{"n", "g"})
	slices.Sort(m.writes)
	return m.writes
}

func newMemory() (*memory, *Provisioner) {
	m := &memory{objects: map[string]Object{}, states: map[string]*State{}, gateways: map[string]Gateway{},
		decision: map[string]Decision{}}
	m.set(Gateway{Cluster: "c", Namespace: "n", Name: "g", UID: "u", Class: "envoy", Ports: []Port{{80, "TCP"}}})
	return m, NewProvisioner(Config{
		Cluster: m, Install: install, Log: slog.New(slog.DiscardHandler), All: func() [][2]string { return nil },
		Decide: func(ns, name string) (Gateway, Decision) {
			return m.gateways[ns+"/"+name],
				m.decision[ns+"/"+name]
		},
		PublishedState: func(ns, name string) *State { return m.states[ns+"/"+name] },
		PublishState: func(_ context.Context, ns, name string, r *State) error {
			m.writes = append(m.writes, "tell")
			m.states[ns+"/"+name] = r
			return nil
		},
	})
}

func (m *memory) set(g Gateway) {
	g.Addresses = slices.Clone(g.Addresses) // tests modify their copy
	m.gateways["n/g"], m.decision["n/g"] = g, Run
}

// move changes the Gateway to a class that belongs to another controller.
func (m *memory) move(class string) {
	g := m.gateways["n/g"]
	g.Class = class
	m.gateways["n/g"], m.decision["n/g"] = g, Remove
}

func (m *memory) status(id string, status map[string]any) { m.objects[id]["status"] = status }

func (m *memory) pod(uid, ready string, more map[string]any) {
	meta := map[string]any{"namespace": "n", "name": uid, "uid": uid,
		"annotations": map[string]any{AnnotationGateway: "g"}}
	for k, v := range more {
		meta[k] = v
	}
	m.objects["Pod/"+uid] = Object{"kind": "Pod", "metadata": meta, "status": map[string]any{"hostIP": "192.0.2.7",
		"conditions": []any{map[string]any{"type": "Ready", "status": ready}}}}
}

func TestAnUnchangedGatewayCausesNoWrite(t *testing.T) {
	m, p := newMemory()
	if got := m.round(p); len(got) != 6 { // five objects, one state
		t.Fatalf("first: %q", got)
	}
	if got := m.round(p); len(got) != 0 {
		t.Errorf("second: %q", got)
	}
}

// TestFieldsOfOtherClientsAreKept: an autoscaler's replica count, a defaulted field and a user's annotation are kept.
// Fleetgate's own fields are corrected.
func TestFieldsOfOtherClientsAreKept(t *testing.T) {
	m, p := newMemory()
	g := m.gateways["n/g"]
	g.Parameters.Autoscaling = &v1alpha1.Autoscaling{MaxReplicas: 5}
	m.set(g)
	m.round(p)
	spec := m.objects["Deployment/g-envoy"]["spec"].(map[string]any)
	spec["replicas"], spec["revisionHistoryLimit"] = float64(4), float64(10)
	m.objects["Service/g-envoy"].metadata()["annotations"].(map[string]any)["theirs"] = "x"
	if got := m.round(p); len(got) != 0 {
		t.Errorf("a field of another client was overwritten: %q", got)
	}
	spec["selector"] = map[string]any{}
	if got := m.round(p); !slices.Equal(got, []string{"apply Deployment/g-envoy"}) {
		t.Errorf("a field of Fleetgate was not restored: %q", got)
	}
}

func TestNewListenerUpdatesOnlyTheService(t *testing.T) {
	m, p := newMemory()
	m.round(p)
	g := m.gateways["n/g"]
	g.Ports = append(g.Ports, Port{443, "TCP"})
	m.set(g)
	if got := m.round(p); !slices.Equal(got, []string{"apply Service/g-envoy"}) {
		t.Errorf("%q", got)
	}
}

// TestAnotherKindServesBeforeTheOldOneGoes: the old Envoys stay until the new ones are available.
func TestAnotherKindServesBeforeTheOldOneGoes(t *testing.T) {
	m, p := newMemory()
	m.round(p)
	g := m.gateways["n/g"]
	g.Parameters.Kind = new(v1alpha1.KindDaemonSet)
	m.set(g)
	if got := m.round(p); !slices.Equal(got, []string{"apply DaemonSet/g-envoy",
		"delete PodDisruptionBudget/g-envoy"}) {
		t.Errorf("at once: %q", got)
	}
	m.status("DaemonSet/g-envoy", map[string]any{"numberAvailable": float64(1)})
	if got := m.round(p); !slices.Equal(got, []string{"delete Deployment/g-envoy"}) {
		t.Errorf("once it serves: %q", got)
	}
}

// TestAnotherClassServesBeforeTheOldOneGoes: the old Envoys stay until the new ones are available, and so does the
// Service through which clients reach them.
func TestAnotherClassServesBeforeTheOldOneGoes(t *testing.T) {
	m, p := newMemory()
	m.round(p)
	g := m.gateways["n/g"]
	g.Class = "other"
	m.set(g)
	if got := m.round(p); len(got) != 5 || m.objects["Deployment/g-other"] == nil ||
		m.objects["Service/g-envoy"] == nil {
		t.Errorf("at once: %q", got)
	}
	m.status("Deployment/g-other", map[string]any{"availableReplicas": float64(1)})
	if got := m.round(p); len(got) != 5 || m.objects["Deployment/g-envoy"] != nil ||
		m.objects["Service/g-envoy"] != nil {
		t.Errorf("once it serves: %q", got)
	}
}

// TestZeroReplicasAreNotWaitedFor: with 0 desired replicas, there is no new Envoy to wait for.
func TestZeroReplicasAreNotWaitedFor(t *testing.T) {
	m, p := newMemory()
	g := m.gateways["n/g"]
	g.Parameters.Kind = new(v1alpha1.KindDaemonSet)
	m.set(g)
	m.round(p)
	m.status("DaemonSet/g-envoy", map[string]any{"numberAvailable": float64(3)})
	g.Parameters = v1alpha1.EnvoyFleetSpec{Replicas: new(int32(0))}
	m.set(g)
	m.round(p)
	if got := m.round(p); m.objects["DaemonSet/g-envoy"] != nil {
		t.Errorf("the old Envoys are still there: %q", got)
	}
}

func TestTheRowFollowsPodsAndTheService(t *testing.T) {
	m, p := newMemory()
	m.round(p)
	m.pod("b", "True", nil)
	m.pod("a", "True", nil)
	m.pod("starting", "False", nil)
	m.pod("leaving", "True", map[string]any{"deletionTimestamp": "2026-01-01T00:00:00Z"})
	m.status("Service/g-envoy",
		map[string]any{"loadBalancer": map[string]any{"ingress": []any{map[string]any{"hostname": "lb.example"},
			map[string]any{"ip": "192.0.2.1"}}}})
	m.round(p)
	state := m.states["n/g"]
	if state == nil || !slices.Equal(state.Proxies, []string{"a", "b"}) ||
		!slices.Equal(state.Addresses, []string{"192.0.2.1", "lb.example"}) || state.Problem != "" {
		t.Errorf("%+v", state)
	}
	if got := m.round(p); len(got) != 0 {
		t.Errorf("published again: %q", got)
	}
}

// TestTheRowFollowsPodsOfAFleetThatIsKept: with invalid parameters the fleet does not change, but its pods still do,
// and a route must not wait for a pod that no longer exists.
func TestTheRowFollowsPodsOfAFleetThatIsKept(t *testing.T) {
	m, p := newMemory()
	m.pod("a", "True", nil)
	m.round(p)
	m.decision["n/g"] = Keep
	delete(m.objects, "Pod/a")
	m.pod("b", "True", nil)
	if got := m.round(p); !slices.Equal(got, []string{"tell"}) || !slices.Equal(m.states["n/g"].Proxies, []string{"b"}) {
		t.Errorf("%q, state %+v", got, m.states["n/g"])
	}
	if got := m.round(p); len(got) != 0 {
		t.Errorf("published again: %q", got)
	}
}

// A restored group has no states, and would never learn that of a fleet whose parameters are invalid.
func TestAKeptFleetGetsItsStateBack(t *testing.T) {
	m, p := newMemory()
	m.decision["n/g"] = Keep
	if m.round(p); m.states["n/g"] != nil {
		t.Errorf("a fleet that has never run has the state %+v", m.states["n/g"])
	}
	m.decision["n/g"] = Run
	m.round(p)
	m.pod("a", "True", nil)
	m.objects["Service/g-envoy"]["status"] = map[string]any{
		"loadBalancer": map[string]any{"ingress": []any{map[string]any{"ip": "192.0.2.1"}}}}
	m.decision["n/g"] = Keep
	delete(m.states, "n/g")
	got := m.round(p)
	state := m.states["n/g"]
	if !slices.Equal(got, []string{"tell"}) || !slices.Equal(state.Proxies, []string{"a"}) ||
		!slices.Equal(state.Addresses, []string{"192.0.2.1"}) {
		t.Errorf("%q, state %+v", got, state)
	}
	delete(m.objects, "Service/g-envoy")
	if m.round(p); len(m.states["n/g"].Addresses) > 0 {
		t.Errorf("the address outlasts its Service: %+v", m.states["n/g"])
	}
}

func TestAddressesOfServicesWithoutALoadBalancer(t *testing.T) {
	m, p := newMemory()
	for kind, want := range map[string][]string{"NodePort": {"192.0.2.7", "198.51.100.1"},
		"ClusterIP": {"10.0.0.9", "198.51.100.1"}} {
		m.round(p)
		m.pod("a", "True", nil)
		s := m.objects["Service/g-envoy"]
		spec := s["spec"].(map[string]any)
		spec["type"], spec["clusterIP"], spec["externalIPs"] = kind, "10.0.0.9", []any{"198.51.100.1"}
		if got := addresses(s, m.Of("n", "g"), false); !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", kind, got, want)
		}
	}
}

// TestClusterIPs: the state lists ClusterIPs if the Gateway requests one, or if the fleet has no other addresses.
func TestClusterIPs(t *testing.T) {
	cluster, anyOf := Address{Type: "IPAddress", Routability: "Cluster"}, Address{Type: "IPAddress"}
	clusterIP := &v1alpha1.EnvoyFleetSpec{Service: &v1alpha1.Service{Type: new(corev1.ServiceTypeClusterIP)}}
	for _, c := range []struct {
		failure    string
		asked      []Address
		parameters *v1alpha1.EnvoyFleetSpec
		addresses  string
		clusterIPs string
	}{
		{"nobody asks for the load balancer's own ClusterIP", nil, nil, "192.0.2.1", ""},
		{"an unsupported routability is no wish for a ClusterIP",
			[]Address{anyOf, {Type: "IPAddress", Routability: "a.example/b", Refused: "no"}}, nil, "192.0.2.1", ""},
		{"one of each", []Address{cluster, anyOf}, nil, "192.0.2.1", "10.0.0.1"},
		{"a fleet without a load balancer says so", nil, clusterIP, "10.0.0.1", "10.0.0.1"},
		{"who asks for nothing has its own, so there is another", []Address{anyOf, cluster}, clusterIP, "10.0.0.1",
			"10.0.0.1 10.0.0.2"},
		{"two", []Address{cluster, cluster}, nil, "10.0.0.1", "10.0.0.1 10.0.0.2"},
	} {
		m, p := newMemory()
		g := m.gateways["n/g"]
		g.Addresses = c.asked
		if c.parameters != nil {
			g.Parameters = *c.parameters
		}
		m.set(g)
		m.round(p)
		number := 0
		for _, o := range m.Of("n", "g") {
			if spec, _ := m.objects[o.id()]["spec"].(map[string]any); o.Kind() == kindService {
				number++
				spec["clusterIP"] = fmt.Sprintf("10.0.0.%d", number)
			}
		}
		m.status("Service/g-envoy",
			map[string]any{"loadBalancer": map[string]any{"ingress": []any{map[string]any{"ip": "192.0.2.1"}}}})
		m.round(p)
		if state := m.states["n/g"]; strings.Join(state.Addresses, " ") != c.addresses ||
			strings.Join(state.ClusterIPs, " ") != c.clusterIPs || state.Refused != nil || state.Problem != "" {
			t.Errorf("%s: %+v", c.failure, state)
		}
	}
}

// TestRejectedAddressDoesNotBlockTheFleet: a rejected address is not a problem of the fleet. It is reported and
// retried, and another value leads to another Service.
func TestRejectedAddressDoesNotBlockTheFleet(t *testing.T) {
	m, p := newMemory()
	g := m.gateways["n/g"]
	g.Addresses = []Address{{Type: "IPAddress"}, {Type: "IPAddress", Value: "192.0.2.9", Routability: "Cluster"}}
	m.set(g)
	m.denied = map[string]error{"192.0.2.9": errors.New("not in the range")}
	m.round(p)
	state := m.states["n/g"]
	if state.Problem != "" || !slices.Equal(state.Refused, []string{"192.0.2.9: not in the range"}) ||
		m.objects["Service/g-envoy"] == nil || m.objects["Deployment/g-envoy"] == nil {
		t.Errorf("%+v", state)
	}
	if got := m.round(p); len(got) != 0 {
		t.Errorf("retried without backoff: %q", got)
	}
	p.Add("n", "g")
	if due := p.Due(); len(due) != 1 {
		t.Errorf("the fleet waits for the address: %v", due)
	}
	g.Addresses[1].Value = "10.0.0.9"
	m.set(g)
	got := m.round(p)
	if state := m.states["n/g"]; len(got) != 2 || state.Refused != nil {
		t.Errorf("%q, state %+v", got, state)
	}
	m.round(p)
	if state := m.states["n/g"]; !slices.Equal(state.ClusterIPs, []string{"10.0.0.9"}) {
		t.Errorf("%+v", state)
	}
	g.Addresses[1].Value = "10.0.0.10"
	m.set(g)
	if got := m.round(p); len(got) != 3 || !strings.HasPrefix(got[0], "apply Service/g-envoy-") ||
		!strings.HasPrefix(got[1], "delete Service/g-envoy-") {
		t.Errorf("another value: %q", got)
	}
}

// TestFailureIsReportedOnceAndRetried: a failure is reported in the state, and so in the Gateway's status, where its
// author looks.
func TestFailureIsReportedOnceAndRetried(t *testing.T) {
	m, p := newMemory()
	m.refuse = errors.New("exceeded quota: raise it")
	first, second := slices.Clone(m.round(p)), m.round(p)
	if !slices.Contains(first, "tell") || slices.Contains(second, "tell") ||
		!strings.Contains(m.states["n/g"].Problem, "exceeded quota") {
		t.Errorf("%q, then %q, state %+v", first, second, m.states["n/g"])
	}
	p.Add("n", "g")
	if due := p.Due(); len(due) != 0 {
		t.Errorf("retried without backoff")
	}
	m.refuse = nil
	m.round(p)
	if r := m.states["n/g"]; r.Problem != "" || len(m.objects) != 5 {
		t.Errorf("%+v, %d objects", r, len(m.objects))
	}
}

// TestTheFleetOfAnotherInstallStays: the Gateway's new controller may be another Fleetgate installation. Its objects
// look like this one's, but have the Gateway's new class.
func TestTheFleetOfAnotherInstallStays(t *testing.T) {
	m, p := newMemory()
	m.round(p)
	m.move("theirs")
	theirs, err := Render(m.gateways["n/g"], install)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range theirs {
		m.put(o)
	}
	for range 2 {
		m.round(p)
		if len(m.objects) != len(theirs) || m.objects["Deployment/g-theirs"] == nil {
			t.Errorf("%d objects are left, want the %d of the other install", len(m.objects), len(theirs))
		}
	}
}

// TestUndecidedFleetIsRetried: a Gateway's record may be deleted before this replica learns what happened to the
// Gateway, and no later event concerns the fleet. So only a retry can resolve it.
func TestUndecidedFleetIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, p := newMemory()
		m.round(p)
		m.decision["n/g"] = Unknown
		if got := m.round(p); len(got) != 0 || len(p.Due()) != 0 {
			t.Errorf("at once: %q", got)
		}
		time.Sleep(workqueue.Longest)
		if due := p.Due(); len(due) != 1 {
			t.Errorf("not retried: %v", due)
		}
		p.Add("n", "g")
		if due := p.Due(); len(due) != 1 {
			t.Errorf("changes wait for the retry: %v", due)
		}
		m.move("theirs")
		if got := m.round(p); len(got) != 6 {
			t.Errorf("once it is decided: %q", got)
		}
		time.Sleep(2 * workqueue.Longest)
		if due := p.Due(); len(due) != 0 {
			t.Errorf("retried although it is decided: %v", due)
		}
	})
}

func TestUnknownIsNotAbsent(t *testing.T) {
	m, p := newMemory()
	m.round(p)
	for _, c := range []struct {
		decision Decision
		writes   int
		state    bool
	}{
		{Keep, 0, true}, {Unknown, 0, true}, {Forget, 1, false}, {Run, 1, true}, {Remove, 6, false},
	} {
		m.decision["n/g"] = c.decision
		if c.decision == Remove {
			m.move("theirs")
		}
		if got := m.round(p); len(got) != c.writes || (m.states["n/g"] != nil) != c.state {
			t.Errorf("decision %d: %q, state %+v", c.decision, got, m.states["n/g"])
		}
	}
	if len(m.objects) != 0 {
		t.Errorf("objects left for another controller's Gateway: %v", m.objects)
	}
}
