package nginx

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// gateway is a Gateway in the output.
type gateway struct {
	tlsProfile
	namespace, name    string
	tlsListeners       map[string]*listener // listeners on port 443, by hostname
	ingresses          []*ingress           // may contain duplicates
	servers            []*server
	tlsOffloaded       bool // the load balancer terminates TLS, so port 443 receives plain HTTP
	redirectsHTTP      bool // port 80 only redirects, so the Ingresses are served on port 443 alone
	streams            []*stream
	annotations        map[string]string
	hasMixedDNSTargets bool // the Ingresses have different targets for external-dns

	selfSignedSecret string // the Secret of the default certificate if the output creates it, or ""
}

// listener is a listener on port 443, or a listener for a single host on port 80.
type listener struct {
	hostname string
	// owner is the Ingress whose ListenerSet contains the listener. It is nil for the Gateway's own listener, which
	// uses the default certificate.
	owner           *ingress
	gateway         *gateway
	isHTTP          bool   // the listener is on port 80
	secretName      string // name of the certificate's Secret; "" for passthrough and on port 80
	listenerSetName string // name of the ListenerSet
	routeNamespaces map[string]bool
}

// assignGateways assigns a Gateway and an HTTPS listener to each server.
func (c *conversion) assignGateways(cl *ingressClass) {
	byProfile, owners := map[tlsProfile]*gateway{}, map[tlsProfile][]*ingress{}
	profiles := make([]tlsProfile, len(cl.serverList))
	for i, s := range cl.serverList {
		p, from := s.readTLSProfile()
		profiles[i] = p
		if from != nil {
			owners[p] = append(owners[p], from)
		}
	}
	for i, s := range cl.serverList {
		p := profiles[i]
		if byProfile[p] == nil {
			byProfile[p] = c.newGateway(cl, p, owners[p])
		}
		s.gateway = byProfile[p]
		s.gateway.ingresses = append(s.gateway.ingresses, s.ingresses...)
		s.gateway.servers = append(s.gateway.servers, s)
		c.readPassthrough(s)
	}
	for _, ing := range cl.ingresses {
		ing.addListenersForTLSHosts()
	}
	for _, s := range cl.serverList {
		c.addListenerForUnlistedTLSHost(s)
	}
	for _, s := range cl.serverList {
		s.attachToListener()
	}
	c.assignDNSTargets(cl)
	for _, ing := range cl.ingresses {
		c.nameListenerSets(ing)
	}
}

// newGateway adds the Gateway for a TLS profile. owners are the Ingresses whose annotations ask for the profile. If
// they are all in one namespace, the Gateway is placed there. Otherwise it is placed in the namespace of
// Options.Gateway, so that deleting one application's namespace does not take the other applications down.
func (c *conversion) newGateway(cl *ingressClass, p tlsProfile, owners []*ingress) *gateway {
	g := &gateway{tlsProfile: p, namespace: c.Gateway.Namespace, tlsListeners: map[string]*listener{},
		tlsOffloaded: c.controller.balancer.tlsOffloaded, redirectsHTTP: c.controller.balancer.redirectsHTTP()}
	parts := []string{c.Gateway.Name}
	switch {
	case slices.ContainsFunc(owners, func(ing *ingress) bool { return ing.namespace != owners[0].namespace }):
		_, secret := splitNamespacedName(cmp.Or(p.caSecret, p.backendCertificate, "ciphers"), "")
		parts = append(parts, secret)
	case len(owners) > 0:
		g.namespace, parts = owners[0].namespace, []string{owners[0].name}
	case len(c.classes) > 1:
		parts = append(parts, cl.name)
	}
	g.name = c.uniqueName("Gateway", g.namespace, parts...)
	if c.controller.defaultCertificate != "" && !g.tlsOffloaded {
		g.tlsListeners[""] = &listener{gateway: g}
	}
	c.gateways = append(c.gateways, g)
	return g
}

func (c *conversion) readPassthrough(s *server) {
	ing := s.oldestIngressWith("ssl-passthrough")
	switch root := s.locationsByKey[locationKey{path: "/"}]; {
	case ing == nil || s.onlyRedirects || !ing.boolean("ssl-passthrough", false):
	case s.gateway.tlsOffloaded:
		ing.markNoEffect("ssl-passthrough", "the load balancer ends TLS")
	case c.controller.exists() && !c.controller.flagEnabled("enable-ssl-passthrough"):
		ing.markNoEffect("ssl-passthrough", "the controller runs without --enable-ssl-passthrough")
	case root == nil || root.backend == nil || s.host == "":
		ing.markNoEffect("ssl-passthrough", "ingress-nginx passes through only a host that has the path /")
	default:
		s.passthroughIngress = root.ingress
		s.gateway.addListener(s.host, root.ingress, "")
		if !c.controller.exists() {
			ing.markDifferent("ssl-passthrough", "it is assumed that ingress-nginx runs with "+
				"--enable-ssl-passthrough, which is off by default. Add its Deployment to the input")
		}
	}
}

// addListener adds a listener on port 443, unless an older Ingress already has a listener for the hostname.
func (g *gateway) addListener(hostname string, ing *ingress, secret string) {
	first := g.tlsListeners[hostname]
	switch {
	case g.tlsOffloaded:
	case first == nil:
		l := &listener{hostname: hostname, owner: ing, gateway: g, secretName: secret,
			routeNamespaces: map[string]bool{ing.namespace: true}}
		g.tlsListeners[hostname], ing.tlsListeners = l, append(ing.tlsListeners, l)
	case first.secretName != "" && (first.owner.namespace != ing.namespace || first.secretName != secret):
		ing.notes.Different("spec.tls "+hostname, "the certificate comes from "+first.owner.object.String())
	}
}

// addListenersForTLSHosts adds a listener for each host in spec.tls. Even a host without a rule gets a listener,
// because cert-manager takes the names of a certificate from the listeners.
func (ing *ingress) addListenersForTLSHosts() {
	var gateways []*gateway
	for _, s := range ing.servers {
		gateways = append(gateways, s.gateway)
	}
	gateways = distinct(gateways)
	for _, entry := range ing.spec.TLS {
		for _, host := range entry.Hosts {
			host = strings.ToLower(host)
			on := gateways
			if s := ing.class.servers[host]; s != nil && len(on) > 0 {
				on = []*gateway{s.gateway}
			}
			for _, g := range on {
				if entry.SecretName != "" && validHost(host) {
					g.addListener(host, ing, entry.SecretName)
				}
			}
		}
	}
}

// addListenerForUnlistedTLSHost finds a certificate for a host that needs TLS, but that is not listed with a Secret in
// any spec.tls entry. Like ingress-nginx, it first tries the other certificates of the Ingress, and then the default
// certificate.
func (c *conversion) addListenerForUnlistedTLSHost(s *server) {
	i := slices.IndexFunc(s.ingresses, func(ing *ingress) bool { return len(ing.spec.TLS) > 0 })
	s.coveredByTLS = i >= 0 && s.host != ""
	if !s.coveredByTLS {
		i = slices.IndexFunc(s.ingresses, func(ing *ingress) bool {
			bySnippet := s.snippetRedirect(&location{ingress: ing})
			redirects := ing.boolean("force-ssl-redirect", false) || bySnippet.status != 0
			return redirects && !c.controller.usesForwardedHeaders() || bySnippet.ignoresProxy ||
				s.clientTLS.caSecret != ""
		})
	}
	if l := s.gateway.listenerFor(s.host); i < 0 || s.gateway.tlsOffloaded || l != nil && l.owner != nil {
		return
	}
	ing := s.ingresses[i]
	switch secret := ing.secretForUnlistedHost(s.host); {
	case secret != "" && s.coveredByTLS:
		s.gateway.addListener(s.host, ing, secret)
		ing.notes.Different("spec.tls", "it does not list "+s.host+", which gets the certificate "+secret)
	case c.controller.defaultCertificate != "":
	case s.primary != s:
		s.coveredByTLS = false
	default:
		c.addPlaceholderCertificate(s.gateway, ing, s.fieldRequiringTLS(ing))
	}
}

// secretForUnlistedHost returns the name of a Secret in spec.tls whose certificate may also cover the host. It returns
// "" if there is none, or if spec.tls lists the host.
func (ing *ingress) secretForUnlistedHost(host string) (secret string) {
	for _, entry := range ing.spec.TLS {
		if slices.Contains(entry.Hosts, host) {
			return ""
		}
		if len(entry.Hosts) == 0 || !ing.usesCertManager() {
			secret = cmp.Or(secret, entry.SecretName)
		}
	}
	return secret
}

// listenerFor returns the listener that handles a TLS handshake for a host, or nil.
func (g *gateway) listenerFor(host string) *listener {
	for _, hostname := range coveringHostnames(host) {
		if l := g.tlsListeners[hostname]; l != nil {
			return l
		}
	}
	return nil
}

func (s *server) attachToListener() {
	l := s.gateway.listenerFor(s.host)
	if l == nil || l.owner != nil && l.secretName == "" && s.passthroughIngress == nil ||
		s.host == "" && s.ingresses[0].controller.rejectsUnknownHosts() {
		return
	}
	s.httpsListener = l
	if l.owner != nil {
		for _, ing := range s.ingresses {
			l.routeNamespaces[ing.namespace] = true
		}
	}
}

// objectRef returns a reference to an object, for use in an output object in the given Ingress's namespace. The
// reference omits the namespace if both are the same.
func objectRef(namespace, name string, from *ingress) Map {
	if namespace == from.namespace {
		return Map{"name": name}
	}
	return Map{"name": name, "namespace": namespace}
}

func (g *gateway) parentRef(section string, from *ingress) Map {
	ref := objectRef(g.namespace, g.name, from)
	ref["sectionName"] = section
	return ref
}

// httpParentRefs returns parentRefs for the Gateway's plaintext listeners that serve Ingresses.
func (g *gateway) httpParentRefs(from *ingress) []Map {
	switch {
	case g.redirectsHTTP:
		return []Map{g.parentRef("offloaded", from)}
	case g.tlsOffloaded:
		return []Map{g.parentRef("http", from), g.parentRef("offloaded", from)}
	}
	return []Map{g.parentRef("http", from)}
}

func (l *listener) parentRef(from *ingress) Map {
	if l.owner == nil {
		return l.gateway.parentRef("https", from)
	}
	ref := objectRef(l.owner.namespace, l.listenerSetName, from)
	ref["kind"] = "ListenerSet"
	return ref
}

// countOwnListeners returns the number of HTTP and HTTPS listeners that writeGateway puts into the Gateway itself.
func (g *gateway) countOwnListeners() int {
	count := 1
	if g.tlsOffloaded {
		count++
	}
	if g.tlsListeners[""] != nil {
		count++
	}
	return count
}

func (c *conversion) writeGateways() {
	for _, g := range c.gateways {
		c.writeGateway(g)
	}
}

func (c *conversion) writeGateway(g *gateway) {
	notes, fromAll := c.controller.notes, Map{"namespaces": Map{"from": "All"}}
	secret := func(ref string) Map {
		namespace, name := splitNamespacedName(ref, g.namespace)
		c.addReferenceGrant(notes, "Gateway", g.namespace, "Secret", namespace, name)
		if namespace == g.namespace {
			return Map{"group": "", "kind": "Secret", "name": name}
		}
		return Map{"group": "", "kind": "Secret", "name": name, "namespace": namespace}
	}
	listeners := []Map{{"name": "http", "protocol": "HTTP", "port": 80, "allowedRoutes": fromAll}}
	if g.tlsOffloaded {
		listeners = append(listeners, Map{"name": "offloaded", "protocol": "HTTP", "port": 443,
			"allowedRoutes": fromAll})
	}
	if g.tlsListeners[""] != nil {
		listeners = append(listeners, Map{"name": "https", "protocol": "HTTPS", "port": 443, "allowedRoutes": fromAll,
			"tls": Map{"certificateRefs": []Map{
				secret(cmp.Or(c.controller.defaultCertificate, g.selfSignedSecret, placeholderCertificate))}}})
	}
	if c.controller.rejectsUnknownHosts() && g.tlsListeners[""] != nil {
		c.controller.markLost(rejectHandshakeKey, "the handshake for an unknown host succeeds with the default "+
			"certificate, but no route serves that host. To refuse it, give the listener https a hostname")
	}
	listeners = append(listeners, g.streamListeners()...)
	spec := Map{"gatewayClassName": c.controller.balancer.gatewayClassName, "listeners": listeners,
		"allowedListeners": fromAll}
	if tls := g.tlsSpec(secret); len(tls) > 0 {
		spec["tls"] = tls
	}
	spec["infrastructure"] = Map{"parametersRef": Map{"group": convert.FleetgateGroup, "kind": "EnvoyFleet",
		"name": g.name}}
	fleet := g.addTLSToFleetSpec(c.controller.fleetSpec())
	fleet["path"] = c.pathSettings(g)
	notes.Add(convert.New(convert.FleetgateAPI, "EnvoyFleet", g.namespace, g.name, fleet))
	u := convert.New(convert.GatewayAPI, "Gateway", g.namespace, g.name, spec)
	u.SetAnnotations(g.annotations)
	notes.Add(u)
	c.writeGatewayPolicies(g)
	c.writeRedirectServer(g)
	c.writeDefaultRoute(g)
	c.writeStreams(g)
}

func (g *gateway) tlsSpec(secret func(ref string) Map) Map {
	tls := Map{}
	if g.caSecret != "" {
		validation := Map{"caCertificateRefs": []Map{secret(g.caSecret)}}
		if g.clientCertOptional {
			validation["mode"] = "AllowInsecureFallback"
		}
		tls["frontend"] = Map{"default": Map{"validation": validation}}
	}
	if g.backendCertificate != "" {
		tls["backend"] = Map{"clientCertificateRef": secret(g.backendCertificate)}
	}
	return tls
}

// addTLSToFleetSpec adds the Gateway's TLS settings to the spec of an EnvoyFleet, and returns the spec.
func (g *gateway) addTLSToFleetSpec(spec Map) Map {
	if slices.ContainsFunc(g.ingresses, (*ingress).needsUnverifiedTLS) {
		spec["unverifiedBackendTLS"] = "Allow"
	}
	if g.caSecret != "" {
		details := []string{"Subject"}
		if g.forwardsClientCert {
			details = append(details, "Cert")
		}
		spec["forwardClientCertificate"] = Map{"details": details}
	}
	if tls, _ := spec["tls"].(Map); g.ciphers != "" && tls["minVersion"] != "1.3" {
		spec["tls"] = Map{"cipherSuites": strings.Split(g.ciphers, ":"), "maxVersion": tls["maxVersion"],
			"ecdhCurves": tls["ecdhCurves"]}
	}
	return spec
}
