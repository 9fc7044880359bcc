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

// stream is a TCP or UDP service of ingress-nginx: one entry in the tcp-services or udp-services ConfigMap.
type stream struct {
	notes        *convert.Notes
	protocol     corev1.Protocol
	listenPort   int32   // the port on which nginx listens
	exposedPorts []int32 // the ports to which clients connect; each gets a Gateway listener
	backend      convert.Port
	backendPort  int32
	// acceptsProxyHeader means that the client sends a PROXY header. sendsProxyHeader means that the backend gets one.
	acceptsProxyHeader, sendsProxyHeader bool
}

// streamDifferences describes, for each protocol, how a converted stream differs from nginx.
var streamDifferences = map[corev1.Protocol]string{
	corev1.ProtocolTCP: "a silent connection stays open, whatever proxy-stream-timeout says",
	corev1.ProtocolUDP: "a session ends when it is silent, whatever proxy-stream-responses says",
}

// readStreams reads the ConfigMaps that --tcp-services-configmap and --udp-services-configmap name.
func (c *conversion) readStreams(k *controller) {
	for _, protocol := range []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP} {
		flag := strings.ToLower(string(protocol)) + "-services-configmap"
		namespace, name := splitNamespacedName(k.flags[flag], "")
		switch o, found := c.in.Get("", "ConfigMap", namespace, name); {
		case name == "", k.reportIfUnwatched(namespace, k.notes, "--"+flag):
		case !found && k.Source == "":
			k.markNoEffect("--"+flag, "the cluster has no such ConfigMap")
		case !found:
			k.markLost("--"+flag, "the input lacks the ConfigMap "+k.flags[flag]+", so its ports are not served. Add it")
		case o.Uncertainty != "":
			c.out.NotesFor(o).NotConverted("", o.Uncertainty)
		default:
			data, _ := o.Object["data"].(Map)
			for _, key := range slices.Sorted(maps.Keys(data)) {
				c.readStream(k, &stream{notes: c.out.NotesFor(o), protocol: protocol}, key, scalarText(data[key]))
			}
		}
	}
}

// readStream parses a ConfigMap entry of the form PORT: NAMESPACE/SERVICE:PORT[:PROXY[:PROXY]].
func (c *conversion) readStream(k *controller, s *stream, key, value string) {
	port, err := strconv.ParseUint(key, 10, 16)
	parts := strings.Split(value, ":")
	s.listenPort = int32(port)
	if err != nil || k.isReservedPort(s.listenPort) || len(parts) < 2 ||
		strings.Count(parts[0], "/") != 1 {
		s.notes.NoEffect(key, "ingress-nginx ignores it, since its port is reserved or its value is invalid")
		return
	}
	if namespace, _ := splitNamespacedName(parts[0], ""); k.reportIfUnwatched(namespace, s.notes, key) {
		return
	}
	if s.protocol == corev1.ProtocolTCP {
		s.acceptsProxyHeader = len(parts) > 2 && strings.EqualFold(parts[2], "PROXY")
		s.sendsProxyHeader = len(parts) == 4 && strings.EqualFold(parts[3], "PROXY")
	}
	if err := c.findStreamBackend(s, parts[0], parts[1]); err != nil {
		s.notes.NotConverted(key, "it is not served, because "+err.Error())
		return
	}
	if s.protocol == corev1.ProtocolTCP && s.acceptsProxyHeader != k.usesProxyProtocol() {
		s.notes.NotConverted(key, "it is not served, because the PROXY protocol is on for all TCP ports of a Gateway "+
			"or for none. Give this port a Gateway of its own")
		return
	}
	k.streams = append(k.streams, s)
}

// isReservedPort reports whether ingress-nginx uses a port itself.
func (w workload) isReservedPort(port int32) bool {
	for flag, usual := range map[string]string{"http-port": "80", "https-port": "443", "healthz-port": "10254",
		"ssl-passthrough-proxy-port": "442", "default-server-port": "8181", "profiler-port": "10245",
		"status-port": "10246", "stream-port": "10247"} {
		if cmp.Or(w.flags[flag], usual) == fmt.Sprint(port) {
			return true
		}
	}
	return port == 0
}

func (c *conversion) findStreamBackend(s *stream, service, port string) error {
	s.backend.Namespace, s.backend.Service = splitNamespacedName(service, "")
	spec, _ := c.lookupService(s.backend.Namespace, &networkingv1.IngressServiceBackend{Name: s.backend.Service})
	number, _ := strconv.ParseUint(port, 10, 16)
	i := slices.IndexFunc(spec.Ports, func(p corev1.ServicePort) bool {
		return cmp.Or(p.Protocol, corev1.ProtocolTCP) == s.protocol && (p.Name == port || p.Port == int32(number))
	})
	switch {
	case spec.Type == corev1.ServiceTypeExternalName:
		return errors.New("a route cannot lead to an ExternalName. Create a Service with an EndpointSlice")
	case i >= 0:
		s.backendPort, s.backend.Name = spec.Ports[i].Port, spec.Ports[i].Name
	case number == 0 || s.sendsProxyHeader: // The policy for the PROXY header needs the name of the port.
		return fmt.Errorf("the input lacks the port %s of the Service %s. Add it", port, service)
	default:
		s.backendPort = int32(number)
	}
	return nil
}

// exposeStreamOnServicePort finds the stream to which a port of the controller's Service forwards, and adds the port to
// the stream's exposedPorts. It reports whether there is such a stream.
func (k *controller) exposeStreamOnServicePort(p corev1.ServicePort) bool {
	for _, s := range k.streams {
		if s.protocol == cmp.Or(p.Protocol, corev1.ProtocolTCP) && s.listenPort == k.targetPort(p) &&
			(s.protocol == corev1.ProtocolUDP || p.Port != 80 && p.Port != 443) {
			s.exposedPorts = append(s.exposedPorts, p.Port)
			return true
		}
	}
	return false
}

// exposeStreamsOnNodes exposes each stream whose port the controller's pods open on all addresses of their nodes.
func (k *controller) exposeStreamsOnNodes() {
	for _, s := range k.streams {
		s.exposedPorts = k.hostPortsOf(s)
	}
}

// hostPortsOf returns the ports on all addresses of the nodes that lead to a stream.
func (k *controller) hostPortsOf(s *stream) (ports []int32) {
	if k.hostNetwork {
		return []int32{s.listenPort}
	}
	for _, p := range k.ports {
		if hasHostPortOnAllAddresses(p) && p.ContainerPort == s.listenPort &&
			cmp.Or(p.Protocol, corev1.ProtocolTCP) == s.protocol {
			ports = append(ports, p.HostPort)
		}
	}
	return ports
}

// recordStreamSnippet remembers the first Ingress with a stream-snippet, so that whyUnsafeToExpose can leave out all
// TCP and UDP services. Any such snippet may restrict all of them, because ingress-nginx pastes it into the one block
// that holds those services.
func (c *conversion) recordStreamSnippet(ing *ingress) {
	if c.streamSnippetOwner == "" && ing.isSet("stream-snippet") {
		c.streamSnippetOwner = ing.object.String()
	}
}

// assignStreams attaches the TCP and UDP services to the first Gateway whose tlsProfile is zero, meaning that it was
// not created for special TLS settings.
func (c *conversion) assignStreams(all []*ingress) {
	if c.controller.isSet("stream-snippet") {
		c.streamSnippetOwner = "the ConfigMap"
	}
	for _, ing := range all {
		c.recordStreamSnippet(ing)
	}
	served := filterStreams(c.controller.streams, c.whyUnsafeToExpose)
	if slices.ContainsFunc(served, func(s *stream) bool { return s.sendsProxyHeader }) {
		served = filterStreams(served, c.findPortUsersWithoutProxyProtocol(all, served).proxyHeaderConflict)
	}
	if len(served) == 0 {
		return
	}
	g := c.ensureGatewayWithoutTLSProfile()
	room := maxListeners - g.countOwnListeners()
	g.streams = filterStreams(served, func(s *stream) string {
		if len(s.exposedPorts) > room {
			return fmt.Sprintf("a Gateway has at most %d listeners. Add a ListenerSet and a route", maxListeners)
		}
		room -= len(s.exposedPorts)
		return ""
	})
	for _, s := range g.streams {
		s.notes.Different(fmt.Sprint(s.listenPort), streamDifferences[s.protocol])
	}
}

// filterStreams returns the streams for which the given function returns "". Any other result is a reason to leave the
// stream out, and goes into the report.
func filterStreams(all []*stream, whyNotServed func(*stream) string) (served []*stream) {
	for _, s := range all {
		if reason := whyNotServed(s); reason != "" {
			s.notes.NotConverted(fmt.Sprint(s.listenPort), "it is not served, because "+reason)
		} else {
			served = append(served, s)
		}
	}
	return served
}

// whyUnsafeToExpose returns the reason why a listener for a stream could admit clients that nginx does not, or "".
func (c *conversion) whyUnsafeToExpose(s *stream) string {
	k := c.controller
	switch {
	case s.exposedPorts == nil && slices.ContainsFunc(k.ports, s.isBoundToHostIP):
		return "its hostPort is open only on its hostIP. If more clients may reach it, add a listener and a route"
	case s.exposedPorts == nil:
		return "the Service of ingress-nginx has no port for it. If clients reach it in another way, add a listener " +
			"and a route"
	case c.streamSnippetOwner != "":
		return "the stream-snippet of " + c.streamSnippetOwner + " may restrict all TCP and UDP services. Remove it " +
			"from the input if it does not, or add a listener, a route and a policy"
	}
	return ""
}

// isBoundToHostIP reports whether a container port exposes the stream on only one address of the node.
func (s *stream) isBoundToHostIP(p corev1.ContainerPort) bool {
	return p.ContainerPort == s.listenPort && p.HostPort != 0 && !hasHostPortOnAllAddresses(p)
}

// ensureGatewayWithoutTLSProfile returns the first Gateway that has no host-specific TLS settings, meaning a zero
// tlsProfile. It adds such a Gateway if there is none.
func (c *conversion) ensureGatewayWithoutTLSProfile() *gateway {
	if i := slices.IndexFunc(c.gateways, func(g *gateway) bool { return g.tlsProfile == tlsProfile{} }); i >= 0 {
		return c.gateways[i]
	}
	return c.newGateway(&ingressClass{name: c.controller.class()}, tlsProfile{}, nil)
}

func (s *stream) listenerName(port int32) string {
	return fmt.Sprintf("%s-%d", strings.ToLower(string(s.protocol)), port)
}

// streamListeners returns the listeners for the streams. Each listener accepts routes only from its backend's
// namespace.
func (g *gateway) streamListeners() (out []Map) {
	for _, s := range g.streams {
		for _, port := range s.exposedPorts {
			out = append(out, Map{"name": s.listenerName(port), "protocol": s.protocol, "port": port,
				"allowedRoutes": allowedRoutesFrom([]string{s.backend.Namespace})})
		}
	}
	return out
}

func (c *conversion) writeStreams(g *gateway) {
	var listeners []Map
	for _, s := range g.streams {
		var parents []Map
		for _, port := range s.exposedPorts {
			parents = append(parents, Map{"name": g.name, "namespace": g.namespace,
				"sectionName": s.listenerName(port)})
			listeners = append(listeners, convert.Target("Gateway", g.name, s.listenerName(port)))
		}
		c.addObjectOnce(s.notes, convert.GatewayAPI, string(s.protocol)+"Route", s.backend.Namespace,
			fmt.Sprint(s.backend.Service, "-", s.listenPort), Map{"parentRefs": parents,
				"rules": []Map{{"backendRefs": []Map{{"name": s.backend.Service, "port": s.backendPort}}}}})
		if s.sendsProxyHeader {
			c.servicePolicies.Of(s.backend, s.notes, c.uniqueName)["proxyProtocol"] = "V1"
		}
	}
	c.exemptStreamsFromGatewayPolicy(g, listeners)
}

// exemptStreamsFromGatewayPolicy overrides the Gateway's AccessPolicy on the TCP and UDP listeners, because block-cidrs
// and the blocklists of nginx apply only to HTTP. If the Gateway denies all requests, nothing is overridden.
func (c *conversion) exemptStreamsFromGatewayPolicy(g *gateway, listeners []Map) {
	k := c.controller
	if len(k.gatewayAccessPolicySpec()) == 0 || len(k.deniedKeys) > 0 {
		return
	}
	for targets := range slices.Chunk(listeners, maxPolicyTargets) {
		spec := Map{"targetRefs": targets, "public": true}
		c.addObjectOnce(k.notes, convert.FleetgateAPI, "AccessPolicy", g.namespace, g.name+"-streams", spec)
	}
}
