package explain

import (
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// deniedByGlobalPolicy follows a request through the global policies, which run before all other filters, and reports
// whether a policy denies it. If so, it completes the answer, which still names the route that the request is meant
// for.
func (t *trace) deniedByGlobalPolicy(m *hcmv3.HttpConnectionManager, config *routev3.RouteConfiguration,
	q Request) bool {
	globals := t.state.GlobalPolicies(t.gateway)
	if len(globals) == 0 {
		return false
	}
	s := t.selectRoutes(config, q)
	// Only a route enables the global filter: see envoy.RunGlobalFilter.
	if len(s.Routes) == 0 && m.HttpFilters[0].Disabled {
		return false
	}
	t.addPolicies(globals)
	why := t.checkPolicies(globals, q)
	if why == "" {
		return false
	}
	t.answer.Hostname = s.Domain
	for _, r := range s.Routes {
		t.addMatchedRoute(r)
	}
	t.addSelectors(nil, q)
	t.addOutcome(100, Outcome{Action: Respond, Status: 403, Reason: why})
	return true
}

// l4GlobalPolicies returns the part of the global policies that an L4 route enforces: their addresses. A UDP route
// enforces no global policy.
func (t *trace) l4GlobalPolicies(datagrams bool) (out []assemble.Applied) {
	for _, a := range t.state.GlobalPolicies(t.gateway) {
		if a.Guard.Addresses != nil && !datagrams {
			a.Settings = slices.DeleteFunc(slices.Clone(a.Settings),
				func(s record.Setting) bool { return !strings.HasPrefix(s.Field, "addresses.") })
			out = append(out, a)
		}
	}
	return out
}
