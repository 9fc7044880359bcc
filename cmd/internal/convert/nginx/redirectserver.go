// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"slices"
	"strconv"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// redirectServer is a server block in http-snippet that redirects all requests on its own port. The ingress-nginx
// manifests for a load balancer that terminates TLS forward port 80 to this server.
type redirectServer struct {
	port    int32
	filters []Map
}

// readRedirectServer reads a server block of a snippet. It returns false unless the block is the snippet's first server
// block, and contains only a listen directive and a redirect.
func (s *snippet) readRedirectServer(d directive) bool {
	if len(d.block) != 2 || s.redirectServer != nil {
		return false
	}
	listen, inner := d.block[0], snippet{source: s.source, pendingVerdicts: s.pendingVerdicts}
	if listen.name != "listen" || len(listen.args) == 0 || d.block[1].name != "return" ||
		listen.block != nil || d.block[1].block != nil ||
		slices.ContainsFunc(listen.args[1:], func(arg string) bool { return arg != "proxy_protocol" }) ||
		!inner.readDirective(d.block[1], inSnippetLocation) || len(inner.localReply) != 1 ||
		inner.localReply[0].standard == nil {
		return false
	}
	port, err := strconv.ParseUint(listen.args[0], 10, 16)
	s.redirectServer = &redirectServer{int32(port), []Map{inner.localReply[0].standard}}
	return err == nil
}

// checkRedirectServer makes the Gateway deny all requests if http-snippet has a redirecting server block that cannot be
// converted. It can be converted only if a load balancer terminates TLS and forwards port 80 to it. Dropping the block
// would be unsafe, because it may be all that keeps plaintext requests from the backends.
func (k *controller) checkRedirectServer() {
	if k.httpSnippet.redirectServer != nil && !k.balancer.redirectsHTTP() {
		k.deny("http-snippet", "its server is converted only if the Service sends port 80 to it, and port 443 to "+
			"nginx's port for HTTP. Add that Service to the input, or write the redirect as a route")
	}
}

// writeRedirectServer converts the redirecting server block of http-snippet to an HTTPRoute, which is the only route of
// the Gateway's listener on port 80.
func (c *conversion) writeRedirectServer(g *gateway) {
	if k := c.controller; g.redirectsHTTP {
		filters := slices.Clone(k.httpSnippet.redirectServer.filters)
		for _, f := range withReplyHeaders(nil, k.responseHeaderEdits) {
			filters = append(filters, f.standard)
		}
		c.addObjectOnce(k.notes, convert.GatewayAPI, "HTTPRoute", g.namespace, g.name+"-redirect", Map{
			"parentRefs": []Map{{"name": g.name, "sectionName": "http"}},
			"rules":      []Map{{"filters": filters}}})
	}
}
