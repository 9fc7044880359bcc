package explain

import (
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
)

// offerOf returns the protocols that a request offers to upgrade to, without those that a connection manager ignores.
func offerOf(m *hcmv3.HttpConnectionManager, header map[string]string) string {
	if !slices.Contains(tokens(strings.ToLower(header["connection"])), "upgrade") {
		return ""
	}
	return strings.Join(slices.DeleteFunc(tokens(header["upgrade"]), func(protocol string) bool {
		return slices.ContainsFunc(m.GetHttpProtocolOptions().GetIgnoreHttp_11Upgrade(),
			func(ignored *matcherv3.StringMatcher) bool { return matchesString(ignored, protocol) })
	}), ",")
}

// tokens splits a list as Envoy does: only at commas.
func tokens(list string) (out []string) {
	for token := range strings.SplitSeq(list, ",") {
		token = strings.TrimSpace(token)
		if token != "" {
			out = append(out, token)
		}
	}
	return out
}

// refuseOffer returns an outcome if a route does not allow the upgrade that the probe offers. No filter runs before.
func (t *trace) refuseOffer(r *routev3.Route) *Outcome {
	allows := func(u *routev3.RouteAction_UpgradeConfig) bool {
		return strings.EqualFold(u.UpgradeType, t.offer) && u.GetEnabled().GetValue()
	}
	if t.offer == "" || strings.EqualFold(t.offer, "websocket") ||
		slices.ContainsFunc(r.GetRoute().GetUpgradeConfigs(), allows) {
		return nil
	}
	return &Outcome{Action: Respond, Status: 403, Reason: "no TrafficPolicy allows the route to upgrade to " +
		t.offer + ", and its listener cannot ignore the offer"}
}
