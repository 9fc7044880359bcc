package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/event"
)

// member is a member cluster, stored as the list of all changes of its objects.
type member struct {
	mu      sync.Mutex
	changes []event.Event
	times   []time.Time   // of the changes
	changed chan struct{} // closed at the next change
	version int

	slow     atomic.Bool  // a fifth of all requests wait 5 to 15 s
	broken   atomic.Bool  // unusedKind cannot be listed
	requests atomic.Int64 // lists so far
}

// request waits until the API server answers a list of a kind, "" = of all that it can list. It reports false if ctx
// ends first.
func (m *member) request(ctx context.Context, kind string) bool {
	if n := m.requests.Add(1); m.slow.Load() && n%5 == 0 {
		sleep(ctx, time.Duration(5+n%11)*time.Second)
	}
	for kind == unusedKind && m.broken.Load() && ctx.Err() == nil {
		sleep(ctx, time.Second)
	}
	return ctx.Err() == nil
}

// name identifies an object.
type name struct{ kind, namespace, name string }

func nameOf(e event.Event) name { return name{e.Kind, e.Namespace, e.Name} }

// newMember returns a cluster with one route, one Service and its endpoints in each namespace. Routes may refer to
// Services in any namespace.
func newMember(r *rand.Rand) *member {
	m := &member{changed: make(chan struct{})}
	m.set(object("GatewayClass", "",
		&gatewayv1.GatewayClass{Spec: gatewayv1.GatewayClassSpec{ControllerName: controller}}))
	for _, ns := range namespaces {
		m.set(object("ReferenceGrant", ns, grant()))
		m.putService(ns)
		m.putEndpoints(ns)
		m.putRoute(ns, r)
	}
	return m
}

const controller = "example.com/fleetgate"

// object returns the event for a created or changed object. Each namespace has one object of each kind.
func object(kind, namespace string, o event.Object) event.Event {
	o.SetNamespace(namespace)
	o.SetName("x")
	return event.Event{Kind: kind, Namespace: namespace, Name: "x", Object: o}
}

func grant() *gatewayv1.ReferenceGrant {
	g := &gatewayv1.ReferenceGrant{Spec: gatewayv1.ReferenceGrantSpec{
		To: []gatewayv1.ReferenceGrantTo{{Kind: "Service"}}}}
	for _, ns := range namespaces {
		from := gatewayv1.ReferenceGrantFrom{Group: gatewayv1.GroupName, Kind: "HTTPRoute",
			Namespace: gatewayv1.Namespace(ns)}
		g.Spec.From = append(g.Spec.From, from)
	}
	return g
}

func (m *member) set(e event.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.changes, m.times = append(m.changes, e), append(m.times, time.Now())
	close(m.changed)
	m.changed = make(chan struct{})
}

// next returns a number that no object has used.
func (m *member) next() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.version++
	return m.version
}

// putRoute writes the next version of a route. Its backend is the Service of a random namespace.
func (m *member) putRoute(ns string, r *rand.Rand) {
	port := gatewayv1.PortNumber(80)
	to := gatewayv1.Namespace(namespaces[r.IntN(keys)])
	backend := gatewayv1.BackendObjectReference{Namespace: &to, Name: "x", Port: &port}
	n := m.next()
	m.set(object("HTTPRoute", ns, &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Generation: int64(n)},
		Spec: gatewayv1.HTTPRouteSpec{
			CommonRouteSpec: gatewayv1.CommonRouteSpec{ParentRefs: []gatewayv1.ParentReference{{Name: "x"}}},
			Hostnames:       []gatewayv1.Hostname{gatewayv1.Hostname(hostOf(ns))},
			Rules: []gatewayv1.HTTPRouteRule{
				{Filters: versionFilter(n), BackendRefs: []gatewayv1.HTTPBackendRef{
					{BackendRef: gatewayv1.BackendRef{BackendObjectReference: backend}}}}},
		}}))
}

// hostOf returns the hostname of the route in a namespace.
func hostOf(namespace string) string { return namespace + ".example" }

func (m *member) putService(ns string) {
	m.set(object("Service", ns,
		&corev1.Service{Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80,
			Protocol: corev1.ProtocolTCP}}}}))
}

// putEndpoints replaces the pod behind the Service of a namespace.
func (m *member) putEndpoints(ns string) {
	n, port, protocol := m.next(), int32(8080), corev1.ProtocolTCP
	m.set(object("EndpointSlice", ns,
		&discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Generation: int64(n), Labels: map[string]string{
			discoveryv1.LabelServiceName: "x"}},
			AddressType: discoveryv1.AddressTypeIPv4,
			Ports:       []discoveryv1.EndpointPort{{Port: &port, Protocol: &protocol}},
			Endpoints: []discoveryv1.Endpoint{{Addresses: []string{fmt.Sprintf("10.%d.%d.%d", n>>16, n>>8&255,
				n&255)}}}}))
}

// deleteRoute deletes a route in the first half of the namespaces. The other routes are never deleted.
func (m *member) deleteRoute(r *rand.Rand) {
	m.set(event.Event{Kind: "HTTPRoute", Namespace: namespaces[r.IntN(keys/2)], Name: "x"})
}

// change makes a random change in one namespace, as a user or a controller would.
func (m *member) change(r *rand.Rand) {
	ns := namespaces[r.IntN(keys)]
	switch r.IntN(10) {
	case 0:
		m.deleteRoute(r)
	case 1:
		m.set(event.Event{Kind: "Service", Namespace: ns, Name: "x"})
	case 2, 3:
		m.putService(ns)
	case 4, 5, 6:
		m.putEndpoints(ns)
	default:
		m.putRoute(ns, r)
	}
}

// list returns the objects that exist after the first n changes, and n. A negative n means all changes.
func (m *member) list(n int) ([]event.Event, int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n < 0 {
		n = len(m.changes)
	}
	var out []event.Event
	last := map[name]int{}
	for i, e := range m.changes[:n] {
		last[nameOf(e)] = i
	}
	for i, e := range m.changes[:n] {
		if last[nameOf(e)] == i && e.Object != nil {
			out = append(out, e)
		}
	}
	return out, n
}

// kept reports whether an object was never deleted after the first n changes.
func (m *member) kept(o name, n int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.ContainsFunc(m.changes[n:], func(e event.Event) bool {
		return nameOf(e) == o &&
			e.Object == nil
	})
}

// deletedAfter reports whether a route was deleted after it had a generation.
func (m *member) deletedAfter(o name, generation int64) bool {
	m.mu.Lock()
	at := slices.IndexFunc(m.changes, func(e event.Event) bool {
		return nameOf(e) == o && e.Object != nil && e.Object.GetGeneration() == generation
	})
	m.mu.Unlock()
	return !m.kept(o, max(at, 0))
}

// countAt returns the number of changes up to a time.
func (m *member) countAt(t time.Time) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return sort.Search(len(m.times), func(i int) bool { return m.times[i].After(t) })
}

// between returns the changes after the first from, up to the first to, and a channel that is closed at the next one.
// more reports whether there are later ones already.
func (m *member) between(from, to int) (_ []event.Event, more bool, changed <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	to = max(from, to)
	return slices.Clone(m.changes[from:to]), to < len(m.changes), m.changed
}
