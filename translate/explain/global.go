package explain

import (
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// blocked follows a request through the global policies, which precede all other filters. If one refuses it, that
// concludes the answer, which still names the route that the request is meant for.
func (t *trace) blocked(m *hcmv3.HttpConnectionManager, config *routev3.RouteConfiguration, q Request) bool {
	globals := t.state.GlobalPolicies(t.gateway)
	if len(globals) == 0 {
		return false
	}
	s := t.choose(config, q)
	if len(s.Routes) == 0 && m.HttpFilters[0].Disabled { // Only a route enables it: see envoy.RunGlobalFilter.
		return false
	}
	t.show(globals)
	why := t.pass(globals, q)
	if why == "" {
		return false
	}
	t.answer.Hostname = s.Domain
	for _, r := range s.Routes {
		t.list(r)
	}
	t.listSelectors(nil, q)
	t.conclude(100, Outcome{Action: Respond, Status: 403, Reason: why})
	return true
}

// streamGlobals returns what a stream enforces of the global policies: their addresses, unless it is one of datagrams.
func (t *trace) streamGlobals(datagrams bool) (out []assemble.Applied) {
	for _, a := range t.state.GlobalPolicies(t.gateway) {
		if a.Guard.Addresses != nil && !datagrams {
			a.Settings = slices.DeleteFunc(slices.Clone(a.Settings),
				func(s record.Setting) bool { return !strings.HasPrefix(s.Field, "addresses.") })
			out = append(out, a)
		}
	}
	return out
}
