// Package oneform defines which requests are unambiguous. Routes and policies select a request by its method, host,
// path and client address, so a backend must not be able to interpret these values differently. Package envoy enforces
// the rules, and package explain simulates them.
//
// The backend gets what was checked. Before any route or policy runs, a request has one client address, and is refused
// if its method, host, path or upgrade is ambiguous. Authentication refuses ambiguous credentials. An unknown client
// has the address 0.0.0.0, never the load balancer's (translate/envoy/forwarded.go,
// translate/internal/feature/single.go). Responses are unambiguous too (translate/envoy/oneform.go).
package oneform

import (
	"net/netip"
	"regexp"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

// Filter is the name of the HTTP filter that enforces the rules. It is also the namespace in which the metadata of a
// virtual host has a key for each method that one of its routes or authorization servers may match on.
const Filter = "fleetgate.filters.http.ambiguous"

// HostExpr matches a whole name or IP address, with an optional port. Envoy has already removed one trailing dot. Other
// forms are ambiguous: backends treat "admin.example:1:2" and "admin.example.." as admin.example, while Envoy would
// apply another host's routes and policies to them.
const HostExpr = `(?:[-\w.~*]*[-\w~*]|\[[-\w.:%]+\])?(?::\d*)?`

// ParentSegment is the start of a ".." segment with parameters. Envoy resolves such a segment, but decodes "/%2e%2e;"
// only afterwards. Tomcat then resolves the decoded segment, so the request would escape the prefix that it has
// matched.
const ParentSegment = "/..;"

// SchemeFilter is the name of the HTTP filter that makes X-Forwarded-Proto either http or https. A virtual host enables
// it if an authorization server checks some of its requests.
const SchemeFilter = "fleetgate.filters.http.scheme"

// Reasons says why a request is refused, by its ambiguous part.
var Reasons = map[string]string{
	"host":    "the host is no name or address with an optional port",
	"path":    "the path has a ..; segment",
	"upgrade": "a WebSocket must begin with GET, and another upgrade with GET or POST",
	"method":  "write the method in capitals: a backend may take it for one that is treated differently here",
}

// WebSocket is the only upgrade protocol that requires GET (RFC 6455, section 4.1). Other upgrades may also use POST.
// For a backend that speaks HTTP/2, Envoy replaces the method of an upgrade with CONNECT.
const WebSocket = "websocket"

// UnknownClientAddress is the client address of a request for which the trusted proxies have supplied no valid address.
// By default Envoy would use the last proxy's address, which often has the most privileges. Every setting that denies
// addresses also denies UnknownClientAddress.
var UnknownClientAddress = netip.IPv4Unspecified()

var hostPattern = regexp.MustCompile(`^` + HostExpr + `$`)

// WhyAmbiguous returns the reason for which a Gateway rejects a request before any route or policy sees it, or "" if
// the request is unambiguous. path is normalized, and has no query. upgrade is the protocol in the Upgrade header, if
// any, and host is the metadata of the virtual host.
//
// Many frameworks treat post as POST, which would bypass a route's match on that method, and head as HEAD, whose
// response has no body. A policy denies a method in any spelling, and allows only the exact one.
func WhyAmbiguous(method, authority, path, upgrade string, host *corev3.Metadata) string {
	capitals := strings.ToUpper(method)
	switch {
	case !hostPattern.MatchString(authority):
		return Reasons["host"]
	case strings.Contains(path, ParentSegment):
		return Reasons["path"]
	case upgrade != "" && method != "GET" && (method != "POST" || strings.EqualFold(upgrade, WebSocket)):
		return Reasons["upgrade"]
	case method != capitals && (capitals == "HEAD" || host.GetFilterMetadata()[Filter].GetFields()[capitals] != nil):
		return Reasons["method"]
	}
	return ""
}
