// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// stream is an entry of the ConfigMap of TCP or UDP services.
type stream struct {
	notes    *convert.Notes
	protocol corev1.Protocol
	target   int32   // the port on which nginx listens
	ports    []int32 // the ports on which clients reach it, which the Gateway's listeners get
	backend  convert.Port
	number   int32 // the backend's port
	// These are true if the client sends a PROXY header, and if the backend gets one.
	readsProxy, sendsProxy bool
}

// streamDifferences says how a converted stream differs, by its protocol.
var streamDifferences = map[corev1.Protocol]string{
	corev1.ProtocolTCP: "a silent connection stays open, whatever proxy-stream-timeout says",
	corev1.ProtocolUDP: "a session ends when it is silent, whatever proxy-stream-responses says",
}

// readStreams reads the ConfigMaps that --tcp-services-configmap and --udp-services-configmap name.
func (c *conversion) readStreams(k *controller) {
	for _, protocol := range []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP} {
		flag := strings.ToLower(string(protocol)) + "-services-configmap"
		namespace, name := qualified(k.args[flag], "")
		switch o, found := c.in.Get("", "ConfigMap", namespace, name); {
		case name == "", k.hides(namespace, k.notes, "--"+flag):
		case !found && k.Source == "":
			k.ignore("--"+flag, "the cluster has no such ConfigMap")
		case !found:
			k.lose("--"+flag, "the input lacks the ConfigMap "+k.args[flag]+", so its ports are not served. Add it")
		case o.Doubt != "":
			c.out.About(o).NotConverted("", o.Doubt)
		default:
			data, _ := o.Object["data"].(Map)
			for _, key := range slices.Sorted(maps.Keys(data)) {
				c.readStream(k, &stream{notes: c.out.About(o), protocol: protocol}, key, scalar(data[key]))
			}
		}
	}
}

// readStream reads the entry PORT: NAMESPACE/SERVICE:PORT[:PROXY[:PROXY]].
func (c *conversion) readStream(k *controller, s *stream, key, value string) {
	port, err := strconv.ParseUint(key, 10, 16)
	parts := strings.Split(value, ":")
	s.target = int32(port)
	if err != nil || k.isReserved(s.target) || len(parts) < 2 ||
		strings.Count(parts[0], "/") != 1 {
		s.notes.NoEffect(key, "ingress-nginx ignores it, since its port is reserved or its value is invalid")
		return
	}
	if namespace, _ := qualified(parts[0], ""); k.hides(namespace, s.notes, key) {
		return
	}
	if s.protocol == corev1.ProtocolTCP {
		s.readsProxy = len(parts) > 2 && strings.EqualFold(parts[2], "PROXY")
		s.sendsProxy = len(parts) == 4 && strings.EqualFold(parts[3], "PROXY")
	}
	if err := c.findStreamBackend(s, parts[0], parts[1]); err != nil {
		s.notes.NotConverted(key, "it is not served, because "+err.Error())
		return
	}
	if s.protocol == corev1.ProtocolTCP && s.readsProxy != k.proxyProtocol() {
		s.notes.NotConverted(key, "it is not served, because the PROXY protocol is on for all TCP ports of a Gateway "+
			"or for none. Give this port a Gateway of its own")
		return
	}
	k.streams = append(k.streams, s)
}

// isReserved reports whether ingress-nginx uses a port itself.
func (w workload) isReserved(port int32) bool {
	for flag, usual := range map[string]string{"http-port": "80", "https-port": "443", "healthz-port": "10254",
		"ssl-passthrough-proxy-port": "442", "default-server-port": "8181", "profiler-port": "10245",
		"status-port": "10246", "stream-port": "10247"} {
		if cmp.Or(w.args[flag], usual) == fmt.Sprint(port) {
			return true
		}
	}
	return port == 0
}

func (c *conversion) findStreamBackend(s *stream, service, port string) error {
	s.backend.Namespace, s.backend.Service = qualified(service, "")
	spec, _ := c.service(s.backend.Namespace, &networkingv1.IngressServiceBackend{Name: s.backend.Service})
	number, _ := strconv.ParseUint(port, 10, 16)
	i := slices.IndexFunc(spec.Ports, func(p corev1.ServicePort) bool {
		return cmp.Or(p.Protocol, corev1.ProtocolTCP) == s.protocol && (p.Name == port || p.Port == int32(number))
	})
	switch {
	case spec.Type == corev1.ServiceTypeExternalName:
		return errors.New("a route cannot lead to an ExternalName. Create a Service with an EndpointSlice")
	case i >= 0:
		s.number, s.backend.Name = spec.Ports[i].Port, spec.Ports[i].Name
	case number == 0 || s.sendsProxy: // The policy for the PROXY header needs the name of the port.
		return fmt.Errorf("the input lacks the port %s of the Service %s. Add it", port, service)
	default:
		s.number = int32(number)
	}
	return nil
}

// exposeStream gives a port of the controller's Service to the stream that it leads to. It reports whether there is
// one.
func (k *controller) exposeStream(p corev1.ServicePort) bool {
	for _, s := range k.streams {
		if s.protocol == cmp.Or(p.Protocol, corev1.ProtocolTCP) && s.target == k.targetOf(p) &&
			(s.protocol == corev1.ProtocolUDP || p.Port != 80 && p.Port != 443) {
			s.ports = append(s.ports, p.Port)
			return true
		}
	}
	return false
}

// exposeStreamsOnNodes exposes each stream whose port the controller's pods open on all addresses of their nodes.
func (k *controller) exposeStreamsOnNodes() {
	for _, s := range k.streams {
		if k.hostNetwork {
			s.ports = []int32{s.target}
		}
		for _, p := range k.ports {
			if !k.hostNetwork && onAllAddresses(p) && p.ContainerPort == s.target &&
				cmp.Or(p.Protocol, corev1.ProtocolTCP) == s.protocol {
				s.ports = append(s.ports, p.HostPort)
			}
		}
	}
}

// noteStreamSnippet remembers the first Ingress with a stream-snippet. ingress-nginx pastes them all into the one block
// that has the TCP and UDP services.
func (c *conversion) noteStreamSnippet(ing *ingress) {
	if c.streamSnippet == "" && ing.own("stream-snippet") {
		c.streamSnippet = ing.object.String()
	}
}

// assignStreams attaches the TCP and UDP services to the first Gateway that has no settings of its own.
func (c *conversion) assignStreams(all []*ingress) {
	if c.controller.own("stream-snippet") {
		c.streamSnippet = "the ConfigMap"
	}
	for _, ing := range all {
		c.noteStreamSnippet(ing)
	}
	served := withoutRefused(c.controller.streams, c.whyClosed)
	if slices.ContainsFunc(served, func(s *stream) bool { return s.sendsProxy }) {
		served = withoutRefused(served, c.findPortUsers(all, served).conflict)
	}
	if len(served) == 0 {
		return
	}
	g := c.plainGateway()
	room := maxListeners - g.ownListeners()
	g.streams = withoutRefused(served, func(s *stream) string {
		if len(s.ports) > room {
			return fmt.Sprintf("a Gateway has at most %d listeners. Add a ListenerSet and a route", maxListeners)
		}
		room -= len(s.ports)
		return ""
	})
	for _, s := range g.streams {
		s.notes.Different(fmt.Sprint(s.target), streamDifferences[s.protocol])
	}
}

// withoutRefused reports and leaves out the streams for which why gives a reason.
func withoutRefused(all []*stream, why func(*stream) string) (served []*stream) {
	for _, s := range all {
		if reason := why(s); reason != "" {
			s.notes.NotConverted(fmt.Sprint(s.target), "it is not served, because "+reason)
		} else {
			served = append(served, s)
		}
	}
	return served
}

// whyClosed says why a listener for a stream could admit clients that nginx does not, or returns "".
func (c *conversion) whyClosed(s *stream) string {
	k := c.controller
	switch {
	case s.ports == nil && slices.ContainsFunc(k.ports, s.isBoundAt):
		return "its hostPort is open only on its hostIP. If more clients may reach it, add a listener and a route"
	case s.ports == nil:
		return "the Service of ingress-nginx has no port for it. If clients reach it in another way, add a listener " +
			"and a route"
	case c.streamSnippet != "":
		return "the stream-snippet of " + c.streamSnippet + " may restrict all TCP and UDP services. Remove it from " +
			"the input if it does not, or add a listener, a route and a policy"
	case s.protocol == corev1.ProtocolUDP && k.balancer.allowed != nil:
		return "no AccessPolicy can apply loadBalancerSourceRanges to UDP. If your load balancer does, add a " +
			"listener and a route"
	}
	return ""
}

// isBoundAt reports whether a port of the pods opens the stream on one address of the node.
func (s *stream) isBoundAt(p corev1.ContainerPort) bool {
	return p.ContainerPort == s.target && p.HostPort != 0 && !onAllAddresses(p)
}

// plainGateway returns the first Gateway without a profile, which it adds if there is none.
func (c *conversion) plainGateway() *gateway {
	if i := slices.IndexFunc(c.gateways, func(g *gateway) bool { return g.profile == profile{} }); i >= 0 {
		return c.gateways[i]
	}
	return c.newGateway(&class{name: c.controller.class()}, profile{}, nil)
}

func (s *stream) listenerName(port int32) string {
	return fmt.Sprintf("%s-%d", strings.ToLower(string(s.protocol)), port)
}

// streamListeners returns the listeners of the streams. Each takes routes only from the namespace of its backend.
func (g *gateway) streamListeners() (out []Map) {
	for _, s := range g.streams {
		for _, port := range s.ports {
			out = append(out, Map{"name": s.listenerName(port), "protocol": s.protocol, "port": port,
				"allowedRoutes": routesFrom([]string{s.backend.Namespace})})
		}
	}
	return out
}

func (c *conversion) writeStreams(g *gateway) {
	var listeners []Map
	for _, s := range g.streams {
		var parents []Map
		for _, port := range s.ports {
			parents = append(parents, Map{"name": g.name, "namespace": g.namespace,
				"sectionName": s.listenerName(port)})
			listeners = append(listeners, convert.Target("Gateway", g.name, s.listenerName(port)))
		}
		c.once(s.notes, convert.GatewayAPI, string(s.protocol)+"Route", s.backend.Namespace,
			fmt.Sprint(s.backend.Service, "-", s.target), Map{"parentRefs": parents,
				"rules": []Map{{"backendRefs": []Map{{"name": s.backend.Service, "port": s.number}}}}})
		if s.sendsProxy {
			c.servicePolicies.Of(s.backend, s.notes, c.name)["proxyProtocol"] = "V1"
		}
	}
	c.exemptStreams(g, listeners)
}

// exemptStreams replaces the Gateway's policy on some listeners, since nginx blocks only HTTP requests. The ranges of
// the load balancer still apply, and so does a policy that denies everything.
func (c *conversion) exemptStreams(g *gateway, listeners []Map) {
	k := c.controller
	if len(k.access()) == 0 || len(k.denials) > 0 {
		return
	}
	for targets := range slices.Chunk(listeners, maxTargets) {
		spec := Map{"targetRefs": targets, "public": true}
		if k.balancer.allowed != nil {
			spec = Map{"targetRefs": targets, "addresses": Map{"allow": k.balancer.allowed}}
		}
		c.once(k.notes, convert.Fleetgate, "AccessPolicy", g.namespace, g.name+"-streams", spec)
	}
}
