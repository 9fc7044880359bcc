package planner

import (
	"reflect"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// addPlaceholderEndpoints gives a ready endpoint to each port that the change adds to a Service with a selector.
// Kubernetes creates the EndpointSlices only after the change is applied, so a plan would otherwise predict status 503
// for every new Service.
func (c *change) addPlaceholderEndpoints() {
	for _, e := range c.events {
		c.notePodsOfPool(e)
		s, ok := e.Object.(*corev1.Service)
		if !ok || len(s.Spec.Selector) == 0 {
			continue
		}
		old, _ := c.liveObject(e.Ref()).(*corev1.Service)
		if old != nil && !equality.Semantic.DeepEqual(old.Spec.Selector, s.Spec.Selector) {
			c.addNote("%s selects other pods: the plan uses the endpoints that it has today", e.Ref())
		}
		if slice := placeholderSlice(s, old); len(slice.Ports) > 0 {
			c.events = append(c.events, event.Of(slice))
			c.addNote("%s is assumed to get a ready pod for its new ports", e.Ref())
		}
	}
}

// notePodsOfPool says what the plan assumes about the pods of a changed InferencePool.
func (c *change) notePodsOfPool(e event.Event) {
	pool, ok := e.Object.(*inferencev1.InferencePool)
	if !ok {
		return
	}
	old, _ := c.liveObject(e.Ref()).(*inferencev1.InferencePool)
	if pool.Annotations[record.AnnotationExport] != "" && (old == nil || old.Annotations[record.AnnotationExport] == "") {
		c.addNote("%s gets exported: the plan assumes that the east-west Gateway has an address", e.Ref())
	}
	switch {
	case old == nil:
		c.addNote("%s is assumed to get a ready pod", e.Ref())
	case !reflect.DeepEqual(old.Spec.Selector, pool.Spec.Selector),
		!reflect.DeepEqual(old.Spec.TargetPorts, pool.Spec.TargetPorts):
		c.addNote("%s selects other pods or ports: the plan uses the endpoints that it has today", e.Ref())
	}
}

// placeholderSlice returns an EndpointSlice for the ports that a Service has and its old version lacks. old may be nil.
func placeholderSlice(s, old *corev1.Service) *discoveryv1.EndpointSlice {
	slice := &discoveryv1.EndpointSlice{TypeMeta: metav1.TypeMeta{Kind: "EndpointSlice"},
		ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: s.Name + " (planned)",
			Labels: map[string]string{discoveryv1.LabelServiceName: s.Name}},
		AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints:   []discoveryv1.Endpoint{{Addresses: []string{"192.0.2.1"}}}} // reserved for documentation
	if len(s.Spec.IPFamilies) > 0 && s.Spec.IPFamilies[0] == corev1.IPv6Protocol {
		slice.AddressType, slice.Endpoints[0].Addresses[0] = discoveryv1.AddressTypeIPv6, "2001:db8::1"
	}
	known := map[string]corev1.Protocol{}
	if old != nil {
		for _, p := range old.Spec.Ports {
			known[p.Name] = p.Protocol
		}
	}
	for _, p := range s.Spec.Ports {
		if known[p.Name] != p.Protocol {
			slice.Ports = append(slice.Ports, discoveryv1.EndpointPort{Name: &p.Name, Protocol: &p.Protocol,
				Port: &p.Port})
		}
	}
	return slice
}

// sameServicePort compares two ports, except for the node port, which the API server assigns.
func sameServicePort(a, b corev1.ServicePort) bool {
	a.NodePort = b.NodePort
	return reflect.DeepEqual(a, b)
}

// sameEndpointSlice reports whether two objects are EndpointSlices with the same content.
func sameEndpointSlice(x, y event.Object) bool {
	a, isSlice := x.(*discoveryv1.EndpointSlice)
	b, bothAre := y.(*discoveryv1.EndpointSlice)
	sameLabel := func(label string) bool { return a.Labels[label] == b.Labels[label] }
	return isSlice && bothAre && sameLabel(discoveryv1.LabelServiceName) && sameLabel(fleetv1.LabelXBackend) &&
		sameLabel(fleetv1.LabelInferencePool) &&
		equality.Semantic.DeepEqual(a.Ports, b.Ports) && equality.Semantic.DeepEqual(a.Endpoints, b.Endpoints)
}
