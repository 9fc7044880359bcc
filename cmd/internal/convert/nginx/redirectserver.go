// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"slices"
	"strconv"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// redirectServer is a server of the http-snippet that redirects all requests on a port of its own. The manifests of
// ingress-nginx for a load balancer that ends TLS send port 80 there.
type redirectServer struct {
	port    int32
	filters []Map
}

// readServer reports whether a server has only a port and a redirect, and is the first of the snippet.
func (s *snippet) readServer(d directive) bool {
	if len(d.block) != 2 || s.server != nil {
		return false
	}
	listen, inner := d.block[0], snippet{from: s.from, findings: s.findings}
	if listen.name != "listen" || len(listen.args) == 0 || d.block[1].name != "return" ||
		slices.ContainsFunc(listen.args[1:], func(arg string) bool { return arg != "proxy_protocol" }) ||
		!inner.readDirective(d.block[1], inOwnLocation) || len(inner.answer) != 1 || inner.answer[0].standard == nil {
		return false
	}
	port, err := strconv.ParseUint(listen.args[0], 10, 16)
	s.server = &redirectServer{int32(port), []Map{inner.answer[0].standard}}
	return err == nil
}

// checkRedirectServer denies unless the server takes port 80 behind a load balancer that ends TLS. It may be all that
// keeps requests without TLS from the backends.
func (k *controller) checkRedirectServer() {
	if k.inHTTP.server != nil && !k.balancer.redirectsHTTP() {
		k.deny("http-snippet", "its server is converted only if the Service sends port 80 to it, and port 443 to "+
			"nginx's port for HTTP. Add that Service to the input, or write the redirect as a route")
	}
}

// writeRedirectServer adds the only route of the Gateway's listener on port 80.
func (c *conversion) writeRedirectServer(g *gateway) {
	if k := c.controller; g.redirectsHTTP {
		filters := slices.Clone(k.inHTTP.server.filters)
		for _, f := range answerWith(nil, k.response) {
			filters = append(filters, f.standard)
		}
		c.once(k.notes, convert.GatewayAPI, "HTTPRoute", g.namespace, g.name+"-redirect", Map{
			"parentRefs": []Map{{"name": g.name, "sectionName": "http"}},
			"rules":      []Map{{"filters": filters}}})
	}
}
