package envoy

import (
	"strings"

	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
)

// websocket is the upgrade protocol that all routes allow.
const websocket = oneform.WebSocket

// Upgrades lists the upgrade protocols besides WebSocket that a route may allow. Their first letters must differ from
// each other and from the first letter of websocket: see ignoredUpgrades. Changing the list changes every HTTP
// listener.
var Upgrades = []string{"SPDY/3.1", "tailscale-control-protocol", "DERP"}

// IgnoreUpgrades makes a connection manager also ignore requests to upgrade to the protocols in Upgrades. A route
// cannot do that: Envoy decides before it has chosen a route, because it reads the data after an upgrade request as raw
// bytes.
func IgnoreUpgrades(m *hcmv3.HttpConnectionManager) {
	m.HttpProtocolOptions.IgnoreHttp_11Upgrade = ignoredUpgrades(nil)
}

// ignoredUpgrades returns matchers for the upgrade offers that Envoy removes from requests before it chooses a route:
// all protocols except websocket and those listed in the argument. A server may ignore an upgrade offer (RFC 9110,
// section 7.8), but by default Envoy answers 403. That would break Apache's HttpClient, and with it every Spring
// application, which offers an upgrade to TLS.
//
// RE2 has no negation, so "not websocket" needs one alternative for each position at which a value can first differ
// from that word. The alternatives form a single expression, because each expression costs 3 KiB in every connection
// manager. For the listed protocols, the pattern tests only the first two letters, because their whole names would cost
// 19 KiB.
func ignoredUpgrades(notIgnored []string) []*matcherv3.StringMatcher {
	rest := "."
	for i := len(websocket) - 1; i > 0; i-- {
		rest = "$|[^" + websocket[i:i+1] + "]|" + websocket[i:i+1] + "(?:" + rest + ")"
	}
	initials, others := websocket[:1], websocket[:1]+"(?:"+rest+")"
	for _, protocol := range notIgnored {
		protocol = strings.ToLower(protocol)
		initials += protocol[:1]
		others += "|" + protocol[:1] + "(?:$|[^" + protocol[1:2] + "])"
	}
	return []*matcherv3.StringMatcher{regexMatch("(?i)(?:$|[^" + initials + "]|" + others + ").*")}
}
