package fleet

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// cluster reports whether the request is for a ClusterIP.
func (a Address) cluster() bool { return a.Refused == "" && a.Routability == "Cluster" }

// open reports whether one of the fleet's regular addresses may satisfy the request. An unsupported type must not
// restrict a fleet that is in use.
func (a Address) open() bool {
	return a.Routability == "" || a.Refused == "" && a.Routability != "Cluster"
}

// open reports whether the fleet may be exposed as its parameters specify. It must not be if every requested address
// has another routability (GEP-5093).
func (g Gateway) open() bool {
	return len(g.Addresses) == 0 || slices.ContainsFunc(g.Addresses, Address.open)
}

// services returns the Services of a Gateway: the main one, and one of type ClusterIP for each requested
// ClusterIP that the first does not provide. The address of a Service is immutable, and the cluster may reject it. So
// each requested value has its own Service, which is created, rejected and deleted independently.
func services(g Gateway, name string) []*corev1.Service {
	first := service(g, name)
	out := []*corev1.Service{first}
	if first.Spec.Type == corev1.ServiceTypeLoadBalancer && g.service().PerProtocol {
		out = perProtocol(first)
	}
	number := 0 // of requests without a value
	if first.Spec.Type == corev1.ServiceTypeClusterIP && g.open() {
		number++ // its ClusterIP satisfies the requests without a routability
	}
	for _, a := range g.Addresses {
		switch {
		case !a.cluster():
		case a.Value != "":
			out = append(out, clusterService(g, name, a.Value, a.Value))
		default:
			if number > 0 {
				out = append(out, clusterService(g, name, fmt.Sprintf("any %d", number), ""))
			}
			number++
		}
	}
	return out
}

// perProtocol divides a Service into one for TCP and one for UDP, and omits one without ports. The name depends on the
// protocol alone, so that a listener of the other protocol moves no address.
func perProtocol(s *corev1.Service) (out []*corev1.Service) {
	for _, protocol := range []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP} {
		one := s.DeepCopy()
		one.Spec.Ports = slices.DeleteFunc(one.Spec.Ports,
			func(p corev1.ServicePort) bool { return p.Protocol != protocol })
		if protocol == corev1.ProtocolUDP {
			one.Name = shortened(s.Name, s.Name+"/udp")
		}
		if len(one.Spec.Ports) > 0 {
			out = append(out, one)
		}
	}
	return out
}

func (g Gateway) service() v1alpha1.Service { return value(g.Parameters.Service, v1alpha1.Service{}) }

// clusterService returns a Service for one ClusterIP. An empty ip means any.
func clusterService(g Gateway, name, address, ip string) *corev1.Service {
	s := &corev1.Service{ObjectMeta: g.meta(name)}
	s.Name = shortened(name, name+"/"+address)
	s.Annotations[AnnotationAddress] = address
	s.Spec = corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP, ClusterIP: ip,
		Selector: map[string]string{LabelFleet: name}, Ports: servicePorts(g)}
	return s
}

// service returns the Gateway's main Service. The first requested IP address is passed to the load balancer, which
// alone knows whether it is available. The others become external IPs: nodes accept traffic for them if the network
// routes it there. Without a load balancer, all of them do.
func service(g Gateway, name string) *corev1.Service {
	p := g.service()
	s := &corev1.Service{ObjectMeta: g.meta(name)}
	s.Name = value(p.Name, name)
	for k, v := range p.Annotations {
		s.Annotations[k] = v
	}
	s.Annotations[AnnotationGateway] = g.Name
	delete(s.Annotations, AnnotationHash)
	delete(s.Annotations, AnnotationAddress)
	s.Spec.Type = value(p.Type, corev1.ServiceTypeLoadBalancer)
	if !g.open() {
		s.Spec.Type = corev1.ServiceTypeClusterIP
	}
	s.Spec.Selector = map[string]string{LabelFleet: name}
	s.Spec.Ports = servicePorts(g)
	s.Spec.IPFamilies, s.Spec.IPFamilyPolicy = p.IPFamilies, p.IPFamilyPolicy
	if s.Spec.Type != corev1.ServiceTypeClusterIP {
		s.Spec.ExternalTrafficPolicy = value(p.ExternalTrafficPolicy, "")
		fixNodePorts(s.Spec.Ports, g.grantedNodePorts())
	}
	addresses := g.static()
	if s.Spec.Type == corev1.ServiceTypeLoadBalancer {
		s.Spec.LoadBalancerClass, s.Spec.LoadBalancerSourceRanges = p.LoadBalancerClass, g.sourceRanges()
		if value(p.LoadBalancerIP, v1alpha1.On) == v1alpha1.Off {
			addresses = nil
		}
		if len(addresses) > 0 {
			//nolint:staticcheck // deprecated, and the only way that most load balancers know
			s.Spec.LoadBalancerIP, addresses = unlessAnnotated(addresses[0], s.Annotations), addresses[1:]
		}
	}
	if len(p.LoadBalancerSourceRanges) == 0 { // Nodes accept traffic for external IPs from anywhere.
		s.Spec.ExternalIPs = addresses
	}
	return s
}

// unlessAnnotated returns an IP address, or "" if MetalLB's annotation requests it already. MetalLB refuses a Service
// that has both the annotation and a loadBalancerIP. Addresses that differ are left for it to refuse.
func unlessAnnotated(address string, annotations map[string]string) string {
	list := cmp.Or(annotations["metallb.io/loadBalancerIPs"], annotations["metallb.universe.tf/loadBalancerIPs"])
	for item := range strings.SplitSeq(list, ",") {
		if ip, _ := netip.ParseAddr(strings.TrimSpace(item)); ip == netip.MustParseAddr(address) {
			return ""
		}
	}
	return address
}

// sourceRanges returns the source ranges without host bits, which Kubernetes may refuse.
func (g Gateway) sourceRanges() []string {
	out := slices.Clone(g.service().LoadBalancerSourceRanges)
	for i, cidr := range out {
		if prefix, err := netip.ParsePrefix(cidr); err == nil {
			out[i] = prefix.Masked().String()
		}
	}
	return out
}

// static returns the requested IP addresses for the load balancer and the network. Host names are not among them: only
// the load balancer can assign those.
func (g Gateway) static() []string {
	var out []string
	for _, a := range g.Addresses {
		if _, err := netip.ParseAddr(a.Value); err == nil && a.open() && a.Refused == "" {
			out = append(out, a.Value)
		}
	}
	return out
}

// servicePorts puts the closed ports last, because AWS's classic load balancer checks the health of the first port
// alone. The API server merges ports by number and protocol, so another order keeps their node ports.
func servicePorts(g Gateway) []corev1.ServicePort {
	closed := map[Port]int{}
	for _, p := range g.Closed {
		closed[p] = 1
	}
	sorted := slices.SortedFunc(slices.Values(g.Ports), func(a, b Port) int {
		return cmp.Or(closed[a]-closed[b], cmp.Compare(a.Number, b.Number), cmp.Compare(a.Protocol, b.Protocol))
	})
	var out []corev1.ServicePort
	for _, p := range slices.Compact(sorted) {
		prefix := "tcp"
		if p.Protocol == string(corev1.ProtocolUDP) {
			prefix = "udp"
		}
		out = append(out, corev1.ServicePort{
			Name: fmt.Sprintf("%s-%d", prefix, p.Number), Port: p.Number, Protocol: corev1.Protocol(p.Protocol),
			TargetPort: intstr.FromInt32(p.Number),
		})
	}
	return out
}
