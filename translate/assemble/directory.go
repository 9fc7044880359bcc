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
// many listeners, the size would grow quadratically, and a new listener would change every RouteConfiguration. So each
// RouteConfiguration then forwards requests for foreign hosts to the port's directory. The directory is an internal
// listener, and only it has all the hostnames.

// listedUpTo is the largest number of TLS listeners on a port for which each listener lists all other hostnames itself.
// The directory is created at half that number, so that proxies already run it when it gets its first request.
const listedUpTo = 16

// directory holds the hostnames of a port's TLS and HTTPS listeners, and the hostnames that other listeners reserve on
// the port.
type directory struct {
	name    string
	domains []string // sorted
	used    bool     // RouteConfigurations forward requests to the directory
	served  bool     // the directory's resources exist
	dirty   bool
	routes  [][]byte // the routes that forward to the directory
}

// setHostname adds a hostname to the directory if a listener holds it, and removes it otherwise.
func (d *directory) setHostname(hostname string, held bool) {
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
func (d *directory) forwardingRoutes() [][]byte {
	if d.routes == nil {
		route, err := envoy.DirectoryRoute(d.name, resource.DirectoryKey)
		if err != nil {
			panic(err) // This cannot happen: the name is built from the names of Kubernetes objects.
		}
		d.routes = [][]byte{route, statusRoutes[421]}
	}
	return d.routes
}

// flushDirectory updates the resources of a port's directory. If all is false, only the directory's hostnames may have
// changed.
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
		g.offer(g.markForm(g.own(t, d.name, listener)))
	}
}

// routeConfiguration returns the marshalled RouteConfiguration of a directory.
func (d *directory) routeConfiguration() []byte {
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

// toDirectory is the pseudo status code of a host whose requests are forwarded to the directory.
const toDirectory = 1

// defaultStatus returns the status code that a listener's RouteConfiguration sends for a hostname without routes. 0
// means that a less specific host handles the request. The listener's own hostname gets 404, because the request would
// otherwise fall through to a less specific host. The hostnames of all plaintext listeners get 404 too, because these
// listeners share their routes. Envoy's precedence of domains equals the Gateway API's precedence of listeners.
func (l *listener) defaultStatus(hostname string) uint32 {
	holder := l.port.holder(hostname)
	switch {
	case l.Protocol == protocolHTTPS && l.port.directory.used && !covers(l.hostname, hostname):
		if hostname == "" {
			return toDirectory
		}
	case holder != nil && holder != l && l.Protocol == protocolHTTPS:
		return 421
	case holder != nil || hostname == "":
		return 404
	}
	return 0
}

// updateHostStatus updates the default status code of a hostname in the RouteConfigurations of a listener.
func (l *listener) updateHostStatus(hostname string) {
	status := l.defaultStatus(hostname)
	for _, c := range configsFor(l.configs, domain(hostname)) {
		c.setStatus(domain(hostname), status, &l.port.directory)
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
		l.updateHostStatus(h)
	}
}

// setStatus sets the status code that a host responds with while it has no route.
func (c *config) setStatus(domain string, status uint32, d *directory) {
	if h := c.hosts[domain]; h == nil && status == 0 || h != nil && h.status == status {
		return
	}
	h := c.host(domain)
	if h.detour != nil {
		c.directory, c.usesMoved = "", true
	}
	h.status, h.detour = status, nil
	if status == toDirectory {
		h.detour, c.directory, c.usesMoved = d.forwardingRoutes(), d.name, true
	}
	c.guards(h)
	c.markDirty(h)
}
