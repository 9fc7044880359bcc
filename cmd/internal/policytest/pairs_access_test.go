package policytest

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// This file has the features that restrict access, and those that call servers.

const (
	pairAPIKey = "0123456789abcdef0123"
	// pairLimit is the number of requests that a rate limit admits. The jobs of other features send fewer.
	pairLimit = 80
)

var serverFeatures = []*pairFeature{
	externalAuthAs("ExternalAuth by HTTP", "http"),
	externalAuthAs("ExternalAuth by gRPC", "grpc"),
	externalAuthAs("ExternalAuth with forwardBody", "body"),
	externalAuthAs("ExternalAuth of a listener by HTTP", "listener-http"),
	externalAuthAs("ExternalAuth of a listener by gRPC", "listener-grpc"),
	{name: "forward", class: calledServer, add: func(tr *trial, d dice) func() {
		spec := tr.access(d, "authentication: {forward: {path: $, requestHeaders: [x-probe, x-deny], "+
			"responseHeaders: [x-by-forward], signIn: {url: /in, returnParameter: $}}}")
		spec["authentication"].(tree)["forward"].(tree)["backendRef"] = tr.peer("forward")
		return tr.asks("forward")
	}},
	firewallFeature,
	{name: "tracing", class: calledServer, shared: true, add: func(tr *trial, _ dice) func() {
		spec := treeOf("tracing: {mode: Enabled, attributes: [{name: probe, sourceType: Header, headerName: x-probe}]}")
		spec["targetRefs"] = tr.targetsOf("gateway")
		spec["tracing"].(tree)["provider"] = tree{"backendRef": tr.peer("collector")}
		tr.addFor("collector", objectOfKind("XTelemetryPolicy", "traces", spec))
		return tr.reportedAs("a span", "")
	}},
	{name: "accessLog", shared: true, add: func(tr *trial, _ dice) func() {
		tr.fleet["accessLog"] = treeOf(`type: OTLP, collector: "peer.example:%d", `+
			`fields: {probe: "log %%REQ(x-probe)%%"}`,
			tr.ports["collector"][0])
		return tr.reportedAs("an entry of the log", "log ")
	}},
}

func (tr *trial) reportedAs(what, prefix string) func() {
	return func() {
		text := prefix + tr.passes(tr.base).id
		field := append([]byte{byte(len(text))}, text...) // as protobuf encodes it
		tr.eventually(what+" at the collector", func() bool {
			return tr.locked(func() bool { return bytes.Contains(tr.reports, field) })
		})
	}
}

func externalAuthAs(name, role string) *pairFeature {
	f := &pairFeature{name: name, class: calledServer}
	ofListener := strings.HasPrefix(role, "listener")
	if !ofListener {
		f.only = onlyHTTP
	}
	f.add = func(tr *trial, d dice) func() {
		fields := "protocol: HTTP, http: {path: /check, allowedHeaders: [x-probe, x-deny], " +
			"allowedResponseHeaders: [x-by-" + role + "]}"
		if strings.HasSuffix(role, "grpc") {
			fields = "protocol: GRPC, grpc: {allowedHeaders: [x-probe, x-deny]}"
		} else if role == "body" {
			fields += ", forwardBody: {maxSize: 2000}"
		}
		auth := treeOf(fields)
		auth["backendRef"] = tr.peer(role)
		if filter := (tree{"type": "ExternalAuth", "externalAuth": auth}); !ofListener {
			tr.filter(d, filter)
		} else if filters, ok := tr.listener["filters"].(tree); ok {
			appendTo(filters, "requests", filter)
		} else {
			tr.listener["filters"] = tree{"requests": []any{filter}}
		}
		return tr.asks(role)
	}
	return f
}

// asks returns the job of an authorization server.
func (tr *trial) asks(role string) func() {
	return func() {
		tr.backendGets(tr.base.with("x-by-"+role+": client"), "x-by-"+role+": server")
		tr.refuses(http.StatusForbidden, tr.base.with("x-deny: "+role))
		if role == "body" {
			asked := tr.seen(tr.passes(tr.base.withBody("content")).id, role)
			expect(len(asked) == 1 && asked[0].body == "content", "the body at the server", asked)
		}
	}
}

const (
	jwtFields = "issuer: " + tokenIssuer + ", audiences: [orders], allowNoExpiry: $, " +
		"claimHeaders: [{claim: sub, header: x-subject}], "
	localKeys = "keys: {configMapRef: {name: keys, key: text}}"
	onlyAnn   = ", claims: [{name: sub, anyOf: [ann]}]"
)

// requires returns the job of a login, whose credentials the base request has at a place.
func (tr *trial) requires(place, credentials, identity string) func() {
	tr.base = tr.base.with(place + ": " + credentials)
	return func() {
		name, _, _ := strings.Cut(identity, ": ")
		tr.backendGets(tr.base.with(name+": forged"), identity)
		tr.refuses(http.StatusUnauthorized, tr.base.with(place+": "))
	}
}

func (tr *trial) requiresToken(place, prefix string) func() {
	login := tr.requires(place, prefix+tr.key.token(nil), "x-subject: ann")
	return func() {
		login()
		tr.refuses(http.StatusForbidden, tr.base.with(place+": "+prefix+tr.key.token(tokenClaims{"sub": "eve"})))
	}
}

var loginFeatures = []*pairFeature{
	{name: "public", add: func(tr *trial, d dice) func() { tr.access(d, "public: true"); return noJob }},
	{name: "addresses", add: func(tr *trial, d dice) func() {
		tr.access(d, "addresses: {allow: [127.0.0.0/24], deny: [127.0.0.9]}")
		return func() {
			tr.refuses(http.StatusForbidden, tr.base.at("127.0.0.9"))
			tr.refuses(http.StatusForbidden, tr.base.at("127.0.1.1"))
		}
	}},
	{name: "basic", takes: "authorization", add: func(tr *trial, d dice) func() {
		tr.access(d, "authentication: {basic: {secretRef: {name: users, key: file}, realm: $, userHeader: x-user, "+
			"forwardCredentials: $}}")
		return tr.requires("authorization", strings.TrimPrefix(basicLogin("alice:changed"), "Authorization: "),
			"x-user: alice")
	}},
	{name: "apiKey", add: func(tr *trial, d dice) func() {
		tr.access(d, "authentication: {apiKey: {secretRef: {name: keys}, clientHeader: x-client, forwardCredentials: "+
			"$, "+
			"from: [{header: x-key}, {query: key}, {cookie: key}]}}")
		return tr.requires(oneOf(d, "x-key", "query key", "cookie key"), pairAPIKey, "x-client: ann")
	}},
	{name: "jwt", takes: "authorization subject", add: func(tr *trial, d dice) func() {
		tr.access(d, "authentication: {jwt: {forwardToken: $, "+jwtFields+localKeys+"}}"+onlyAnn)
		return tr.requiresToken("authorization", "Bearer ")
	}},
	{name: "jwt with a key server", takes: "subject", add: func(tr *trial, d dice) func() {
		tr.access(d, "authentication: {jwt: {"+jwtFields+"keys: {url: '"+tr.keysURL+"', caConfigMapRef: {name: ca, "+
			"key: text}}, from: [{header: x-token, prefix: T-}, {query: token}, {cookie: token}]}}"+onlyAnn)
		place := oneOf(d, "x-token", "query token", "cookie token")
		return tr.requiresToken(place, map[string]string{"x-token": "T-"}[place])
	}},
	{name: "oidc", only: onlyHTTP, takes: "authorization navigation", add: func(tr *trial, d dice) func() {
		tr.access(d, fmt.Sprintf("authentication: {oidc: {issuer: %q, %s, scopes: [email], "+
			"secretRef: {name: client, key: client-secret}, caConfigMapRef: {name: ca, key: text}, callbackPath: "+
			"/back, "+
			"logoutPath: /out, afterLogoutPath: $, forwardAccessToken: $, sessionLifetime: 1h, "+
			"loginParameters: {ui_locales: en}, claimHeaders: [{claim: email, header: x-email}]}}",
			tr.provider.server.URL,
			[]string{"clientID: web", "clientIDRef: {name: client, key: client-id}"}[d.below(2)]))
		var stranger probe
		tr.prepare = func() { stranger = tr.base; tr.logIn() }
		return func() {
			tr.backendGets(tr.base.with("x-email: forged"), "x-email: test-user2@zitadel.ch")
			tr.refuses(http.StatusUnauthorized, stranger)
		}
	}},
}

// logIn logs in at the identity provider, and adds the cookies of that session to the base request.
func (tr *trial) logIn() {
	page := tr.base.with(asBrowser)
	x := tr.send(page)
	next := x.Header.Get("Location")
	for b := (&browser{rig: tr.rig, provider: tr.provider}); strings.HasPrefix(next, tr.provider.server.URL); {
		_, next = b.step(next)
	}
	back, err := url.Parse(next)
	expect(err == nil && back.Path == "/back", "a login", x)
	page = page.withCookiesOf(x)
	page.path = back.RequestURI()
	x = tr.send(page)
	expect(x.StatusCode/100 == 3, "a redirect after the login", x)
	tr.base = tr.base.withCookiesOf(x)
}

// limitBy returns a rate limit. client makes a probe that of one of two clients, nil = all count together.
func limitBy(name, takes, fields string, client func(tr *trial, number int) probe) *pairFeature {
	return &pairFeature{name: "rateLimits " + name, field: "rateLimits", takes: "limit " + takes, add: func(tr *trial,
		d dice) func() {
		limit := valueAt(tr.access(d, fmt.Sprintf(fields, pairLimit)), "rateLimits.scope")
		if takes != "" {
			tr.base = client(tr, 0)
		}
		return func() {
			if limit == "Global" && tr.forwards {
				tr.eventually("a question to the service", func() bool {
					return tr.locked(func() bool { return tr.checked["limits"] })
				})
			}
			tr.exhausts(client)
		}
	}}
}

func (tr *trial) exhausts(client func(*trial, int) probe) {
	greedy := tr.base
	if client != nil {
		greedy = client(tr, 1)
	}
	for n := 1; tr.admitted(tr.send(greedy)); n++ {
		expect(n <= pairLimit+1, "a refusal", "all pass")
	}
	tr.refuses(http.StatusTooManyRequests, greedy)
	if client != nil {
		tr.passes(client(tr, 2))
	}
}

var limitFeatures = []*pairFeature{
	limitBy("for all", "", "rateLimits: [{requests: %d, per: Day, scope: $}, {requests: 10000000, per: $}]", nil),
	limitBy("by address", "", "rateLimits: [{requests: %d, per: Day, scope: $, by: {type: Address}}]",
		func(tr *trial, n int) probe { return tr.base.at(fmt.Sprint("127.0.0.10", n)) }),
	limitBy("by header", "", "rateLimits: [{requests: %d, per: Day, scope: $, by: {type: Header, name: x-team}}]",
		func(tr *trial, n int) probe { return tr.base.with(fmt.Sprint("x-team: ", n)) }),
	limitBy("by claim", "authorization subject", "rateLimits: [{requests: %d, per: Day, scope: $, "+
		"by: {type: Claim, name: sub}}], authentication: {jwt: {"+jwtFields+localKeys+"}}",
		func(tr *trial, n int) probe {
			return tr.base.with(tr.key.bearer(tokenClaims{"sub": fmt.Sprint(n)}))
		}),
}
