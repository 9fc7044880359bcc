// Package oneform says which requests have only one reading. A route or a policy judges a request by its method, host
// and address, so a backend must not be able to take it for another request. Package envoy enforces these rules, and
// package explain repeats them.
package oneform

import (
	"net/netip"
	"regexp"
	"strings"
)

// Expressions of RE2 for a whole value.
const (
	// Method has no small letter. Many frameworks turn post into POST, which no match on the method has seen.
	Method = `[!-@A-Z\[-\x60|~]+`
	// Host is a name or an IP address, with an optional port. Envoy has removed one final dot. Backends read
	// admin.example:1:2 and admin.example.. as admin.example, which is not the host whose routes Envoy has chosen.
	Host = `(?:[-\w.~*]*[-\w~*]|\[[-\w.:%]+\])?(?::\d*)?`
)

// WebSocket is the only upgrade that must begin with GET (RFC 6455, section 4.1). Others may also begin with POST.
// Towards a backend that speaks HTTP/2, Envoy replaces the method of an upgrade with CONNECT.
const WebSocket = "websocket"

// UnknownClient is the address of a client that trusted proxies have not named in a readable way. Envoy would take the
// address of the last proxy instead, which is often the most trusted one. Whatever refuses addresses refuses it too.
var UnknownClient = netip.IPv4Unspecified()

var isMethod, isHost = regexp.MustCompile(`^` + Method + `$`), regexp.MustCompile(`^` + Host + `$`)

// WhyAmbiguous returns why a request is refused before any route or policy of a Gateway sees it, "" = it is not.
// upgrade is the protocol that it offers, "" = none.
func WhyAmbiguous(method, host, upgrade string) string {
	switch {
	case !isMethod.MatchString(method):
		return "the method has small letters, and a backend may take it for another one"
	case !isHost.MatchString(host):
		return "the host is no name or address with an optional port"
	case upgrade != "" && method != "GET" && (method != "POST" || strings.EqualFold(upgrade, WebSocket)):
		return "an upgrade to " + upgrade + " cannot begin with " + method
	}
	return ""
}
