package explain

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	xffv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/original_ip_detection/xff/v3"
	quantity "k8s.io/apimachinery/pkg/api/resource"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// requirements maps the fields of an AccessPolicy to what a probe cannot tell about them.
var requirements = map[string]Requirement{"authentication": Credentials, "claims": Claims, "rateLimits": WithinLimits}

// pass follows the probe through the AccessPolicies among some policies. It returns why one refuses the request or
// the client's address, "" = none does, or that depends on what is unknown. q is empty for streams.
func (t *trace) pass(policies []assemble.Applied, q Request) (refusal string) {
	for _, a := range policies {
		if a.Guard == nil || a.ReplacedBy != nil {
			continue
		}
		t.try(a, q)
		switch ranges := a.Guard.Addresses; {
		case ranges == nil || len(ranges.Allow)+len(ranges.Deny) == 0:
		case !t.client.IsValid():
			t.require(AllowedAddress)
		case !admits(ranges, t.client):
			return policyOf(a).String() + " does not allow the address " + t.client.String()
		}
		if !t.streams {
			if refusal = t.passRequest(a, q); refusal != "" {
				// A client whose address is not allowed gets the same answer.
				t.answer.Requires = slices.DeleteFunc(t.answer.Requires, func(r Requirement) bool {
					return r == AllowedAddress
				})
				return refusal
			}
		}
	}
	return ""
}

// passRequest follows a request through the login, the rules and the limits of a policy.
func (t *trace) passRequest(a assemble.Applied, q Request) (refusal string) {
	anonymous := t.judge(q, false).decide(a.Guard.Anonymous) == yes
	counts := func(l record.AccessRule) bool { return t.judge(q, anonymous).decide(l.When) != no }
	limited := len(a.Guard.Limits) == 0 || slices.ContainsFunc(a.Guard.Limits, counts)
	for _, s := range a.Settings {
		r, ok := requirements[s.Field[:strings.IndexAny(s.Field+".", ".[")]]
		if ok && (r == WithinLimits && limited || r != WithinLimits && !anonymous) {
			t.require(r)
		}
	}
	return t.passRules(a, t.judge(q, anonymous))
}

func admits(ranges *record.Addresses, client netip.Addr) bool {
	contains := func(p netip.Prefix) bool { return p.Contains(client) }
	return (len(ranges.Allow) == 0 || slices.ContainsFunc(ranges.Allow, contains)) &&
		!slices.ContainsFunc(ranges.Deny, contains)
}

// clientOf returns the address that a connection manager takes for the client's, or the zero value if that is unknown.
// forwarded is the header X-Forwarded-For as it arrives.
func (p Probe) clientOf(m *hcmv3.HttpConnectionManager, forwarded string) netip.Addr {
	var hops []netip.Addr
	for text := range strings.SplitSeq(forwarded, ",") {
		address, _ := netip.ParseAddr(strings.TrimSpace(text)) // Envoy falls back to the peer if it is invalid
		hops = append(hops, address)
	}
	at := len(hops) - int(m.XffNumTrustedHops)
	for _, e := range m.OriginalIpDetectionExtensions {
		trusted := unpack[xffv3.XffConfig](e.TypedConfig).GetXffTrustedCidrs().GetCidrs()
		for at = len(hops) - 1; at > 0; at-- {
			if !slices.ContainsFunc(trusted, func(r *corev3.CidrRange) bool { return Probe{From: hops[at]}.comesFrom(r) }) {
				break
			}
		}
	}
	if at >= 0 && at < len(hops) && hops[at].IsValid() {
		return hops[at]
	}
	return p.From
}

// hostPolicies returns the policies of the listener that gets the probe. domain is that of its virtual host.
func (t *trace) hostPolicies(domain string) assemble.HostPolicies {
	if t.secure() {
		domain = t.serverName()
	}
	port, _ := strconv.ParseInt(t.port(), 10, 32)
	return t.state.HostPolicies(t.gateway, int32(port), t.URL.Scheme == "udp", domain)
}

// isForeign reports whether a route answers for the hosts of other listeners. No filter runs before such a route.
func isForeign(r *routev3.Route) bool {
	return r.GetDirectResponse().GetStatus() == 421 && !strings.Contains(r.Name, "Route/") ||
		resource.IsDirectory(r.GetRoute().GetCluster())
}

// passHost follows a request through the policies and the filters of its listener, and returns why they refuse it.
func (t *trace) passHost(host assemble.HostPolicies, q Request) (refusal string) {
	if refusal = t.pass(host.Applied, q); refusal == "" && host.Filters {
		t.require(Authorization)
		t.note("headers that the listener's filters set may lead to another route")
	}
	return refusal
}

// tooLarge returns why the declared length of a request is refused, "" = it is not.
func tooLarge(policies []assemble.Applied, q Request) (why string) {
	length, err := strconv.ParseInt(q.Header["content-length"], 10, 64)
	if err != nil {
		return ""
	}
	for _, a := range policies {
		for _, s := range a.Settings {
			if s.Field != "maxRequestBody" { // other values are users' text, which could take hours to parse
				continue
			}
			limit, err := quantity.ParseQuantity(s.Value)
			if err != nil {
				continue
			}
			if why = ""; !limit.IsZero() && length > limit.Value() {
				why = policyOf(a).String() + " limits the body to " + s.Value
			}
		}
	}
	return why
}
