package policytest

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	onlyHTTP, onlyGRPC = "HTTPRoute", "GRPCRoute"
	pairPage           = "a page"
)

// pairFeatures lists all features in the order in which they are added and checked. Those that decide how others are
// added come first, and those whose jobs use up or repeat the requests of others come last.
var pairFeatures = slices.Concat(kindsOfBackends, answeringFeatures, matchFeatures, filterFeatures, ruleFeatures,
	[]*pairFeature{processorFeature},
	trafficFeatures, serverFeatures, loginFeatures, selectiveFeatures, []*pairFeature{globalFeature}, settingFeatures(),
	limitFeatures, []*pairFeature{selectiveLimit, {name: "refusing neighbour", class: neighbour, add: refusingNeighbour}})

// noJob is the job of a feature that has only to let the base request pass.
func noJob() {}

var answeringFeatures = []*pairFeature{
	{name: "RequestRedirect", only: onlyHTTP, takes: "answer", add: func(tr *trial, d dice) func() {
		path := oneOf(d, "ReplaceFullPath, replaceFullPath", "ReplacePrefixMatch, replacePrefixMatch")
		f := tr.filter(d, d.fields("HTTPRoute.filters", "type: RequestRedirect, requestRedirect: {scheme: $, port: $, "+
			"statusCode: $, hostname: moved.example, path: {type: "+path+": /new}}"))
		tr.want, _ = strconv.Atoi(valueAt(f, "requestRedirect.statusCode"))
		tr.forwards = false
		return func() {
			x, want := tr.passes(tr.base), fmt.Sprintf("%s://moved.example:%s/new", valueAt(f,
				"requestRedirect.scheme"),
				valueAt(f, "requestRedirect.port"))
			expect(strings.HasPrefix(x.Header.Get("Location"), want), "a redirect to "+want, x)
		}
	}},
	{name: "directResponse", takes: "answer", add: func(tr *trial, d dice) func() {
		tr.routeFilter(d, "directResponse: {status: 404, contentType: $, "+pageSource(d)+"}")
		tr.want, tr.forwards = http.StatusNotFound, false
		return func() {
			x := tr.passes(tr.base)
			expect(x.body == pairPage || tr.base.method == "HEAD" || x.Header.Get("grpc-message") == pairPage,
				pairPage, x)
		}
	}},
}

func pageSource(d dice) string {
	return oneOf(d, "body: "+pairPage, "configMapRef: {name: page, key: text}")
}

// matching returns a feature that narrows the rule. miss changes a probe so that it does not match.
func matching(name, only, takes string, narrow func(*trial, dice) (fields string,
	miss func(probe) probe)) *pairFeature {
	return &pairFeature{name: name, only: only, takes: takes, add: func(tr *trial, d dice) func() {
		fields, miss := narrow(tr, d)
		for name, value := range d.fields(tr.kind+".matches", fields) {
			tr.match[name] = value
		}
		return func() {
			x := tr.send(miss(tr.base))
			expect(x.is(http.StatusNotFound) && len(x.reached) == 0, "no match", x)
		}
	}}
}

func otherPath(p probe) probe { p.path = "/shop.Others/Get"; return p }

func matchingValue(field, name, sent string) *pairFeature {
	only := map[string]string{"queryParams": onlyHTTP}[field]
	return matching("match of "+field, only, "", func(tr *trial, _ dice) (string, func(probe) probe) {
		tr.base = tr.base.with(sent + ": a1")
		return field + ": [{type: $, name: " + name + ", value: a1}]",
			func(p probe) probe { return p.with(sent + ": a2") }
	})
}

var matchFeatures = []*pairFeature{
	matching("match of the path", onlyHTTP, "", func(*trial, dice) (string, func(probe) probe) {
		return "path: {type: $, value: /shop.Orders/Get}", otherPath
	}),
	matching("match of the service", onlyGRPC, "", func(*trial, dice) (string, func(probe) probe) {
		return "method: {type: $, service: shop.Orders, method: Get}", otherPath
	}),
	matching("match of the method", onlyHTTP, "handshake navigation", func(tr *trial, d dice) (string,
		func(probe) probe) {
		for tr.base.method = "CONNECT"; tr.base.method == "CONNECT"; {
			tr.base.method = valueAt(d.fields("HTTPRoute.matches", "method: $"), "method")
		}
		return "method: " + tr.base.method, func(p probe) probe { p.method = "LIST"; return p }
	}),
	matchingValue("headers", "x-stage", "x-stage"),
	matchingValue("queryParams", "stage", "query stage"),
}

var filterFeatures = []*pairFeature{
	{name: "RequestHeaderModifier", add: func(tr *trial, d dice) func() {
		want := tr.modifier(d, "RequestHeaderModifier", "requestHeaderModifier", "x-of-client")
		return func() { tr.backendGets(tr.base.with("x-of-client: 1", "x-replaced: client"), want...) }
	}},
	{name: "ResponseHeaderModifier", add: func(tr *trial, d dice) func() {
		want := tr.modifier(d, "ResponseHeaderModifier", "responseHeaderModifier", "x-of-backend")
		return func() { hasHeaders(tr.passes(tr.base).Header, want...) }
	}},
	{name: "URLRewrite", only: onlyHTTP, add: func(tr *trial, d dice) func() {
		path := oneOf(d, "ReplaceFullPath, replaceFullPath", "ReplacePrefixMatch, replacePrefixMatch")
		tr.filter(d, treeOf("type: URLRewrite, urlRewrite: {hostname: inner.example, path: {type: %s: /new}}", path))
		return tr.ifForwarded(func() {
			s := tr.passes(tr.base).reached[0]
			expect(s.Host == "inner.example" && strings.HasPrefix(s.URL.Path, "/new"), "a new URL", s.Host+s.URL.Path)
		})
	}},
	{name: "regexRewrite", add: func(tr *trial, d dice) func() {
		tr.routeFilter(d, `regexRewrite: {pattern: "^/shop[.](.*)", replacement: "/new.$1"}`)
		return tr.ifForwarded(func() {
			want := "/new.Orders/Get"
			for _, f := range tr.backendFilters { // a backendRef's rewrite replaces the rule's
				switch valueAt(f, "urlRewrite.path.type") {
				case "ReplaceFullPath":
					want = "/new"
				case "ReplacePrefixMatch":
					want = "/new/shop.Orders/Get"
				}
			}
			s := tr.passes(tr.base).reached[0]
			expect(s.URL.Path == want, "the path "+want, s.URL.Path)
		})
	}},
	{name: "CORS", only: onlyHTTP, add: func(tr *trial, d dice) func() {
		return tr.allowsOrigin(tr.filter(d, d.fields("HTTPRoute.filters", "type: CORS, "+corsFields)))
	}},
	{name: "cors of a RouteFilter", add: func(tr *trial, d dice) func() {
		return tr.allowsOrigin(tr.routeFilter(d, corsFields))
	}},
	{name: "RequestMirror", class: calledServer, add: func(tr *trial, d dice) func() {
		mirror := treeOf(oneOf(d, "percent: 100", "fraction: {numerator: 7, denominator: 7}"))
		mirror["backendRef"] = tr.peer("mirror")
		tr.filter(d, tree{"type": "RequestMirror", "requestMirror": mirror})
		return tr.ifForwarded(func() {
			polls := 0
			tr.eventually("a copy at the mirror", func() bool {
				polls++
				if polls%400 == 0 { // a copy is dropped if a busy machine takes a second to connect
					tr.passes(tr.base)
				}
				return tr.mirrored()
			})
		})
	}},
}

func (tr *trial) mirrored() bool {
	for i := range tr.sent {
		if len(tr.seen(fmt.Sprint(tr.name, "-", i+1, "."), "mirror")) > 0 {
			return true
		}
	}
	return false
}

// modifier adds a filter that changes headers, and returns the headers that result.
func (tr *trial) modifier(d dice, kind, field, removed string) []string {
	f := tr.filter(d, d.fields(tr.kind+".filters", fmt.Sprintf("type: %s, %s: {set: [{name: x-replaced, value: $}], "+
		"add: [{name: x-added, value: $}], remove: [%s]}", kind, field, removed)))
	return []string{"x-replaced: " + valueAt(f, field+".set.value"), "x-added: " + valueAt(f, field+".add.value"),
		removed + ": "}
}

const corsFields = `cors: {allowOrigins: ["https://app.example"], allowMethods: [$], allowHeaders: [x-a], ` +
	`exposeHeaders: [x-b], allowCredentials: $, maxAge: $}`

func (tr *trial) allowsOrigin(f tree) func() {
	const allowed = "access-control-allow-origin: https://app.example"
	preflight := func(p probe) probe {
		p.method = "OPTIONS"
		return p.with("content-type: ", "access-control-request-method: "+
			strings.Replace(valueAt(f, "cors.allowMethods"), "*", "PUT", 1))
	}
	tr.base, tr.disguises = tr.base.with("origin: https://app.example"), append(tr.disguises, preflight)
	return func() {
		hasHeaders(tr.passes(tr.base).Header, allowed)
		if tr.match["method"] != nil && !tr.grpc() {
			return // the rule does not take preflights
		}
		x := tr.send(preflight(tr.base))
		expect(x.StatusCode/100 == 2 && len(x.reached) == 0, "an answer to the preflight", x)
		hasHeaders(x.Header, allowed)
	}
}

func (tr *trial) setRule(d dice, fields string) tree {
	out := d.fields(tr.kind, fields)
	for name, value := range out {
		tr.rule[name] = value
	}
	return out
}

var ruleFeatures = []*pairFeature{
	{name: "HTTPS", add: func(tr *trial, _ dice) func() {
		tr.listener["protocol"], tr.listener["port"] = "HTTPS", tr.securePort
		tr.listener["tls"] = treeOf("certificateRefs: [{name: peer}]")
		return func() { tr.backendGets(tr.base, "x-forwarded-proto: https") }
	}},
	{name: "clientIPDetection", shared: true, add: func(tr *trial, d dice) func() {
		tr.fleet["clientIPDetection"] = treeOf("xForwardedFor: {%s}",
			oneOf(d, "numTrustedHops: 1", "trustedCIDRs: [127.0.0.1/32]"))
		return tr.ifForwarded(func() {
			got := tr.passes(tr.base.at("127.0.0.7")).reached[0].Header.Get("x-forwarded-for")
			expect(strings.HasPrefix(got, "127.0.0.7,"), "the plain address of the client", got)
		})
	}},
	{name: "setForwarded", shared: true, add: func(tr *trial, _ dice) func() {
		tr.fleet["headers"] = treeOf("setForwarded: true")
		return func() {
			tr.backendGets(tr.base.with("x-real-ip: 192.0.2.7"), "x-real-ip: "+tr.base.from,
				"x-forwarded-host: "+tr.host())
		}
	}},
	{name: "weight", add: func(tr *trial, _ dice) func() {
		if tr.forwards {
			canary := tr.peer("canary")
			canary["weight"] = 1
			tr.backends = append(tr.backends, canary)
		}
		return tr.ifForwarded(func() {
			for i, reached := 0, map[string]bool{}; len(reached) < 2; i++ {
				reached[tr.passes(tr.withOtherKey(i)).reached[0].role] = true
				expect(len(tr.sent) < pairLimit/2, "requests at both backends", reached)
			}
		})
	}},
	{name: "timeouts", only: onlyHTTP, add: func(tr *trial, d dice) func() {
		tr.setRule(d, "timeouts: {"+oneOf(d, "request: 50m", "backendRequest: 50m",
			"request: 1h, backendRequest: 50m")+"}")
		return func() { tr.backendGets(tr.base, "x-envoy-expected-rq-timeout-ms: 3000000") }
	}},
	{name: "retry", only: onlyHTTP, takes: "retry", add: func(tr *trial, d dice) func() {
		return tr.retries(valueAt(tr.setRule(d, "retry: {attempts: 3, backoff: 1ms, codes: [$]}"), "retry.codes"))
	}},
	{name: "sessionPersistence by cookie", field: "sessionPersistence",
		takes: "session", add: func(tr *trial, d dice) func() {
			tr.setRule(d, "sessionPersistence: {type: Cookie, cookie: {name: session, path: /, lifetimeType: "+
				oneOf(d, "Session}}", "Permanent}, absoluteTimeout: 1h}"))
			return tr.ifForwarded(func() {
				endpoints, backends := tr.endpointsOf(tr.base, probe.withCookiesOf)
				expect(len(endpoints) == len(backends), "one endpoint of each backend", endpoints)
			})
		}},
	{name: "sessionPersistence by header", field: "sessionPersistence",
		takes: "session", add: func(tr *trial, d dice) func() {
			tr.setRule(d, "sessionPersistence: {type: Header, header: {name: x-session}}")
			return tr.ifForwarded(func() {
				first := tr.passes(tr.base)
				for range 8 {
					s := tr.passes(tr.base.with("x-session: " + first.Header.Get("x-session"))).reached[0]
					expect(s.role != first.reached[0].role || s.endpoint == first.reached[0].endpoint, "one endpoint",
						first)
				}
			})
		}},
}

var trafficFeatures = []*pairFeature{
	{name: "maxRequestBody", add: func(tr *trial, d dice) func() {
		tr.traffic(d, "maxRequestBody: 1Ki")
		return func() {
			tr.passes(tr.base.withBody(strings.Repeat("x", 1000)))
			tr.refuses(http.StatusRequestEntityTooLarge, tr.base.withBody(strings.Repeat("x", 1025)))
		}
	}},
	{name: "compression", field: "compression", only: onlyHTTP, add: func(tr *trial, d dice) func() {
		name := strings.ToLower(valueAt(tr.traffic(d, "compression: [$]"), "compression"))
		name = strings.Replace(name, "brotli", "br", 1)
		tr.base = tr.base.with("accept-encoding: " + name)
		return tr.ifForwarded(func() {
			x := tr.passes(tr.base)
			expect(tr.base.method == "HEAD" || x.Header.Get("Content-Encoding") == name && len(x.body) < len(pairText),
				"a response in "+name, x)
		})
	}},
	{name: "errorPages", only: onlyHTTP, add: func(tr *trial, d dice) func() {
		code := valueAt(tr.traffic(d, "errorPages: [{codes: [$], contentType: $, "+pageSource(d)+"}]"),
			"errorPages.codes")
		return tr.ifForwarded(func() {
			x := tr.send(tr.base.with("x-fail: " + code))
			expect(strconv.Itoa(x.StatusCode) == code && (x.body == pairPage || tr.base.method == "HEAD"), pairPage, x)
		})
	}},
	{name: "grpcWeb", only: onlyGRPC, add: func(tr *trial, d dice) func() {
		tr.traffic(d, "grpcWeb: true")
		tr.base = tr.base.with("content-type: application/grpc-web+proto", "te: ")
		return func() { tr.backendGets(tr.base, "content-type: application/grpc") }
	}},
	{name: "streamIdleTimeout", add: func(tr *trial, d dice) func() {
		tr.traffic(d, "streamIdleTimeout: "+oneOf(d, "1h", "0s"))
		return noJob
	}},
	{name: "responseHeaders", add: func(tr *trial, d dice) func() {
		spec := tr.policy(d, record.TrafficPolicy, "responseHeaders: {set: [{name: x-of-listener, value: $}], "+
			"add: [{name: x-also, value: $}], remove: [server]}", "listener")
		return func() {
			hasHeaders(tr.passes(tr.base).Header, "x-of-listener: "+valueAt(spec, "responseHeaders.set.value"),
				"x-also: "+valueAt(spec, "responseHeaders.add.value"), "server: ")
		}
	}},
	{name: "default timeouts", add: func(tr *trial, d dice) func() {
		tr.traffic(d, "timeouts: {"+oneOf(d, "request: 50m", "request: 1h, backendRequest: 50m")+"}")
		return func() { tr.backendGets(tr.base, "x-envoy-expected-rq-timeout-ms: 3000000") }
	}},
	{name: "default retry", takes: "retry", add: func(tr *trial, d dice) func() {
		spec := tr.policy(d, record.TrafficPolicy, "retry: {attempts: 3, backoff: 1ms, codes: [$], safeMethodsOnly: false}",
			"route", "rule")
		return tr.retries(valueAt(spec, "retry.codes"))
	}},
	{name: "upgrades", field: "upgrades",
		only: onlyHTTP, takes: "handshake", add: func(tr *trial, d dice) func() {
			return tr.switches(valueAt(tr.traffic(d, "upgrades: [$]"), "upgrades"))
		}},
	{name: "WebSocket", only: onlyHTTP, takes: "handshake", add: func(tr *trial, _ dice) func() {
		return tr.switches("websocket")
	}},
}

func (tr *trial) retries(code string) func() {
	return tr.ifForwarded(func() {
		x := tr.passes(tr.base.with("x-fail-once: " + code).withBody("again"))
		expect(len(x.reached) == 2 && (tr.grpc() || x.reached[1].body == "again"), "a second attempt", x)
	})
}

func (tr *trial) switches(protocol string) func() {
	upgrade := func(p probe) probe { return p.with("connection: Upgrade", "upgrade: "+protocol) }
	return tr.ifForwarded(func() {
		x := tr.send(upgrade(tr.base))
		expect(x.StatusCode == http.StatusSwitchingProtocols && x.body == pairText, "a switch to "+protocol, x)
		tr.disguises = append(tr.disguises, upgrade)
	})
}

// refusingNeighbour adds a route that refuses a part of the host. It repeats all requests of the other features there.
func refusingNeighbour(tr *trial, _ dice) func() {
	name, match := tr.name+"-neighbour", "path: {type: Exact, value: /shop.Admin/Drop}"
	if tr.grpc() {
		match = "method: {service: shop.Admin}"
	}
	rule := treeOf("matches: [{%s}]", match)
	appendTo(rule, "filters", tree{"type": "ExtensionRef", "extensionRef": refTo("RouteFilter", name)})
	tr.others = append(tr.others, tr.routeWith(name, rule),
		objectOfKind("RouteFilter", name, treeOf("directResponse: {status: 403}")))
	return func() {
		for _, p := range slices.Clone(tr.sent) {
			p.path = "/shop.Admin/Drop"
			tr.staysOut(p)
		}
	}
}
