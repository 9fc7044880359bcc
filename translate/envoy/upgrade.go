package envoy

import (
	"strings"

	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
)

// websocket is the protocol that requests of all routes may be upgraded to.
const websocket = oneform.WebSocket

// Upgrades are the other protocols that a route may allow. Their first letters differ from each other and from
// websocket's: see ignoredUpgrades. A change of them changes every HTTP listener.
var Upgrades = []string{"SPDY/3.1", "tailscale-control-protocol", "DERP"}

// IgnoreUpgrades makes a connection manager ignore offers of Upgrades too. A route cannot do that: Envoy decides before
// it has one, because it reads what follows an offer as raw bytes.
func IgnoreUpgrades(m *hcmv3.HttpConnectionManager) {
	m.HttpProtocolOptions.IgnoreHttp_11Upgrade = ignoredUpgrades(nil)
}

// ignoredUpgrades matches the offers to upgrade that Envoy removes from requests before it chooses a route: all but
// websocket and those that are passed. A server may ignore such an offer (RFC 9110 7.8), but Envoy would answer 403.
// Apache's HttpClient, and with it every Spring application, offers an upgrade to TLS.
//
// RE2 has no negation, hence one alternative for each length of a common prefix. They form a single expression, because
// each one costs 3 KiB in every connection manager. Of those that are passed, it tests only two letters: their whole
// names would cost 19 KiB.
func ignoredUpgrades(passed []string) []*matcherv3.StringMatcher {
	rest := "."
	for i := len(websocket) - 1; i > 0; i-- {
		rest = "$|[^" + websocket[i:i+1] + "]|" + websocket[i:i+1] + "(?:" + rest + ")"
	}
	initials, others := websocket[:1], websocket[:1]+"(?:"+rest+")"
	for _, protocol := range passed {
		protocol = strings.ToLower(protocol)
		initials += protocol[:1]
		others += "|" + protocol[:1] + "(?:$|[^" + protocol[1:2] + "])"
	}
	return []*matcherv3.StringMatcher{regexMatch("(?i)(?:$|[^" + initials + "]|" + others + ").*")}
}
