package explain

import (
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
)

// upgradeOfferOf returns the protocols that a request offers to upgrade to, except the protocols that the connection
// manager ignores.
func upgradeOfferOf(m *hcmv3.HttpConnectionManager, header map[string]string) string {
	if !slices.Contains(splitTokens(strings.ToLower(header["connection"])), "upgrade") {
		return ""
	}
	return strings.Join(slices.DeleteFunc(splitTokens(header["upgrade"]), func(protocol string) bool {
		return slices.ContainsFunc(m.GetHttpProtocolOptions().GetIgnoreHttp_11Upgrade(),
			func(ignored *matcherv3.StringMatcher) bool { return matchesString(ignored, protocol) })
	}), ",")
}

// splitTokens splits a list as Envoy does: only at commas.
func splitTokens(list string) (out []string) {
	for token := range strings.SplitSeq(list, ",") {
		token = strings.TrimSpace(token)
		if token != "" {
			out = append(out, token)
		}
	}
	return out
}

// checkUpgradeOffer returns an outcome if a route does not allow the upgrade that the probe offers. Envoy checks this
// before any filter runs.
func (t *trace) checkUpgradeOffer(r *routev3.Route) *Outcome {
	allows := func(u *routev3.RouteAction_UpgradeConfig) bool {
		return strings.EqualFold(u.UpgradeType, t.upgradeOffer) && u.GetEnabled().GetValue()
	}
	if t.upgradeOffer == "" || strings.EqualFold(t.upgradeOffer, "websocket") ||
		slices.ContainsFunc(r.GetRoute().GetUpgradeConfigs(), allows) {
		return nil
	}
	return &Outcome{Action: Respond, Status: 403, Reason: "no TrafficPolicy allows the route to upgrade to " +
		t.upgradeOffer + ", and its listener cannot ignore the offer"}
}
