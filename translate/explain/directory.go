package explain

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// traceDirectory adds the outcome of a request for a host that the connection's listener does not serve. Such a request
// goes to the port's directory, an internal Envoy listener that responds with 421 or 404: see resource.DirectoryName.
func (t *trace) traceDirectory(percent float64, name string, q Request) {
	config, _, _ := loadResource[routev3.RouteConfiguration](t, resource.Route, name)
	o := Outcome{Action: Respond, Status: 404, Reason: "no route matches"}
	if s := t.selectRoutes(config, q); len(s.Routes) > 0 {
		o.Status = int(s.Routes[0].GetDirectResponse().GetStatus())
		o.Reason = t.whyDirectResponse(s.Routes[0], o.Status, q)
	}
	t.addOutcome(percent, o)
}
