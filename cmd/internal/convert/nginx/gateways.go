package nginx

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// gateway is a Gateway of the output.
type gateway struct {
	profile
	namespace, name string
	listeners       map[string]*listener // listeners on port 443, by hostname
	ingresses       []*ingress           // may contain duplicates
	offloaded       bool                 // the load balancer ends TLS, so port 443 has HTTP
	redirectsHTTP   bool                 // port 80 only redirects, so the Ingresses are served on port 443 alone
	streams         []*stream
	annotations     map[string]string
	mixedTargets    bool // the Ingresses have different targets for external-dns
}

// listener is a listener on port 443, or that of one host on port 80.
type listener struct {
	hostname   string
	owner      *ingress // whose ListenerSet has it; nil for the Gateway's own, with the default certificate
	gateway    *gateway
	plain      bool   // it is on port 80
	secret     string // "" for passthrough, and on port 80
	set        string // name of the ListenerSet
	namespaces map[string]bool
}

// assignGateways gives each server a Gateway, and a listener for HTTPS.
func (c *conversion) assignGateways(cl *class) {
	byProfile, owners := map[profile]*gateway{}, map[profile][]*ingress{}
	profiles := make([]profile, len(cl.hosts))
	for i, s := range cl.hosts {
		p, from := s.readProfile()
		profiles[i] = p
		if from != nil {
			owners[p] = append(owners[p], from)
		}
	}
	for i, s := range cl.hosts {
		p := profiles[i]
		if byProfile[p] == nil {
			byProfile[p] = c.newGateway(cl, p, owners[p])
		}
		s.gateway = byProfile[p]
		s.gateway.ingresses = append(s.gateway.ingresses, s.ingresses...)
		c.readPassthrough(s)
	}
	for _, ing := range cl.ingresses {
		ing.claimListed()
	}
	for _, s := range cl.hosts {
		c.claimUnlisted(s)
	}
	for _, s := range cl.hosts {
		s.attach()
	}
	c.assignDNSTargets(cl)
	for _, ing := range cl.ingresses {
		c.nameListenerSets(ing)
	}
}

// newGateway adds the Gateway of a profile that some Ingresses ask for. If they are of several namespaces, it stands
// beside the main Gateway, so that removing one application does not take the others down.
func (c *conversion) newGateway(cl *class, p profile, owners []*ingress) *gateway {
	g := &gateway{profile: p, namespace: c.Gateway.Namespace, listeners: map[string]*listener{},
		offloaded: c.controller.balancer.offloaded, redirectsHTTP: c.controller.balancer.redirectsHTTP()}
	parts := []string{c.Gateway.Name}
	switch {
	case slices.ContainsFunc(owners, func(ing *ingress) bool { return ing.namespace != owners[0].namespace }):
		_, secret := qualified(cmp.Or(p.authority, p.backendCertificate, "ciphers"), "")
		parts = append(parts, secret)
	case len(owners) > 0:
		g.namespace, parts = owners[0].namespace, []string{owners[0].name}
	case len(c.classes) > 1:
		parts = append(parts, cl.name)
	}
	g.name = c.name("Gateway", g.namespace, parts...)
	if c.controller.certificate != "" && !g.offloaded {
		g.listeners[""] = &listener{gateway: g}
	}
	c.gateways = append(c.gateways, g)
	return g
}

func (c *conversion) readPassthrough(s *server) {
	ing := s.first("ssl-passthrough")
	switch root := s.byKey[locationKey{path: "/"}]; {
	case ing == nil || s.onlyRedirects || !ing.flag("ssl-passthrough", false):
	case s.gateway.offloaded:
		ing.ignore("ssl-passthrough", "the load balancer ends TLS")
	case c.controller.found() && !c.controller.enabled("enable-ssl-passthrough"):
		ing.ignore("ssl-passthrough", "the controller runs without --enable-ssl-passthrough")
	case root == nil || root.backend == nil || s.host == "":
		ing.ignore("ssl-passthrough", "ingress-nginx passes through only a host that has the path /")
	default:
		s.passthrough = root.ingress
		s.gateway.claim(s.host, root.ingress, "")
		if !c.controller.found() {
			ing.differs("ssl-passthrough", "it is assumed that ingress-nginx runs with --enable-ssl-passthrough, "+
				"which is off by default. Add its Deployment to the input")
		}
	}
}

// claim adds a listener, unless an older Ingress has one for the hostname.
func (g *gateway) claim(hostname string, ing *ingress, secret string) {
	first := g.listeners[hostname]
	switch {
	case g.offloaded:
	case first == nil:
		l := &listener{hostname: hostname, owner: ing, gateway: g, secret: secret,
			namespaces: map[string]bool{ing.namespace: true}}
		g.listeners[hostname], ing.listeners = l, append(ing.listeners, l)
	case first.secret != "" && (first.owner.namespace != ing.namespace || first.secret != secret):
		ing.notes.Different("spec.tls "+hostname, "the certificate comes from "+first.owner.object.String())
	}
}

// claimListed adds a listener for each host in spec.tls. One without a rule gets it too: cert-manager takes the names
// of a certificate from the listeners.
func (ing *ingress) claimListed() {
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
					g.claim(host, ing, entry.SecretName)
				}
			}
		}
	}
}

// claimUnlisted finds a certificate for a host that needs one, and that no entry of spec.tls with a Secret covers.
// ingress-nginx looks for it in the Ingress's other certificates, and then takes its default one.
func (c *conversion) claimUnlisted(s *server) {
	i := slices.IndexFunc(s.ingresses, func(ing *ingress) bool { return len(ing.spec.TLS) > 0 })
	s.secured = i >= 0 && s.host != ""
	if !s.secured {
		i = slices.IndexFunc(s.ingresses, func(ing *ingress) bool {
			return ing.flag("force-ssl-redirect", false) && !c.controller.behindProxy() || s.clients.secret != ""
		})
	}
	if l := s.gateway.listenerFor(s.host); i < 0 || s.gateway.offloaded || l != nil && l.owner != nil {
		return
	}
	ing := s.ingresses[i]
	switch secret := ing.certificateFor(s.host); {
	case secret != "" && s.secured:
		s.gateway.claim(s.host, ing, secret)
		ing.notes.Different("spec.tls", "it does not list "+s.host+", which gets the certificate "+secret)
	case c.controller.certificate != "":
	case s.main != s:
		s.secured = false
	default:
		s.gateway.listeners[""] = &listener{gateway: s.gateway}
		ing.lose("spec.tls", "a host has the default certificate of ingress-nginx. Name it with --default-certificate")
	}
}

// certificateFor returns the Secret that may have a certificate for a host that is not listed with one, or "".
func (ing *ingress) certificateFor(host string) (secret string) {
	for _, entry := range ing.spec.TLS {
		if slices.Contains(entry.Hosts, host) {
			return ""
		}
		if len(entry.Hosts) == 0 || !ing.managed() {
			secret = cmp.Or(secret, entry.SecretName)
		}
	}
	return secret
}

// listenerFor returns the listener that a handshake for a host reaches, or nil.
func (g *gateway) listenerFor(host string) *listener {
	for _, hostname := range covering(host) {
		if l := g.listeners[hostname]; l != nil {
			return l
		}
	}
	return nil
}

func (s *server) attach() {
	l := s.gateway.listenerFor(s.host)
	if l == nil || l.owner != nil && l.secret == "" && s.passthrough == nil {
		return
	}
	s.https = l
	if l.owner != nil {
		for _, ing := range s.ingresses {
			l.namespaces[ing.namespace] = true
		}
	}
}

// reference names an object, with its namespace if that is not the one of the Ingress.
func reference(namespace, name string, from *ingress) Map {
	if namespace == from.namespace {
		return Map{"name": name}
	}
	return Map{"name": name, "namespace": namespace}
}

func (g *gateway) parent(section string, from *ingress) Map {
	ref := reference(g.namespace, g.name, from)
	ref["sectionName"] = section
	return ref
}

// plainParents returns the listeners without TLS.
func (g *gateway) plainParents(from *ingress) []Map {
	switch {
	case g.redirectsHTTP:
		return []Map{g.parent("offloaded", from)}
	case g.offloaded:
		return []Map{g.parent("http", from), g.parent("offloaded", from)}
	}
	return []Map{g.parent("http", from)}
}

func (l *listener) parent(from *ingress) Map {
	if l.owner == nil {
		return l.gateway.parent("https", from)
	}
	ref := reference(l.owner.namespace, l.set, from)
	ref["kind"] = "ListenerSet"
	return ref
}

// ownListeners counts the listeners for HTTP and HTTPS that writeGateway puts into the Gateway itself.
func (g *gateway) ownListeners() int {
	count := 1
	if g.offloaded {
		count++
	}
	if g.listeners[""] != nil {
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
		namespace, name := qualified(ref, g.namespace)
		c.grant(notes, "Gateway", g.namespace, "Secret", namespace, name)
		if namespace == g.namespace {
			return Map{"group": "", "kind": "Secret", "name": name}
		}
		return Map{"group": "", "kind": "Secret", "name": name, "namespace": namespace}
	}
	listeners := []Map{{"name": "http", "protocol": "HTTP", "port": 80, "allowedRoutes": fromAll}}
	if g.offloaded {
		listeners = append(listeners, Map{"name": "offloaded", "protocol": "HTTP", "port": 443,
			"allowedRoutes": fromAll})
	}
	if g.listeners[""] != nil {
		listeners = append(listeners, Map{"name": "https", "protocol": "HTTPS", "port": 443, "allowedRoutes": fromAll,
			"tls": Map{"certificateRefs": []Map{secret(cmp.Or(c.controller.certificate, "default-certificate"))}}})
	}
	listeners = append(listeners, g.streamListeners()...)
	spec := Map{"gatewayClassName": c.controller.balancer.class, "listeners": listeners, "allowedListeners": fromAll}
	if tls := g.tls(secret); len(tls) > 0 {
		spec["tls"] = tls
	}
	spec["infrastructure"] = Map{"parametersRef": Map{"group": convert.FleetgateGroup, "kind": "EnvoyFleet",
		"name": g.name}}
	notes.Add(convert.New(convert.Fleetgate, "EnvoyFleet", g.namespace, g.name, g.fleet(c.controller.fleet())))
	u := convert.New(convert.GatewayAPI, "Gateway", g.namespace, g.name, spec)
	u.SetAnnotations(g.annotations)
	notes.Add(u)
	c.writeGatewayPolicies(g)
	c.writeRedirectServer(g)
	c.writeDefaultRoute(g)
	c.writeStreams(g)
}

func (g *gateway) tls(secret func(ref string) Map) Map {
	tls := Map{}
	if g.authority != "" {
		validation := Map{"caCertificateRefs": []Map{secret(g.authority)}}
		if g.optional {
			validation["mode"] = "AllowInsecureFallback"
		}
		tls["frontend"] = Map{"default": Map{"validation": validation}}
	}
	if g.backendCertificate != "" {
		tls["backend"] = Map{"clientCertificateRef": secret(g.backendCertificate)}
	}
	return tls
}

// fleet adds the profile to the spec of an EnvoyFleet.
func (g *gateway) fleet(spec Map) Map {
	if slices.ContainsFunc(g.ingresses, (*ingress).needsUnverifiedTLS) {
		spec["unverifiedBackendTLS"] = "Allow"
	}
	if g.authority != "" {
		details := []string{"Subject"}
		if g.passesCertificate {
			details = append(details, "Cert")
		}
		spec["forwardClientCertificate"] = Map{"details": details}
	}
	if tls, _ := spec["tls"].(Map); g.ciphers != "" && tls["minVersion"] != "1.3" {
		spec["tls"] = Map{"cipherSuites": strings.Split(g.ciphers, ":"), "maxVersion": tls["maxVersion"]}
	}
	return spec
}
