// SPDX-License-Identifier: Apache-2.0

package envoygateway

import "github.com/fleetgate/fleetgate/cmd/internal/convert"

// differingDefaults lists what Envoy Gateway does without any policy, and Fleetgate does differently.
var differingDefaults = [][2]string{
	{"names", "Gateways, ListenerSets and routes are copied, and their names end in -" + copyNameSuffix +
		". Between remaining matches of equal precedence, the copy that is created first wins"},
	{"Services", "each Gateway gets a new Service in its own namespace. Change every tunnel or proxy that connects " +
		"to the old one by name"},
	{"request timeout", convert.SetResponseTimeout.After("a response may take longer than 15 s")},
	{"retries", "a request that has not reached a backend is tried again, and a GET, HEAD or OPTIONS also after a " +
		"reset. Envoy Gateway answers 503"},
	{"X-Forwarded-For", convert.SetTrustedProxies.After("a client's own Forwarded, X-Real-IP and X-Forwarded-* " +
		"headers are removed, unless it is a trusted proxy")},
	{"Server", "responses say server: envoy, and have x-envoy-upstream-service-time. Backends may get " +
		"x-envoy-external-address, x-envoy-original-path and x-envoy-expected-rq-timeout-ms"},
	{"replicas", convert.SetReplicas.After("a Gateway has two Envoys instead of one. Each has its own local " +
		"rate limits")},
	{"underscores", convert.SetUnderscores.After("a header whose name has an underscore is removed; Envoy Gateway " +
		"answers 400")},
	{"unusual requests", "HTTP/1.0, any method, and a Host with a final dot are served, with up to 1,000 headers " +
		"of 96 KiB. Envoy Gateway stops at 100 headers of 60 KiB"},
	{"gRPC-Web", convert.SetGRPCWeb.After("it is translated for GRPCRoutes, but not for the HTTPRoutes that " +
		"only share their listener")},
	{"backends", convert.SetCircuitBreaker.After("connections time out after 5 s instead of 10 s, idle ones close " +
		"after 1.5 s instead of an hour, and there is no limit of 1,024 requests or connections")},
	{"access log", convert.SetAccessLog.After("unless an EnvoyProxy gives it a format, its JSON has other fields")},
}

func reportDifferingDefaults(n *convert.Notes) {
	for _, d := range differingDefaults {
		n.DifferentDefault(d[0], d[1])
	}
	n.Warn("DNS", "external-dns would publish the addresses of both gateways. Before you apply the copies, give it "+
		"--label-filter '!"+convertedFromLabel+"'")
}
