package policytest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestCORSOfRulesThatAnswerThemselves is the same as that of a rule with a backend.
func TestCORSOfRulesThatAnswerThemselves(t *testing.T) {
	t.Parallel()
	const cors = `{type: CORS, cors: {allowMethods: [POST], exposeHeaders: [X-A], allowCredentials: true, ` +
		`allowOrigins: ["https://App.example:443", "https://*.shop.example", "http://*.dev.example:8080", "http://*"]}}`
	const redirect = "{type: RequestRedirect, requestRedirect: {hostname: new.example, statusCode: 308}}"
	manifests := routeWithRules("backend", "{"+withFilters(cors)+", "+toWeb+"}") +
		routeWithRules("moved", "{"+withFilters(cors, redirect)+"}") +
		routeWithRules("down", "{matches: [{method: POST}], "+withFilters("down", cors)+"}") +
		routeWithRules("any", "{"+withFilters(`{type: CORS, cors: {allowOrigins: ["*"]}}`, redirect)+"}") +
		policy("RouteFilter", "down", "", "directResponse: {status: 503, body: later}")
	const asks = "access-control-request-method: POST"
	r := start(t, manifests)
	for host, status := range map[string]string{"backend": "200", "moved": "308", "down": "503"} {
		for origin, allowed := range map[string]bool{"https://app.example": true, "https://a.b.shop.example": true,
			"http://a.dev.example:8080": true, "http://a.example": true, "http://a.example:81": false,
			"https://shop.example": false, "https://a.shop.example:8443": false, "https://app.example.org": false} {
			preflight, answer := "200|!allow-origin", status+"|vary: Origin|!access-control"
			if allow := "|access-control-allow-origin: " + origin + "\n|allow-credentials: true\n"; allowed {
				preflight, answer = "200|allow-methods: POST"+allow, status+"|vary: Origin|expose-headers: X-A\n"+allow
			}
			r.answers(preflight, "OPTIONS "+host+".example/", "origin: "+origin, asks)
			r.answers(answer, "POST "+host+".example/", "origin: "+origin)
		}
		r.answers(status+"|!access-control", "POST "+host+".example/")
		if got := r.routeCondition("HTTPRoute", host, record.ConditionSettingsLimited); got != "" {
			t.Errorf("route %s says %q", host, got)
		}
	}
	r.answers("308", "OPTIONS moved.example/", "origin: https://app.example")
	r.answers("308|allow-origin: null\n|!credentials|!expose", "GET any.example/", "origin: null")

	old := start(t, manifests, atLevel(format.Proven))
	old.answers("308|!access-control", "OPTIONS moved.example/", "origin: https://app.example", asks)
	for host, answer := range map[string]string{"moved": "RequestRedirect", "down": "directResponse"} {
		got := old.routeCondition("HTTPRoute", host, record.ConditionSettingsLimited)
		if !strings.Contains(got, "CORS has no effect beside "+answer) {
			t.Errorf("before the upgrade is finished, route %s says %q", host, got)
		}
	}
}

func TestCORSOfARedirectWithTheMostOrigins(t *testing.T) {
	t.Parallel()
	domain, origins := strings.Repeat("."+strings.Repeat("a", 55), 4), ""
	for i := range 64 {
		origins += fmt.Sprintf("'https://*.n%d%s', ", i, domain)
	}
	r := start(t, routeWithRules("a", "{"+withFilters("{type: CORS, cors: {allowOrigins: ["+origins+"]}}",
		"{type: RequestRedirect, requestRedirect: {hostname: new.example}}")+"}"))
	for _, first := range []string{"https://x.n0", "https://x.n63"} {
		r.answers("302|allow-origin: "+first+domain, "GET a.example/", "origin: "+first+domain)
	}
	r.answers("302|!allow-origin", "GET a.example/", "origin: https://x.n64"+domain)
}

// TestOnlyPreflightsSkipTheMatchesOfARule: the CORS filter forwards a request whose Origin is empty.
func TestOnlyPreflightsSkipTheMatchesOfARule(t *testing.T) {
	t.Parallel()
	r := start(t, routeWithRules("a", "{matches: [{headers: [{name: X-Token, value: a}]}], "+
		withFilters(`{type: CORS, cors: {allowOrigins: ["https://app.example"]}}`)+", "+toWeb+"}"))
	const origin, asks = "origin: ", "access-control-request-method: "
	r.answers("200|allow-origin", "OPTIONS a.example/", origin+"https://app.example", asks+"GET")
	for _, headers := range [][]string{{origin, asks + "GET"}, {origin + "https://app.example", asks}, {asks + "GET"}} {
		r.explainsAsEnvoy(404, "OPTIONS a.example/", headers...)
	}
}

func TestALaxBackendDoesNotWidenCORS(t *testing.T) {
	t.Parallel()
	r := start(t, "")
	manifests := r.service("lax", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", req.Header.Get("Origin"))
		w.Header().Set("Access-Control-Allow-Credentials", "true")
	}))
	for name, origin := range map[string]string{"any": "*", "one": "https://app.example"} {
		manifests += routeOfRules(name, withFilters(`{type: CORS, cors: {allowOrigins: ["`+origin+`"]}}`)+
			", backendRefs: [{name: lax, port: 80}]")
	}
	r.apply(manifests)
	r.becomes("200|allow-origin|!allow-credentials", "GET any.example/", "origin: https://other.example")
	r.becomes("200|allow-origin|!allow-credentials", "GET one.example/", "origin: https://app.example")
	r.answers("200|!access-control", "GET one.example/", "origin: https://other.example")
	r.apply(tuning("edge", "Gateway/edge", "responseHeaders: {remove: [Access-Control-Allow-Origin]}"))
	r.becomes("200|!allow-origin", "GET one.example/", "origin: https://app.example")
}
