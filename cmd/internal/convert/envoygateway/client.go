// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// clientPolicy is a converted ClientTrafficPolicy.
type clientPolicy struct {
	*fieldTracker
	fleetSpec            Map  // fields of an EnvoyFleet
	clientCertValidation Map  // client certificate validation for the Gateway's tls.frontend, or nil
	requestHeaders       Map  // a RequestHeaderModifier for the rules, or nil
	responseHeaders      Map  // a ResponseHeaderModifier for the rules, or nil
	responseHeadersFit   bool // the listeners' TrafficPolicies make the changes in responseHeaders
	grpcWeb              any  // true or false, or nil if the policy does not say
	healthCheckPath      string
	requiresClientIP     bool   // requests without the header for the client's address are denied
	noClientIPReason     string // why client IP addresses are unknown, or "" if they are known
}

func (c *converter) convertClientPolicy(o convert.Object) (*clientPolicy, field) {
	spec := c.readSpec(o, "spec.tls.clientValidation", "spec.tls.minVersion", "spec.tls.ciphers",
		"spec.clientIPDetection", "spec.headers.earlyRequestHeaders", "spec.path")
	keepalive, timeout, forwarded := spec.at("tcpKeepalive"), spec.at("timeout.http"),
		spec.at("clientIPDetection.xForwardedFor")
	spec.at("clientIPDetection.directSourceIP").takeValue()
	header, noClientIPReason := convertClientIPHeader(spec.at("clientIPDetection.customHeader"))
	fleet := deleteEmptyValues(Map{"tls": convertTLSSettings(spec.at("tls")), "proxyProtocol": convertProxyProtocol(spec),
		"http3": spec.at("http3").takeValue(), "connectionLimit": spec.at("connection.connectionLimit.value").takeValue(),
		"forwardClientCertificate": convertForwardedCertificate(spec.at("headers.xForwardedClientCert")),
		"headers": deleteEmptyValuesOrNil(Map{"keepRequestID": convertRequestID(spec.at("headers")),
			"withUnderscoresAction": spec.at("headers.withUnderscoresAction").takeText()}),
		"path": deleteEmptyValuesOrNil(Map{"escapedSlashesAction": spec.at("path.escapedSlashesAction").takeText(),
			"disableMergeSlashes": spec.at("path.disableMergeSlashes").takeValue()}),
		"clientIPDetection": deleteEmptyValuesOrNil(Map{"header": header, "xForwardedFor": deleteEmptyValuesOrNil(Map{
			"trustedCIDRs":   forwarded.at("trustedCIDRs").takeTexts(),
			"numTrustedHops": nilIfZero(forwarded.at("numTrustedHops").takeValue())})}),
		"tcpKeepalive": deleteEmptyValuesOrNil(Map{"probes": keepalive.at("probes").takeValue(),
			"idleSeconds":     keepalive.at("idleTime").takeSeconds(),
			"intervalSeconds": keepalive.at("interval").takeSeconds()}),
		"clientTimeouts": deleteEmptyValuesOrNil(Map{"request": timeout.at("requestReceivedTimeout").takeText(),
			"requestHeaders":   timeout.at("requestHeadersReceivedTimeout").takeText(),
			"idle":             timeout.at("idleTimeout").takeText(),
			"streamIdle":       timeout.at("streamIdleTimeout").takeText(),
			"maxConnectionAge": spec.at("connection.connectionLimit.maxConnectionDuration").takeText()})})
	keepalive.markDifferent(keepaliveDefaultsNote)
	spec.at("connection.connectionLimit.value").markDifferent("it limits all listeners of an Envoy together")
	spec.at("connection.maxAcceptPerSocketEvent").ignoreIfOneOf("1")
	spec.at("scheme").ignoreIfOneOf("Preserve")
	if fleet["http3"] != nil && valueAt(fleet, "tls", "maxVersion") == "1.2" {
		delete(fleet, "http3")
		spec.at("http3").markLost("QUIC needs TLS 1.3, so clients use TCP. Remove tls.maxVersion")
	}
	spec.dropInvalidFields("EnvoyFleet", fleet, spec.sourceField)
	early, late := spec.at("headers.earlyRequestHeaders"), spec.at("headers.lateResponseHeaders")
	reportForwardedForChanges(early, fleet)
	out := &clientPolicy{fieldTracker: spec.fieldTracker, fleetSpec: fleet,
		grpcWeb:              spec.at("grpc.enableWeb").takeValue(),
		clientCertValidation: convertClientValidation(spec.at("tls.clientValidation")),
		requestHeaders:       convertHeaderChanges(early, envoy.Request),
		responseHeaders:      convertHeaderChanges(late, envoy.Response),
		healthCheckPath:      convertHealthCheckPath(spec.at("healthCheck.path")),
		requiresClientIP:     spec.at("clientIPDetection.customHeader.failClosed").isSet(),
		noClientIPReason:     noClientIPReason}
	early.markDifferent("each rule gets a RequestHeaderModifier, in which its own change of the same header wins. A " +
		"rule that is added later needs it too")
	out.responseHeadersFit = out.responseHeaders != nil &&
		spec.trialCache.errorsFor("TrafficPolicy", Map{"responseHeaders": out.responseHeaders}) == nil
	if out.responseHeadersFit {
		late.markDifferent("each listener gets a TrafficPolicy. In a rule that is added later, the rule's own " +
			"change of the same header wins")
	} else {
		late.markDifferent("each rule gets a ResponseHeaderModifier. Responses that no rule handles lack the headers")
	}
	return out, spec
}

// denyReasonFor returns why a listener must deny all requests: the policy has an unconverted field that restricts
// access to that listener. It returns "" if there is no such field.
func (p *clientPolicy) denyReasonFor(l *listener) string {
	for _, path := range slices.Sorted(maps.Keys(p.lostRestrictions)) {
		if ofTLS := isPathWithin(path, "spec.tls"); path == "spec" || ofTLS && l.isAffectedByFleetField("tls") ||
			!ofTLS && l.isHTTP() {
			return p.lostRestrictions[path]
		}
	}
	return ""
}

// convertClientIPHeader returns the header field of clientIPDetection, or nil. If Envoy can no longer tell the client's
// address, it returns the reason instead.
func convertClientIPHeader(f field) (_ Map, noClientIPReason string) {
	if !f.isSet() {
		return nil, ""
	}
	header := Map{"name": f.at("name").takeText(), "trustedCIDRs": []string{"0.0.0.0/0", "::/0"}}
	if f.trialCache.errorsFor("EnvoyFleet", Map{"clientIPDetection": Map{"header": header}}) != nil {
		f.at("name").recordLoss(convert.SetTrustedProxies.After("no address can be taken from this header"))
		return nil, f.path + " of " + f.object.String() + " is not converted"
	}
	f.at("name").warn("a client without this header is unknown, and every list of allowed or denied addresses " +
		"refuses it. As before, anybody can send the header: list your proxies in " + convert.SetHeaderSenders.String())
	f.at("failClosed").markDifferent("each rule gets an AccessPolicy that denies unknown clients. A rule that is " +
		"added later serves them without it")
	return header, ""
}

// reportForwardedForChanges gives a verdict to the early changes of X-Forwarded-For that an EnvoyFleet makes anyway.
func reportForwardedForChanges(early field, fleet Map) {
	const name = "x-forwarded-for"
	for _, change := range early.at("remove").items() {
		if headerName(change.value) == name && fleet["clientIPDetection"] == nil {
			change.markNoEffect("a Gateway that trusts no proxy removes a client's own header")
		}
	}
	operator := "%REQ(" + scalarText(valueAt(fleet, "clientIPDetection", "header", "name")) + ")%"
	for _, change := range early.at("set").items() {
		if headerName(change.value) == name && strings.EqualFold(scalarText(valueAt(change.value, "value")), operator) {
			change.markDifferent("the header begins with this address, and the peer's address may follow")
		}
	}
}

// convertRequestID returns true if the client's X-Request-ID is kept, and nil otherwise.
func convertRequestID(headers field) any {
	keeps, mode := headers.at("preserveXRequestID").takeValue() == true, headers.at("requestID").takeText()
	if mode == "Preserve" || mode == "Disable" {
		headers.at("requestID").markDifferent("a request without X-Request-ID gets one")
	}
	if keeps || mode != "" && mode != "Generate" {
		return true
	}
	return nil
}

func nilIfZero(number any) any {
	if scalarText(number) == "0" {
		return nil
	}
	return number
}

func convertProxyProtocol(spec field) Map {
	if f := spec.at("proxyProtocol"); f.isSet() {
		spec.at("enableProxyProtocol").takeValue()
		out := deleteEmptyValues(Map{"optional": f.at("optional").takeValue()})
		f.takeValue()
		return out
	}
	if spec.at("enableProxyProtocol").takeValue() == true {
		return Map{}
	}
	return nil
}

func convertForwardedCertificate(f field) Map {
	switch f.at("mode").takeText() {
	case "", "Sanitize":
		return nil
	case "SanitizeSet":
	case "AppendForward":
		f.at("mode").markDifferent("a client's own header is removed")
	default:
		f.markLost("a client's own header is always removed. Use the mode SanitizeSet")
		return nil
	}
	return deleteEmptyValues(Map{"details": f.at("certDetailsToAdd").takeTexts()})
}
