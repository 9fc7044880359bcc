package planner

import (
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	corsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/cors/v3"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// addLostChecks adds to the result the access checks that a request has to pass before the change, but not after the
// change.
func (c *comparison) addLostChecks(before, after requestTrace, r plan.Request) {
	route := nameOfRoute(after.Object)
	// The requests of a deleted route may fall through to an unchanged route with other backends. That is no loss of
	// protection, because those backends were reachable without the deleted route's checks all along.
	fallsThrough := route != nameOfRoute(before.Object) && !c.changed[route] && !shareBackend(before.Answer, after.Answer)
	if fallsThrough || !slices.ContainsFunc(after.Outcomes, servesContent) {
		return
	}
	for _, lost := range lostChecks(before, after) {
		if c.markSeenIfNew([2]string{route, lost}) {
			c.result.Protection.Add(plan.Loss{Route: route, Lost: lost, Request: r})
		}
	}
}

// requestTrace is the path of a request through a Gateway, with the policies that apply to the request.
type requestTrace struct {
	explain.Answer
	accessPolicies  []enforcedPolicy
	trafficSettings leafValues  // the effective settings of the request's TrafficPolicies
	fleetSpec       *storedSpec // the Gateway's merged EnvoyFleets, or nil if its parameters are invalid
	// sampled means that this trace represents only the requests that match the same policy rules as the traced
	// request, and that other traces cover the remaining requests. If sampled is false, the trace represents all
	// requests of its route match.
	sampled bool
}

func (s snapshot) newTrace(gateway record.Key, a explain.Answer, sampled bool) requestTrace {
	return requestTrace{a, s.enforcedPolicies(gateway, a), s.trafficLeaves(gateway, a), s.specOf(gateway), sampled}
}

// lostChecks describes the checks that apply to a request before the change, and are missing or may be weaker after it.
func lostChecks(before, after requestTrace) []string {
	return slices.Concat(lostAccessChecks(before, after), lostRequirements(before.Answer, after.Answer),
		clientAddressLosses(before, after), trafficAndCORSLosses(before, after))
}

// servesContent reports whether an outcome gives the client content, or will once the backend has a pod.
func servesContent(o explain.Outcome) bool { return o.Backend != nil || o.Status/100 == 2 }

func shareBackend(a, b explain.Answer) bool {
	return slices.ContainsFunc(a.Outcomes, func(x explain.Outcome) bool {
		return slices.ContainsFunc(b.Outcomes, func(y explain.Outcome) bool {
			return x.Backend != nil && y.Backend != nil && x.Backend.String() == y.Backend.String()
		})
	})
}

func lostRequirements(before, after explain.Answer) (out []string) {
	for _, r := range before.Requires {
		name := map[explain.Requirement]string{explain.ClientCertificate: "the check of client certificates",
			explain.Authorization: "external authorization"}[r]
		if name != "" && !slices.Contains(after.Requires, r) {
			out = append(out, name)
		}
	}
	if externalAuthDiffers(before, after) {
		out = append(out, "the settings of external authorization")
	}
	if status := before.Taken.GetDirectResponse().GetStatus(); status/100 == 4 && !isPolicyPath(before) {
		out = append(out, fmt.Sprint("the fixed response ", status))
	}
	return out
}

// isPolicyPath reports whether a request is for a path that an AccessPolicy answers itself, such as its OIDC callback.
func isPolicyPath(a explain.Answer) bool {
	return strings.HasPrefix(path.Base(a.Taken.GetName()), "policy-")
}

// externalAuthDiffers reports whether both traces of a request pass ExternalAuth filters, and those filters have
// different settings.
func externalAuthDiffers(a, b explain.Answer) bool {
	return a.Authorizers != "" && b.Authorizers != "" && a.Authorizers != b.Authorizers
}

// clientAddressLosses returns a description of the loss if the change alters how the client's address is determined,
// and a policy that applies to the request reads that address. Otherwise it returns nil.
func clientAddressLosses(before, after requestTrace) []string {
	if before.fleetSpec == nil || after.fleetSpec == nil || before.fleetSpec.text == after.fleetSpec.text {
		return nil
	}
	reads := slices.Contains(before.Requires, explain.AllowedAddress) ||
		slices.ContainsFunc(before.accessPolicies, func(g enforcedPolicy) bool { return len(g.authnExemptRanges()) > 0 }) ||
		slices.ContainsFunc(before.Selectors, func(s explain.Selector) bool {
			return s.Field != fieldRateLimits && len(s.Addresses) > 0
		})
	decides := func(path string) bool { return slices.Contains(clientAddressRow.paths, path) }
	if reads && slices.ContainsFunc(changedPaths(before.fleetSpec.leaves, after.fleetSpec.leaves), decides) {
		return []string{"how the client's address is determined"}
	}
	return nil
}

// trafficAndCORSLosses describes the changes of TrafficPolicies and CORS settings that give a client more access to the
// same backend.
func trafficAndCORSLosses(before, after requestTrace) (out []string) {
	if !shareBackend(before.Answer, after.Answer) {
		return nil
	}
	for _, text := range trafficPolicyTable.describeLosses("", before.trafficSettings, after.trafficSettings) {
		out = append(out, record.TrafficPolicy+": "+text)
	}
	was, now := corsLeaves(before.Taken), corsLeaves(after.Taken)
	if len(was) == 0 && len(now) > 0 {
		was = maps.Clone(now) // Report only allowCredentials, not every other CORS field as well.
		delete(was, "cors.allowCredentials")
	}
	return append(out, routeFilterTable.describeLosses("cors.", was, now)...)
}

// corsLeaves returns the CORS settings of a route if they allow credentials, and nil otherwise.
func corsLeaves(r *routev3.Route) leafValues {
	var p corsv3.CorsPolicy
	if config := r.GetTypedPerFilterConfig()[envoy.CORSFilter]; config == nil || config.UnmarshalTo(&p) != nil ||
		!p.AllowCredentials.GetValue() {
		return nil
	}
	var origins []any
	for _, m := range p.AllowOriginStringMatch {
		origins = append(origins, m.GetExact()+m.GetSafeRegex().GetRegex())
	}
	list := func(header string) (out []any) {
		for item := range strings.FieldsFuncSeq(header, func(r rune) bool { return r == ',' }) {
			out = append(out, item)
		}
		return out
	}
	return leafValues{"cors.allowCredentials": true, "cors.allowOrigins": origins,
		"cors.allowMethods": list(p.AllowMethods), "cors.allowHeaders": list(p.AllowHeaders),
		"cors.exposeHeaders": list(p.ExposeHeaders)}
}

// rangesWithin reports whether every address range in inner is contained in a range in outer.
func rangesWithin(inner, outer []string) bool {
	return !slices.ContainsFunc(inner, func(value string) bool {
		part := parseRange(value)
		return !slices.ContainsFunc(outer, func(other string) bool {
			whole := parseRange(other)
			return value == other || whole.Contains(part.Addr()) && whole.Bits() <= part.Bits()
		})
	})
}

// parseRange parses an address or a CIDR range. For invalid text, it returns a prefix that contains nothing.
func parseRange(text string) netip.Prefix {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address, address.BitLen())
	}
	prefix, _ := netip.ParsePrefix(text)
	return prefix
}
