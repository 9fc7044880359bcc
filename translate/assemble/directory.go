package assemble

import (
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// A request on the connection of one HTTPS listener is answered with 421 if its host belongs to another listener of the
// port, and with 404 if it belongs to none (GatewayHTTPSListenerDetectMisdirectedRequests). On a port with few
// listeners, the RouteConfiguration of each one lists the hostnames of all others. With many, that would grow with the
// square, and a new listener would change all RouteConfigurations. So these send what is not theirs to the port's
// directory, an internal listener that alone has all hostnames.

// listedUpTo is the number of a port's TLS listeners up to which each lists the others. The directory exists from half
// as many, so that proxies already run it when the first request is sent there.
const listedUpTo = 16

// directory holds the hostnames of a port's TLS and HTTPS listeners, and those that others claim there.
type directory struct {
	name    string
	domains []string // sorted
	used    bool     // RouteConfigurations lead to it
	served  bool     // the directory's resources exist
	dirty   bool
	routes  [][]byte // the routes that lead to the directory
}

// note records whether a listener has a hostname.
func (d *directory) note(hostname string, held bool) {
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

// detour returns the routes of the hosts that are left to the directory. An Envoy that has no internal listeners takes
// the second one.
func (d *directory) detour() [][]byte {
	if d.routes == nil {
		route, err := envoy.DirectoryRoute(d.name, resource.DirectoryKey)
		if err != nil {
			panic(err) // the name consists of those of Kubernetes objects
		}
		d.routes = [][]byte{route, statusRoutes[421]}
	}
	return d.routes
}

// flushDirectory updates the resources of a port's directory. If all is false, only its hostnames may have changed.
func (g *gateway) flushDirectory(p *port, all bool) {
	d := &p.directory
	serve := len(d.domains) > g.listedUpTo/2 && p.serving[protocolHTTPS] > 0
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
	g.offer(g.own(resource.Route, d.name, d.configuration()))
	if !all {
		return
	}
	cluster, _ := envoy.DirectoryCluster(d.name) // they fail for no name that detour takes
	listener, _ := envoy.DirectoryListener(d.name)
	g.offer(g.own(resource.Cluster, d.name, cluster))
	for _, t := range g.forms.listeners() {
		g.offer(g.inForm(g.own(t, d.name, listener)))
	}
}

// configuration returns the marshalled RouteConfiguration of a directory.
func (d *directory) configuration() []byte {
	hosts := [][]byte{envoy.VirtualHostBytes("listeners", d.domains, [][]byte{statusRoutes[421]})}
	if _, all := slices.BinarySearch(d.domains, "*"); !all {
		hosts = append(hosts, envoy.VirtualHostBytes("*", []string{"*"}, [][]byte{statusRoutes[404]}))
	}
	return append(envoy.RouteConfigurationHead(d.name), envoy.VirtualHostsBytes(hosts)...)
}

// own returns a resource that only the Gateway's record can be blamed for.
func (g *gateway) own(t resource.Type, name string, b []byte) resource.Resource {
	return resource.Resource{Type: t, Name: name, Version: record.Hash(b), Bytes: [][]byte{b}, Index: g.live.Index,
		Parts: g.parts}
}

// toDirectory is the status of a host whose requests the directory answers.
const toDirectory = 1

// statusOf returns what a listener's RouteConfiguration answers for a hostname without routes; 0 = it leaves that to a
// wider host. The listener's own hostname answers 404, because the request would otherwise fall through to a wider
// host, and so do those of all plaintext listeners, which share their routes. Envoy's precedence of domains equals the
// spec's precedence of listeners.
func (l *listener) statusOf(hostname string) uint32 {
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

// listHost updates the status of a hostname in the RouteConfigurations of a listener.
func (l *listener) listHost(hostname string) {
	status := l.statusOf(hostname)
	for _, c := range configsFor(l.configs, domain(hostname)) {
		c.setStatus(domain(hostname), status, &l.port.directory)
	}
}

// listHosts updates all statuses in the RouteConfigurations of a listener.
func (l *listener) listHosts() {
	others := maps.Keys(l.port.byHost)
	if l.Protocol == protocolHTTPS && l.port.directory.used {
		others = l.port.below[l.hostname].All()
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
		l.listHost(h)
	}
}

// setStatus sets what a host answers while it has no route.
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
		h.detour, c.directory, c.usesMoved = d.detour(), d.name, true
	}
	c.guards(h)
	c.markDirty(h)
}
