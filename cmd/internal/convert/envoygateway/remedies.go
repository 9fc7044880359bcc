// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"strings"
)

// remediesByFieldName holds advice for the fields that have no counterpart in Fleetgate, keyed by the last element of
// their path.
var remediesByFieldName = map[string]string{
	"csrf":                "check the header Origin in the application, or in a server of forward authentication",
	"faultInjection":      "inject faults in the backend, or with a rule that has a directResponse",
	"bandwidthLimit":      "only the number of requests can be limited",
	"useClientProtocol":   "set appProtocol on the Service's port",
	"routingType":         "requests always go to the pods of a Service, never to its cluster IP",
	"zoneAware":           "set trafficDistribution on the Service",
	"customHeader":        "only X-Forwarded-For and the PROXY protocol name the client. Set one in the EnvoyFleet",
	"healthCheck":         "give the path a rule with a RouteFilter that has a directResponse",
	"credentialInjection": "let the backend, or a server of forward authentication, add the credential",
	"bootstrap":           "Envoy's own configuration is never interpreted. Look for a field of EnvoyFleet",
	"patch":               patchRemedy,
	"tracing":             "tracing is set for a whole Gateway, in its XTelemetryPolicy",
	"preserveRouteOrder": "rules are matched in the order that the Gateway API defines. Check them with fleetgate " +
		"plan",
	"backendTLS":   "set tls.backend.clientCertificateRef on the Gateway",
	"cookieDomain": "a session is valid for one host. Browsers log in for each",
}

const patchRemedy = "this part of a patch is not interpreted. Look for a field of EnvoyFleet, or use a mutating policy"

func remedyFor(path string) string {
	if strings.Contains(path, ".patch.") {
		return patchRemedy
	}
	if remedy, ok := remediesByFieldName[path[strings.LastIndex(path, ".")+1:]]; ok {
		return remedy
	}
	return "Fleetgate has no such setting. Check whether you can do without it"
}

// sourcePathsByOutputField maps fields of a TrafficPolicy, an EnvoyFleet or a rule to the Envoy Gateway fields that
// they come from.
var sourcePathsByOutputField = map[string]string{"connectionLimit": "connection.connectionLimit",
	"clientTimeouts":           "timeout",
	"headers":                  "headers.withUnderscoresAction",
	"forwardClientCertificate": "headers.xForwardedClientCert", "loadBalancing": "loadBalancer",
	"healthCheck": "healthCheck.active", "outlierDetection": "healthCheck.passive", "errorPages": "responseOverride",
	"upgrades": "httpUpgrade", "maxRequestBody": "requestBuffer", "connectTimeout": "timeout.tcp",
	"connectionIdleTimeout": "timeout.http.connectionIdleTimeout",
	"streamIdleTimeout":     "timeout.http.streamIdleTimeout", "timeouts": "timeout.http.requestTimeout"}

// sourceField returns the field of a policy's spec from which the named output field is converted.
func (f field) sourceField(name string) field {
	if older := f.at("enableProxyProtocol"); name == "proxyProtocol" && older.isSet() && !f.at(name).isSet() {
		return older
	}
	return f.at(cmp.Or(sourcePathsByOutputField[name], name))
}
