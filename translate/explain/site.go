package explain

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Site describes what a Gateway serves for one domain on one port.
type Site struct {
	Scheme  string // as in Probe
	Port    int
	Domain  string  // may be a wildcard
	Matches []Match // set only for an HTTP or HTTPS site
}

// Match is an Envoy route that was compiled from one match in a rule of an HTTPRoute or a GRPCRoute.
type Match struct {
	Name   string // as in Answer.Route
	Route  *routev3.Route
	Object record.Object // as in Answer.Object
}

// Backends returns the backends that the match forwards to, without their endpoints.
func (m Match) Backends() (out []Backend) {
	names := []string{m.Route.GetRoute().GetCluster()}
	for _, c := range m.Route.GetRoute().GetWeightedClusters().GetClusters() {
		names = append(names, c.Name)
	}
	for _, name := range names {
		if k, ok := backendKey(name); ok {
			out = append(out, *backendOf(k))
		}
	}
	return out
}

// Sites returns all sites that a Gateway serves. A domain may be listed more than once.
func (r *Tracer) Sites(gateway record.Key) (out []Site, err error) {
	t := r.newTrace(gateway, Probe{})
	seen := map[string]bool{}
	// Process conflicted listeners last. The first listener of a port determines the scheme of its sites, and a
	// conflicted listener may have a protocol that the port does not serve.
	var sound, conflicted []listener
	for _, l := range t.listeners() {
		if meta.IsStatusConditionTrue(l.conditions, "Conflicted") {
			conflicted = append(conflicted, l)
		} else {
			sound = append(sound, l)
		}
	}
	for _, l := range slices.Concat(sound, conflicted) {
		name := fmt.Sprint(t.fleet, "/", l.Port)
		if l.Protocol == "UDP" {
			out = append(out, Site{Scheme: "udp", Port: int(l.Port), Domain: "*"})
		}
		if seen[name] || !slices.Contains([]string{"HTTP", "HTTPS", "TLS", "TCP"}, l.Protocol) {
			continue
		}
		seen[name] = true
		socket, _, _ := loadResource[listenerv3.Listener](t, resource.Listener, name)
		for _, chain := range socket.FilterChains {
			out = append(out, t.sitesOf(chain, l, seen)...)
		}
	}
	return out, t.err
}

// sitesOf returns the sites of a filter chain. The listener may be any listener of the chain's port. seen holds the
// RouteConfigurations that are already listed.
func (t *trace) sitesOf(chain *listenerv3.FilterChain, l listener, seen map[string]bool) (out []Site) {
	if len(chain.Filters) == 0 {
		return nil
	}
	manager, names := t.managerOf(chain), chain.GetFilterChainMatch().GetServerNames()
	site := Site{Scheme: strings.ToLower(l.Protocol), Port: int(l.Port)}
	switch {
	case manager == nil && l.Protocol == "HTTPS":
		site.Scheme = "tls"
	case manager != nil && l.Protocol == "TLS":
		site.Scheme = "https"
	}
	if len(names) == 0 {
		names = []string{"*"}
	}
	for _, site.Domain = range names {
		out = append(out, site)
	}
	for _, host := range t.unseenVirtualHosts(manager, seen) {
		site.Matches = t.matchesOf(host)
		if len(host.Routes) > 0 && handlesMisdirectedRequests(host.Routes[0]) {
			continue
		}
		for _, site.Domain = range host.Domains {
			if site.Domain != "*" || len(site.Matches) > 0 {
				out = append(out, site)
			}
		}
	}
	return out
}

// unseenVirtualHosts returns the virtual hosts of a connection manager, which may be nil. It skips the
// RouteConfigurations that are already in the map, and adds the others to the map.
func (t *trace) unseenVirtualHosts(m *hcmv3.HttpConnectionManager, seen map[string]bool) []*routev3.VirtualHost {
	if m == nil || m.GetRouteConfig() != nil {
		return m.GetRouteConfig().GetVirtualHosts()
	}
	names := []string{m.GetRds().GetRouteConfigName()}
	if name, scoped := t.scopedConfigName(m); scoped {
		names = nil
		for scope := range envoy.Scopes {
			names = append(names, resource.ScopeName(name, scope))
		}
	}
	var out []*routev3.VirtualHost
	for _, name := range names {
		if key := "routes " + name; !seen[key] {
			seen[key] = true
			config, _, _ := loadResource[routev3.RouteConfiguration](t, resource.Route, name)
			out = append(out, config.VirtualHosts...)
		}
	}
	return out
}

// matchesOf returns the matches of a virtual host, from its route list or its matcher tree.
func (t *trace) matchesOf(v *routev3.VirtualHost) (out []Match) {
	routes := slices.Concat(v.Routes, routesIn(treeOf(v).GetOnNoMatch()))
	leaves := treeOf(v).GetMatcherTree().GetPrefixMatchMap().GetMap()
	for _, key := range slices.Sorted(maps.Keys(leaves)) {
		routes = append(routes, routesIn(leaves[key])...)
	}
	seen := map[string]bool{}
	for _, r := range routes {
		if o, ok := t.originOf(r); ok && !seen[r.Name] {
			seen[r.Name] = true
			out = append(out, Match{o.String(), r, routeObject(o.key)})
		}
	}
	return out
}
