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

// findLosses lists the checks that a request has to pass before the change, but not after it.
func (c *comparison) findLosses(before, after passage, r plan.Request) {
	route := nameOfRoute(after.Object)
	// The requests of a deleted route may fall to one that has always been open, and that serves something else.
	fallsThrough := route != nameOfRoute(before.Object) && !c.changed[route] && !shareBackend(before.Answer, after.Answer)
	if fallsThrough || !slices.ContainsFunc(after.Outcomes, serves) {
		return
	}
	for _, lost := range lostChecks(before, after) {
		if c.isNew([2]string{route, lost}) {
			c.result.Protection.Add(plan.Loss{Route: route, Lost: lost, Request: r})
		}
	}
}

// passage is the way of a request through a Gateway.
type passage struct {
	explain.Answer
	side    side
	gateway record.Key
	guards  []guard
	traffic leaves // of its TrafficPolicies
	fleet   *spec  // nil = the parameters of the Gateway are invalid
	// sampled means that other passages stand for the requests which its policies tell from this one. Otherwise it
	// stands for all requests of its match.
	sampled bool
}

func (s side) passage(gateway record.Key, a explain.Answer, sampled bool) passage {
	return passage{a, s, gateway, s.guards(gateway, a), s.traffic(gateway, a), s.specOf(gateway), sampled}
}

// lostChecks describes the checks of one passage that another lacks, or has in a form that may admit more.
func lostChecks(before, after passage) []string {
	return slices.Concat(lostAccess(before, after), lostRequirements(before.Answer, after.Answer),
		lostClientAddress(before, after), lostTraffic(before, after))
}

// serves reports whether an outcome gives the client something, or will once the backend has a pod.
func serves(o explain.Outcome) bool { return o.Backend != nil || o.Status/100 == 2 }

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
	if asksOtherwise(before, after) {
		out = append(out, "the settings of external authorization")
	}
	if status := before.Taken.GetDirectResponse().GetStatus(); status/100 == 4 && !isLoginPath(before) {
		out = append(out, fmt.Sprint("the fixed response ", status))
	}
	return out
}

// isLoginPath reports whether a request is for a path that an AccessPolicy answers itself, such as its callback.
func isLoginPath(a explain.Answer) bool {
	return strings.HasPrefix(path.Base(a.Taken.GetName()), "policy-")
}

// asksOtherwise reports whether two answers have ExternalAuth filters with different settings.
func asksOtherwise(a, b explain.Answer) bool {
	return a.Authorizers != "" && b.Authorizers != "" && a.Authorizers != b.Authorizers
}

// lostClientAddress describes another way to determine the client's address, if a policy of the passage reads that.
func lostClientAddress(before, after passage) []string {
	if before.fleet == nil || after.fleet == nil || before.fleet.text == after.fleet.text {
		return nil
	}
	reads := slices.Contains(before.Requires, explain.AllowedAddress) ||
		slices.ContainsFunc(before.guards, func(g guard) bool { return len(g.trusted()) > 0 }) ||
		slices.ContainsFunc(before.Selectors, func(s explain.Selector) bool {
			return s.Field != fieldLimits && len(s.Addresses) > 0
		})
	decides := func(path string) bool { return slices.Contains(clientAddressRow.paths, path) }
	if reads && slices.ContainsFunc(changed(before.fleet.leaves, after.fleet.leaves), decides) {
		return []string{"how the client's address is determined"}
	}
	return nil
}

// lostTraffic describes what the TrafficPolicies and the CORS of a request newly let its client do with the backend.
func lostTraffic(before, after passage) (out []string) {
	if !shareBackend(before.Answer, after.Answer) {
		return nil
	}
	for _, text := range trafficPolicyTable.lost("", before.traffic, after.traffic) {
		out = append(out, record.TrafficPolicy+": "+text)
	}
	was, now := corsLeaves(before.Taken), corsLeaves(after.Taken)
	if len(was) == 0 && len(now) > 0 {
		was = maps.Clone(now) // One loss says it all.
		delete(was, "cors.allowCredentials")
	}
	return append(out, routeFilterTable.lost("cors.", was, now)...)
}

// corsLeaves returns the CORS settings of a route, if they let other sites use the credentials that a browser has.
func corsLeaves(r *routev3.Route) leaves {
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
	return leaves{"cors.allowCredentials": true, "cors.allowOrigins": origins,
		"cors.allowMethods": list(p.AllowMethods), "cors.allowHeaders": list(p.AllowHeaders),
		"cors.exposeHeaders": list(p.ExposeHeaders)}
}

// within reports whether each inner range of addresses is a part of an outer one.
func within(inner, outer []string) bool {
	return !slices.ContainsFunc(inner, func(value string) bool {
		part := rangeOf(value)
		return !slices.ContainsFunc(outer, func(other string) bool {
			whole := rangeOf(other)
			return value == other || whole.Contains(part.Addr()) && whole.Bits() <= part.Bits()
		})
	})
}

// rangeOf reads an address or a range. For other text, it returns one that contains nothing.
func rangeOf(text string) netip.Prefix {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address, address.BitLen())
	}
	prefix, _ := netip.ParsePrefix(text)
	return prefix
}
