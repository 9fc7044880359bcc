package api

// Traffic is the response to GET /v1/traffic: the rates of the parts of a Graph. Proxies measure only while somebody
// asks, so the first response has none. A part without an entry has no data, which is not a rate of zero.
type Traffic struct {
	// Proxies counts the proxies of the graph's Gateways. The rates are the sums of the good ones, which have data.
	Proxies Count `json:"proxies"`
	// Seconds is the longest time over which a proxy has measured, at most five minutes.
	Seconds float64 `json:"seconds"`
	// Ports has the HTTP and HTTPS ports, as "namespace/gateway:port". All listeners of a port share its rate.
	Ports map[string]Rate `json:"ports"`
	// Backends has those of HTTPRoutes and GRPCRoutes, by GraphBackend.ID, with the requests of all routes of the
	// Gateways.
	Backends map[string]Rate `json:"backends"`
	// Routes has the routes with requests in fleets with routeMetrics, as "Kind namespace/name". If the subject is such
	// a route, it also has its rules with requests, as "Kind namespace/name#index".
	Routes map[string]Rate `json:"routes"`
}

// Rate counts responses per second.
type Rate struct {
	Requests float64 `json:"requests"`
	Errors   float64 `json:"errors"` // those with a status from 500
}
