package explain

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// askDirectory concludes what the directory of a port answers to a request for a host that the listener of the
// connection does not have: see resource.DirectoryName.
func (t *trace) askDirectory(percent float64, name string, q Request) {
	config, _, _ := load[routev3.RouteConfiguration](t, resource.Route, name)
	o := Outcome{Action: Respond, Status: 404, Reason: "no route matches"}
	if s := t.choose(config, q); len(s.Routes) > 0 {
		o.Status = int(s.Routes[0].GetDirectResponse().GetStatus())
		o.Reason = t.whyDirect(s.Routes[0], o.Status, q)
	}
	t.conclude(percent, o)
}
