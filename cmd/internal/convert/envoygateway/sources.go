// SPDX-License-Identifier: Apache-2.0

package envoygateway

import "cmp"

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
