package explain

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	bodyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	xffv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/original_ip_detection/xff/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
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
		if a.Global && a.Guard.Problem != nil {
			return a.Guard.Problem.Message
		}
		for _, name := range a.Forged {
			delete(q.Header, name)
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
			refusal = t.passRequest(a, q)
			if refusal != "" {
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
	if h := a.Guard.Headers; h != nil && !a.Guard.Reports {
		t.forget(q, headerplan.OfPolicy("", h).Identities())
		if !anonymous {
			t.forget(q, h.Removes)
			t.vouched = append(t.vouched, h.Sets...)
		}
	}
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

// forget removes headers from a request, whoever has set them.
func (t *trace) forget(q Request, names []string) {
	for _, name := range names {
		delete(q.Header, name)
	}
	t.vouched = slices.DeleteFunc(t.vouched, func(name string) bool { return slices.Contains(names, name) })
}

func admits(ranges *record.Addresses, client netip.Addr) bool {
	contains := func(p netip.Prefix) bool { return p.Contains(client) }
	if client == oneform.UnknownClient && len(ranges.Deny) > 0 {
		return false
	}
	return (len(ranges.Allow) == 0 || slices.ContainsFunc(ranges.Allow, contains)) &&
		!slices.ContainsFunc(ranges.Deny, contains)
}

// clientOf returns the address that a connection manager takes for the client's, or the zero value if that is unknown.
// forwarded is the header X-Forwarded-For as it arrives.
func (p Probe) clientOf(m *hcmv3.HttpConnectionManager, forwarded string) netip.Addr {
	entries := strings.Split(forwarded, ",")
	if len(m.OriginalIpDetectionExtensions) > 0 && forwarded != "" {
		config := unpack[xffv3.XffConfig](m.OriginalIpDetectionExtensions[0].TypedConfig)
		return lastUntrusted(entries, config.GetXffTrustedCidrs().GetCidrs())
	}
	if at := len(entries) - int(m.XffNumTrustedHops); at >= 0 && at < len(entries) {
		if client, err := netip.ParseAddr(strings.TrimSpace(entries[at])); err == nil {
			return client
		}
	}
	return p.From
}

// lastUntrusted returns the last entry of X-Forwarded-For outside some ranges, or else the first one.
func lastUntrusted(entries []string, trusted []*corev3.CidrRange) netip.Addr {
	client := oneform.UnknownClient
	for _, text := range slices.Backward(entries) {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		address, err := netip.ParseAddr(text)
		if err != nil {
			return oneform.UnknownClient
		}
		client = address
		if !slices.ContainsFunc(trusted, Probe{From: address}.comesFrom) {
			break
		}
	}
	return client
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
	refusal = t.pass(host.Applied, q)
	if refusal == "" && host.Filters {
		t.vouched, t.answer.Vouched = append(t.vouched, host.Vouched...), host.Vouched
		t.require(Authorization)
		t.note("headers that the listener's filters set may lead to another route")
	}
	return refusal
}

// tooLarge returns why the declared length of a request for a route is refused, "" = it is not. The most specific
// policy with a limit decides.
func tooLarge(policies []assemble.Applied, r *routev3.Route, q Request) (why string) {
	length, err := strconv.ParseUint(q.Header["content-length"], 10, 63)
	if err != nil {
		return ""
	}
	for _, a := range policies {
		for _, s := range a.Settings {
			if s.Field != "maxRequestBody" {
				continue
			}
			slot := r.TypedPerFilterConfig[envoy.BodySlot] // A route has its settings in its matches.
			if config := new(anypb.Any); len(s.Config) > 0 && proto.Unmarshal(s.Config, config) == nil {
				slot = config
			}
			if slot == nil {
				continue
			}
			why = ""
			var limit bodyv3.BodySizeLimit
			if headerplan.Unpack(slot, &limit) && length > limit.MaxRequestBytes.GetValue() {
				why = policyOf(a).String() + " limits the body to " + s.Value
			}
		}
	}
	return why
}
