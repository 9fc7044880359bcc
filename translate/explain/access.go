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
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// requirementByField maps the fields of an AccessPolicy that a probe cannot evaluate to the Requirement that they add.
var requirementByField = map[string]Requirement{"authentication": Credentials, "claims": Claims,
	"rateLimits": WithinLimits}

// checkPolicies evaluates the given AccessPolicies for the probe. It returns why a policy denies the request or the
// client's address. It returns "" if no policy does, or if the result depends on facts that the probe lacks, such as
// credentials. For L4 routes, the caller passes an empty Request.
func (t *trace) checkPolicies(policies []assemble.Applied, q Request) (refusal string) {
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
		t.noteReportOnlyResult(a, q)
		switch ranges := a.Guard.Addresses; {
		case ranges == nil || len(ranges.Allow)+len(ranges.Deny) == 0:
		case !t.client.IsValid():
			t.addRequirement(AllowedAddress)
		case !allowsAddress(ranges, t.client):
			return policyOf(a).String() + " does not allow the address " + t.client.String()
		}
		if !t.isL4 {
			refusal = t.checkRequest(a, q)
			if refusal != "" {
				// The request is denied whatever the client's address is, so drop that requirement from the result.
				t.answer.Requires = slices.DeleteFunc(t.answer.Requires, func(r Requirement) bool {
					return r == AllowedAddress
				})
				return refusal
			}
		}
	}
	return ""
}

// checkRequest follows a request through a policy's authentication, rules and rate limits.
func (t *trace) checkRequest(a assemble.Applied, q Request) (refusal string) {
	anonymous := t.newEvaluator(q, false).evalMarshalled(a.Guard.Anonymous) == yes
	if h := a.Guard.Headers; h != nil && !a.Guard.Reports {
		t.dropHeaders(q, headerplan.PolicyCheck("", h).IdentityHeaders())
		if !anonymous {
			t.dropHeaders(q, h.Removes)
			t.authHeaders = append(t.authHeaders, h.Sets...)
		}
	}
	counts := func(l record.AccessRule) bool { return t.newEvaluator(q, anonymous).evalMarshalled(l.When) != no }
	limited := len(a.Guard.Limits) == 0 || slices.ContainsFunc(a.Guard.Limits, counts)
	for _, s := range a.Settings {
		r, ok := requirementByField[s.Field[:strings.IndexAny(s.Field+".", ".[")]]
		if ok && (r == WithinLimits && limited || r != WithinLimits && !anonymous) {
			t.addRequirement(r)
		}
	}
	refusal = t.checkRules(a, t.newEvaluator(q, anonymous))
	isFirewall := func(s record.Setting) bool { return s.Field == record.FieldFirewall }
	if refusal == "" && slices.ContainsFunc(a.Settings, isFirewall) {
		t.addRequirement(PassesFirewall)
	}
	return refusal
}

// dropHeaders removes headers from a request, whether the client or an auth check has set them.
func (t *trace) dropHeaders(q Request, names []string) {
	for _, name := range names {
		delete(q.Header, name)
	}
	t.authHeaders = slices.DeleteFunc(t.authHeaders, func(name string) bool { return slices.Contains(names, name) })
}

func allowsAddress(ranges *record.Addresses, client netip.Addr) bool {
	contains := func(p netip.Prefix) bool { return p.Contains(client) }
	if client == oneform.UnknownClientAddress && len(ranges.Deny) > 0 {
		return false
	}
	return (len(ranges.Allow) == 0 || slices.ContainsFunc(ranges.Allow, contains)) &&
		!slices.ContainsFunc(ranges.Deny, contains)
}

// clientAddress returns the address that a connection manager takes as the client's address, or the zero value if it is
// unknown. forwarded is the X-Forwarded-For header as it arrives.
func (p Probe) clientAddress(m *hcmv3.HttpConnectionManager, forwarded string) netip.Addr {
	entries := strings.Split(forwarded, ",")
	if len(m.OriginalIpDetectionExtensions) > 0 && forwarded != "" {
		config := compiled.As[xffv3.XffConfig](m.OriginalIpDetectionExtensions[0].TypedConfig)
		return lastUntrustedAddress(entries, config.GetXffTrustedCidrs().GetCidrs())
	}
	if at := len(entries) - int(m.XffNumTrustedHops); at >= 0 && at < len(entries) {
		if client, err := netip.ParseAddr(strings.TrimSpace(entries[at])); err == nil {
			return client
		}
	}
	return p.From
}

// lastUntrustedAddress returns the last entry of X-Forwarded-For that is outside the trusted ranges, or else the first
// entry.
func lastUntrustedAddress(entries []string, trusted []*corev3.CidrRange) netip.Addr {
	client := oneform.UnknownClientAddress
	for _, text := range slices.Backward(entries) {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		address, err := netip.ParseAddr(text)
		if err != nil {
			return oneform.UnknownClientAddress
		}
		client = address
		if !slices.ContainsFunc(trusted, Probe{From: address}.comesFromRange) {
			break
		}
	}
	return client
}

// hostPolicies returns the policies of the listener that receives the probe. domain is the domain of the matching
// virtual host.
func (t *trace) hostPolicies(domain string) assemble.HostPolicies {
	if t.usesTLS() {
		domain = t.serverName()
	}
	port, _ := strconv.ParseInt(t.port(), 10, 32)
	return t.state.HostPolicies(t.gateway, int32(port), t.URL.Scheme == "udp", domain)
}

// handlesMisdirectedRequests reports whether an Envoy route handles misdirected requests, whose host belongs to another
// listener. No filter runs before this kind of route.
func handlesMisdirectedRequests(r *routev3.Route) bool {
	return r.GetDirectResponse().GetStatus() == 421 && !strings.Contains(r.Name, "Route/") ||
		resource.IsDirectory(r.GetRoute().GetCluster())
}

// checkHostPolicies follows a request through the policies and filters of its listener. It returns why they deny the
// request, or "" if they do not.
func (t *trace) checkHostPolicies(host assemble.HostPolicies, q Request) (refusal string) {
	refusal = t.checkPolicies(host.Applied, q)
	if refusal == "" && host.Filters {
		t.authHeaders, t.answer.Vouched = append(t.authHeaders, host.Vouched...), host.Vouched
		t.addRequirement(Authorization)
		t.addNote("headers that the listener's filters set may lead to another route")
	}
	return refusal
}

// whyBodyTooLarge returns why a route rejects the Content-Length of a request, or "" if it does not. The most specific
// policy with a limit decides.
func whyBodyTooLarge(policies []assemble.Applied, r *routev3.Route, q Request) (why string) {
	length, err := strconv.ParseUint(q.Header["content-length"], 10, 63)
	if err != nil {
		return ""
	}
	for _, a := range policies {
		for _, s := range a.Settings {
			if s.Field != "maxRequestBody" {
				continue
			}
			slot := r.TypedPerFilterConfig[envoy.BodySlot] // A route's record stores its settings in its Envoy routes.
			if config := new(anypb.Any); len(s.Config) > 0 && proto.Unmarshal(s.Config, config) == nil {
				slot = config
			}
			if slot == nil {
				continue
			}
			why = ""
			limit := compiled.First[bodyv3.BodySizeLimit](compiled.ReadSlot(slot))
			if limit != nil && length > limit.MaxRequestBytes.GetValue() {
				why = policyOf(a).String() + " limits the body to " + s.Value
			}
		}
	}
	return why
}
