// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// convertedTrafficPolicy is a converted BackendTrafficPolicy.
type convertedTrafficPolicy struct {
	*fieldTracker
	mergesWithGateway bool // the policy merges with the Gateway's policy instead of replacing it
	spec              Map  // spec of a TrafficPolicy, without targets
	routeRuleFields   Map  // the retry and timeouts fields for route rules
	retryOn           retryOn
	limits            []rateLimit
	routingType       string // Service or Endpoint, or "" if the EnvoyProxy decides
}

const keepaliveDefaultsNote = "what it leaves out has Fleetgate's default: 4 probes, 30 s apart, after 2 minutes"

// trafficPolicyResetValues maps each TrafficPolicy field to the value that overrides an inherited setting with the
// default. A route's policy uses it to cancel a setting of the Gateway's policy. No value of retry stands for the
// default, and any attempt would repeat a gRPC call that the backend has answered with UNAVAILABLE.
var trafficPolicyResetValues = Map{"maxRequestBody": 0, "compression": []any{}, "errorPages": []any{},
	"upgrades":          []any{},
	"streamIdleTimeout": "5m", "connectTimeout": "5s", "connectionIdleTimeout": "1500ms", "proxyProtocol": "None",
	"healthCheck": Map{"type": "None"}, "outlierDetection": Map{"consecutiveErrors": 0}, "tcpKeepalive": Map{},
	"loadBalancing": Map{"type": "LeastRequest"}, "circuitBreaker": Map{}, "grpcWeb": false,
	"timeouts": Map{"request": "0s"}, "retry": Map{"attempts": 0}}

func (c *converter) convertBackendTrafficPolicy(o convert.Object) (*convertedTrafficPolicy, field) {
	spec := c.readSpec(o, "spec.rateLimit")
	t := &convertedTrafficPolicy{fieldTracker: spec.fieldTracker,
		mergesWithGateway: spec.at("mergeType").takeText() != "",
		routingType:       spec.at("routingType").takeText(),
		retryOn:           readRetryOn(spec.at("retry.retryOn")),
		limits:            convertRateLimits(spec.at("rateLimit"))}
	keepalive, breaker := spec.at("tcpKeepalive"), spec.at("circuitBreaker")
	t.spec = deleteEmptyValues(Map{
		"loadBalancing":    convertLoadBalancing(spec.at("loadBalancer")),
		"proxyProtocol":    spec.at("proxyProtocol.version").takeText(),
		"healthCheck":      convertActiveHealthCheck(spec.at("healthCheck.active")),
		"errorPages":       c.convertResponseOverrides(spec.at("responseOverride")),
		"outlierDetection": convertPassiveHealthCheck(spec.at("healthCheck.passive")),
		"upgrades":         convertUpgrades(spec.at("httpUpgrade")),
		"compression": append(convertCompression(spec.at("compressor")),
			convertCompression(spec.at("compression"))...),
		"maxRequestBody":        spec.at("requestBuffer.limit").takeValue(),
		"connectTimeout":        spec.at("timeout.tcp.connectTimeout").clampDuration("10ms", "2m"),
		"connectionIdleTimeout": convertConnectionIdleTimeout(spec.at("timeout.http.connectionIdleTimeout")),
		"streamIdleTimeout":     spec.at("timeout.http.streamIdleTimeout").takeText(),
		"tcpKeepalive": deleteEmptyValuesOrNil(Map{"probes": keepalive.at("probes").takeValue(),
			"idle":     keepalive.at("idleTime").clampDuration("1s", "2h"),
			"interval": keepalive.at("interval").clampDuration("1s", "2h")}),
		"circuitBreaker": deleteEmptyValuesOrNil(Map{"maxConnections": breaker.at("maxConnections").takeValue(),
			"maxPendingRequests": breaker.at("maxPendingRequests").takeValue(),
			"maxRequests":        breaker.at("maxParallelRequests").takeValue(),
			"maxRetries":         breaker.at("maxParallelRetries").takeValue()})})
	keepalive.markDifferent(keepaliveDefaultsNote)
	spec.at("requestBuffer.limit").markDifferent("the body is limited but not buffered, so a backend may see its " +
		"first part. A 413 has another body")
	if ttl := spec.at("dns.respectDnsTtl"); ttl.value == false {
		ttl.notes.Different(ttl.path, "hostnames are resolved with Fleetgate's settings")
	}
	spec.dropInvalidFields("TrafficPolicy", t.spec, spec.sourceField)
	t.routeRuleFields = deleteEmptyValues(Map{"retry": convertRetry(spec.at("retry"), t.retryOn),
		"timeouts": deleteEmptyValuesOrNil(Map{
			"request":        spec.at("timeout.http.requestTimeout").takeText(),
			"backendRequest": spec.at("retry.perRetry.timeout").takeText()})})
	capBackendRequestTimeout(t.routeRuleFields)
	spec.dropInvalidFields("HTTPRoute", t.routeRuleFields, spec.sourceField)
	return t, spec
}

func convertConnectionIdleTimeout(f field) string {
	if d, err := time.ParseDuration(f.peekText()); err == nil && d == 0 { // zero means no timeout
		f.markDifferent("it becomes 1h, the longest that Fleetgate allows")
		return "1h"
	}
	return f.clampDuration("100ms", "1h")
}

const algorithmRemedy = "choose LeastRequest, RoundRobin, Random or ConsistentHash"

func convertLoadBalancing(f field) Map {
	kind := f.at("type").peekText()
	if !slices.Contains([]string{"LeastRequest", "RoundRobin", "Random", "ConsistentHash"}, kind) {
		f.markLost(algorithmRemedy)
		return nil
	}
	out := deleteEmptyValues(Map{"type": f.at("type").takeText(),
		"slowStart": f.at("slowStart.window").clampDuration("1s", "1h")})
	if kind != "ConsistentHash" {
		return out
	}
	hash := f.at("consistentHash")
	hash.at("tableSize").ignoreIfOneOf("65537")
	names := slices.Concat(hash.at("headers").items(), hash.at("queryParams").items())
	switch by := hash.at("type").takeText(); {
	case by == "SourceIP":
		out["by"] = Map{"type": "Address"}
	case by == "Header":
		out["by"] = Map{"type": by, "name": hash.at("header.name").takeText()}
	case by == "Cookie":
		out["by"] = deleteEmptyValues(Map{"type": by, "name": hash.at("cookie.name").takeText(),
			"lifetime": hash.at("cookie.ttl").clampDuration("0s", "9600h")})
		if hash.at("cookie.ttl").isSet() {
			hash.at("cookie.attributes").markDifferent("the cookie has Path=/ and HttpOnly, and no other attribute, " +
				"such as Secure, SameSite or Domain")
		} else {
			hash.at("cookie.attributes").markNoEffect("without ttl, the gateway sets no cookie")
		}
	case len(names) == 1:
		kind := map[string]string{"Headers": "Header", "QueryParams": "QueryParameter"}[by]
		out["by"] = Map{"type": kind, "name": names[0].at("name").takeText()}
	default:
		f.markLost("a hash is of one header, cookie or parameter. Choose one")
		return nil
	}
	hash.markDifferent("a key may belong to another endpoint than before")
	return out
}

func convertActiveHealthCheck(f field) Map {
	if !f.isSet() {
		return nil
	}
	f.at("http.method").ignoreIfOneOf("GET")
	out := deleteEmptyValues(Map{"type": f.at("type").takeText(),
		"timeout":            f.at("timeout").clampDuration("10ms", "1500ms"),
		"interval":           cmp.Or(f.at("interval").clampDuration("1s", "1h"), "3s"),
		"healthyThreshold":   f.at("healthyThreshold").takeValue(),
		"unhealthyThreshold": cmp.Or(f.at("unhealthyThreshold").takeValue(), 3), "path": f.at("http.path").takeText(),
		"host": f.at("http.hostname").takeText(), "statuses": f.at("http.expectedStatuses").takeValue(),
		"service": f.at("grpc.service").takeText()})
	if out["type"] == "HTTP" && out["statuses"] == nil {
		out["statuses"] = []int{200}
	}
	f.markDifferent("if all endpoints fail, all get requests. Without hostname, the Host is NAME.NAMESPACE")
	return out
}

func convertPassiveHealthCheck(f field) Map {
	if !f.isSet() {
		return nil
	}
	f.at("interval").ignoreIfOneOf("3s")
	f.at("consecutiveGatewayErrors").ignoreIfOneOf("0")
	f.at("consecutiveLocalOriginFailures").ignoreIfOneOf("5")
	f.at("alwaysEjectOneEndpoint").takeValue()
	out := deleteEmptyValues(Map{"consecutiveErrors": f.at("consecutive5XxErrors").takeValue(),
		"ejectionTime":      f.at("baseEjectionTime").clampDuration("1s", "1h"),
		"maxEjectedPercent": cmp.Or(f.at("maxEjectionPercent").takeValue(), 10)})
	f.markDifferent("one endpoint can always be ejected")
	return out
}

func convertCompression(f field) (out []string) {
	for _, item := range f.items() {
		out = append(out, item.at("type").takeText())
		item.at(strings.ToLower(item.at("type").peekText())).takeValue()
		item.at("minContentLength").markDifferent("responses of 256 bytes or more are compressed")
	}
	f.markDifferent("responses below 256 bytes are not compressed, an ETag becomes weak instead of being " +
		"removed, and backends get Accept-Encoding")
	return out
}

func convertUpgrades(f field) (out []string) {
	for _, item := range f.items() {
		known := []string{"websocket", "SPDY/3.1", "tailscale-control-protocol", "DERP"}
		i := slices.IndexFunc(known, func(name string) bool { return strings.EqualFold(name, item.at("type").peekText()) })
		if i < 0 {
			item.markLost("the upgrades are " + strings.Join(known, ", "))
			continue
		}
		item.at("type").takeValue()
		if i > 0 {
			out = append(out, known[i])
		}
	}
	f.markDifferent("WebSockets are always allowed")
	return out
}

const errorPageRemedy = "an error page is chosen by the status alone, and keeps it. Do the rest in the application"

func (c *converter) convertResponseOverrides(f field) (pages []Map) {
	const maxCodesPerPage = 40 // the most status codes that the schema allows for one page
	var taken []int
	for _, item := range f.items() {
		response := item.at("response")
		item.at("source").ignoreIfOneOf("All")
		if !response.isSet() || item.at("match.responseHeaders").isSet() ||
			response.at("statusCode").isSet() && !response.at("body").isSet() {
			item.markLost(errorPageRemedy)
			continue
		}
		// Skip the status codes of earlier pages. In Envoy Gateway the first matching page wins, whereas Fleetgate
		// rejects a status code that appears in two pages.
		codes := slices.DeleteFunc(errorStatusCodes(item.at("match.statusCodes")), func(code int) bool {
			return slices.Contains(taken, code)
		})
		taken = append(taken, codes...)
		status := response.at("statusCode")
		status.takeValue()
		if !slices.Equal(codes, []int{atoi(status.peekText())}) {
			status.markLost("the page is sent with the original status. Change the status in the application")
		}
		body := c.convertBody(response)
		for some := range slices.Chunk(codes, maxCodesPerPage) {
			pages = append(pages, mergeMaps(body, Map{"codes": some}))
		}
		response.markDifferent("the body is sent as it is, without Envoy's operators, and fewer headers are kept")
	}
	return pages
}

// errorStatusCodes returns the error status codes (400 to 599) in a list of codes and code ranges.
func errorStatusCodes(f field) (codes []int) {
	for _, code := range f.items() {
		code.at("type").takeValue()
		first := atoi(cmp.Or(code.at("value").takeText(), code.at("range.start").takeText()))
		last := atoi(cmp.Or(code.at("value").takeText(), code.at("range.end").takeText()))
		if first < 400 {
			code.markLost("only statuses from 400 on can have a page")
		}
		for n := max(first, 400); n <= min(last, 599); n++ {
			codes = append(codes, n)
		}
	}
	slices.Sort(codes)
	return slices.Compact(codes)
}

// convertBody converts the body and the content type of a response.
func (c *converter) convertBody(response field) Map {
	out := Map{"contentType": cmp.Or(response.at("contentType").takeText(), "text/plain")}
	if response.at("body.type").takeText() == "ValueRef" {
		out["configMapRef"] = c.configMapRef(response.at("body.valueRef"), "response.body")
	} else {
		out["body"] = response.at("body.inline").takeText()
	}
	return deleteEmptyValues(out)
}
