package api

// Traffic is the response to GET /v1/traffic. It holds the request rates for the parts of a Graph. Proxies measure only
// while a client is polling, so the first response has no rates. A missing entry means no data, not a rate of zero.
type Traffic struct {
	// Proxies counts the proxies of the graph's Gateways. Proxies.Good counts those that have measurements. All rates
	// are sums over those proxies.
	Proxies Count `json:"proxies"`
	// Seconds is the longest time over which a proxy has measured, at most five minutes.
	Seconds float64 `json:"seconds"`
	// Ports holds the rates of the HTTP and HTTPS ports, keyed by "namespace/gateway:port". All listeners of a port
	// share its rate.
	Ports map[string]Rate `json:"ports"`
	// Backends holds the rates of the backends of HTTPRoutes and GRPCRoutes, keyed by GraphBackend.ID. A backend's rate
	// includes the requests from every route of the graph's Gateways, even from routes that the graph does not show.
	Backends map[string]Rate `json:"backends"`
	// Routes holds the rates of the routes that have requests, keyed by "Kind namespace/name". Only fleets with the
	// routeMetrics setting report these rates.
	//
	// For the route that the graph is about, Routes also holds the rate of each rule that has requests, keyed by "Kind
	// namespace/name#index".
	Routes map[string]Rate `json:"routes"`
	// Refused holds refusals per second. It omits zeros, because the agents of earlier releases count no refusals.
	//
	// The key "Gateway namespace/name" stands for all requests that policies have refused on that Gateway. A key of
	// Routes stands for the responses with the status 401, 403 or 429, from a policy or from a backend.
	Refused map[string]float64 `json:"refused,omitempty"`
}

// Rate counts responses per second.
type Rate struct {
	Requests float64 `json:"requests"`
	Errors   float64 `json:"errors"` // responses with status 500 or higher
}
