package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// A request on a connection to an HTTPS listener gets a 421 response if its host belongs to another listener of the
// port, and a 404 response if its host belongs to no listener (GatewayHTTPSListenerDetectMisdirectedRequests).
//
// On a port with few listeners, each listener's RouteConfiguration lists the hostnames of all other listeners. With
// many listeners, the total size would grow quadratically, and a new listener would change every RouteConfiguration. So
// each RouteConfiguration then forwards requests for hosts outside its own listener to the port's "directory". The
// directory is an Envoy internal listener that has all hostnames of the port, and responds with 421 or 404.

// listedUpTo is the largest number of TLS listeners on a port for which each listener's RouteConfiguration lists the
// hostnames of all the others. With more listeners, the RouteConfigurations forward requests for other hosts to the
// port's hostnameDirectory instead. The directory is created at half this number, so that proxies already run the
// directory when the first request is forwarded.
const listedUpTo = 16

// hostnameDirectory is the state of a port's internal Envoy listener that answers misdirected requests with 421 or 404.
// It holds the hostnames of the port's TLS and HTTPS listeners, and the hostnames that other listeners reserve on the
// port.
type hostnameDirectory struct {
	name                   string
	domains                []string // sorted
	used                   bool     // RouteConfigurations forward requests to the directory
	served                 bool     // the directory's resources exist
	dirty                  bool
	cachedForwardingRoutes [][]byte // the routes that forward to the directory
}

// setHostname adds a hostname to the directory if a listener holds it, and removes it otherwise.
func (d *hostnameDirectory) setHostname(hostname string, held bool) {
	at, known := slices.BinarySearch(d.domains, domain(hostname))
	switch {
	case held == known:
		return
	case held:
		d.domains = slices.Insert(d.domains, at, domain(hostname))
	default:
		d.domains = slices.Delete(d.domains, at, at+1)
	}
	d.dirty = true
}

// forwardingRoutes returns the routes for the hosts that the directory handles. The first route forwards to the
// directory. An Envoy without internal listeners uses the second route, which responds with 421.
func (d *hostnameDirectory) forwardingRoutes() [][]byte {
	if d.cachedForwardingRoutes == nil {
		route, err := envoy.DirectoryRoute(d.name, resource.DirectoryKey)
		if err != nil {
			panic(err) // This cannot happen: the name is built from the names of Kubernetes objects.
		}
		d.cachedForwardingRoutes = [][]byte{route, statusRoutes[421]}
	}
	return d.cachedForwardingRoutes
}

// flushDirectory updates the xDS resources of a port's directory. If all is true, it rebuilds all of them. Otherwise
// the caller guarantees that nothing but the directory's hostnames has changed.
func (g *gateway) flushDirectory(p *port, all bool) {
	d := &p.directory
	serve := len(d.domains) > g.listedUpTo/2 && p.servedByProtocol[protocolHTTPS] > 0
	all = all || serve != d.served
	if all {
		for _, t := range append([]resource.Type{resource.Cluster, resource.Route}, listenerForms...) {
			g.withdraw(t, d.name)
		}
	}
	dirty := d.dirty
	d.served, d.dirty = serve, false
	if !serve || !all && !dirty {
		return
	}
	g.offer(g.own(resource.Route, d.name, d.routeConfiguration()))
	if !all {
		return
	}
	cluster, _ := envoy.DirectoryCluster(d.name) // Both calls succeed for any name that forwardingRoutes accepts.
	listener, _ := envoy.DirectoryListener(d.name)
	g.offer(g.own(resource.Cluster, d.name, cluster))
	for _, t := range g.forms.listeners() {
		g.offer(g.tagVersionWithForm(g.own(t, d.name, listener)))
	}
}

// routeConfiguration returns the marshalled RouteConfiguration of a directory.
func (d *hostnameDirectory) routeConfiguration() []byte {
	hosts := [][]byte{envoy.VirtualHostBytes("listeners", d.domains, [][]byte{statusRoutes[421]})}
	if _, all := slices.BinarySearch(d.domains, "*"); !all {
		hosts = append(hosts, envoy.VirtualHostBytes("*", []string{"*"}, [][]byte{statusRoutes[404]}))
	}
	return append(envoy.RouteConfigurationHead(d.name), envoy.VirtualHostsBytes(hosts)...)
}

// own returns a resource that is built from the Gateway's record alone. If proxies reject the resource, only that
// record is blamed.
func (g *gateway) own(t resource.Type, name string, b []byte) resource.Resource {
	return resource.Resource{Type: t, Name: name, Version: record.Hash(b), Bytes: [][]byte{b}, Index: g.live.Index,
		Parts: g.parts}
}

// statusForwardToDirectory is the pseudo status code of a host whose requests are forwarded to the directory.
const statusForwardToDirectory = 1

// defaultStatusCode returns the HTTP status code that a listener's RouteConfiguration sends for a hostname without
// routes. It returns 0 if the hostname needs no virtual host, so that a less specific one handles the request.
//
// The listener's own hostname gets 404, because its requests would otherwise fall through to a less specific virtual
// host. The hostnames of all plaintext listeners get 404 too, because these listeners share one RouteConfiguration.
// Envoy picks the most specific domain there, just as the Gateway API picks the most specific listener.
func (l *listener) defaultStatusCode(hostname string) uint32 {
	holder := l.port.holder(hostname)
	switch {
	case l.Protocol == protocolHTTPS && l.port.directory.used && !covers(l.hostname, hostname):
		if hostname == "" {
			return statusForwardToDirectory
		}
	case holder != nil && holder != l && l.Protocol == protocolHTTPS:
		return 421
	case holder != nil || hostname == "":
		return 404
	}
	return 0
}

// updateDefaultStatusCode updates the default status code of a hostname in the RouteConfigurations of a listener.
func (l *listener) updateDefaultStatusCode(hostname string) {
	status := l.defaultStatusCode(hostname)
	for _, c := range configsFor(l.configs, domain(hostname)) {
		c.setDefaultStatusCode(domain(hostname), status, &l.port.directory)
	}
}

// listHosts updates the default status codes of all hostnames in the RouteConfigurations of a listener.
func (l *listener) listHosts() {
	others := maps.Keys(l.port.byHost)
	if l.Protocol == protocolHTTPS && l.port.directory.used {
		others = l.port.coveredHosts[l.hostname].All()
	}
	all := slices.AppendSeq([]string{"", l.hostname}, others)
	for _, c := range l.configs {
		for _, h := range c.hosts {
			if h.status != 0 {
				all = append(all, anyHost(h.domain))
			}
		}
	}
	slices.Sort(all)
	for _, h := range slices.Compact(all) {
		l.updateDefaultStatusCode(h)
	}
}

// setDefaultStatusCode sets the status code that a host responds with while it has no route.
func (c *config) setDefaultStatusCode(domain string, status uint32, d *hostnameDirectory) {
	if h := c.hosts[domain]; h == nil && status == 0 || h != nil && h.status == status {
		return
	}
	h := c.host(domain)
	if h.detour != nil {
		c.directory, c.usesMoved = "", true
	}
	h.status, h.detour = status, nil
	if status == statusForwardToDirectory {
		h.detour, c.directory, c.usesMoved = d.forwardingRoutes(), d.name, true
	}
	c.guards(h)
	c.markDirty(h)
}
