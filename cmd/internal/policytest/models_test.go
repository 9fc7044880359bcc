// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	modelHeader = "x-gateway-model-name"
	// withPlainListener has the listener http, and one for plain.example on the same port.
	withPlainListener = httpListener + ", {name: plain, port: $PORT, protocol: HTTP, hostname: plain.example}"
)

func forModel(name string) string {
	return fmt.Sprintf("headers: [{name: %s, value: %s}]", modelHeader, name)
}

func asksFor(model string) string { return `{"model": "` + model + `"}` }

// routesByModel returns a Gateway whose listener http routes by model, with further fields of modelRouting.
func routesByModel(fields string) string {
	return fleetWith("modelRouting: {listeners: [http], "+fields+"}") + edgeWith(withPlainListener, "")
}

// modelRoute returns a route that takes the models large and small. The first needs X-Key.
func modelRoute(name string) string {
	return routeWithRules(name, "{name: large, matches: [{"+forModel("large")+"}], "+toWeb+"}",
		"{matches: [{"+forModel("small")+"}], "+toWeb+"}") + policy("AccessPolicy", name, "HTTPRoute/"+name+"/large",
		"rules: [{action: Allow, match: {headers: [{name: x-key}]}}, {action: Deny}]")
}

func TestTheBodyChoosesTheModel(t *testing.T) {
	t.Parallel()
	r := start(t, routesByModel("")+modelRoute("a")+route("any")+modelRoute("plain"))
	for _, post := range []func(want, host, body string, headers ...string){r.posts, r.postsChunks} {
		post("200|> "+modelHeader+": small\n|> x-gateway-base-model-name: small\n|18 bytes", "a.example", asksFor("small"))
		post("403", "a.example", asksFor("large"))
		post("403", "a.example", asksFor("large"), modelHeader+": small")
		post("200|!: small", "a.example", asksFor("large"), "X-Key: 1", modelHeader+": small",
			"X-Gateway-Base-Model-Name: small", "X-Llm-D-Model-Name-Rewrite: small", "X-Gateway-Model-Name-Rewrite: small")
		post("200|!: large", "a.example", asksFor("small"), modelHeader+": large")
		post("404", "a.example", asksFor("other"), modelHeader+": small")
		post("404", "a.example", "{}", modelHeader+": small")
	}
	r.answers("404", "GET a.example/", modelHeader+": small")
	r.answers("404", "GET a.example/", modelHeader+": small", "Connection: Upgrade", "Upgrade: websocket")
	r.answers("200|!model-name", "GET any.example/v1/models", modelHeader+": small")

	// The other listener of the port reads no body.
	r.posts("404", "plain.example", asksFor("small"))
	r.posts("200", "plain.example", `{"model": 1, "model"`, modelHeader+": small")
	for name, want := range map[string]bool{"a": false, "plain": true} {
		status, _ := r.state.RouteStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindRoute,
			Name: record.Join("HTTPRoute", name)})
		if got := status.Parents[0].Conditions; meta.IsStatusConditionFalse(got, record.ConditionHeadersEffective) != want {
			t.Errorf("the route %s has the conditions %v", name, got)
		}
	}
}

func TestAPolicyThatTrustsTheClientsModelHasANotice(t *testing.T) {
	t.Parallel()
	rules := "rules: [{action: Allow, match: {headers: [{name: " + modelHeader + ", anyOf: [small]}]}}, {action: Deny}]"
	for listener, want := range map[string]bool{"http": false, "misspelt": true} {
		r := start(t, fleetWith("modelRouting: {listeners: ["+listener+"]}")+edgeWith(httpListener, "")+route("a")+
			policy("AccessPolicy", "a", "HTTPRoute/a", rules)+policy("AccessPolicy", "edge", "Gateway/edge", rules))
		r.has(r.routeConditions("shop", "a"), "HeaderNotSet", want)
		status, _ := r.state.GatewayStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindGateway,
			Name: "edge"})
		r.has(fmt.Sprint(status), "HeaderNotSet", want)
	}
}

func TestExposingTheModelsHeaderIsNotReadingIt(t *testing.T) {
	t.Parallel()
	cors := "{type: CORS, cors: {allowOrigins: ['https://a.example'], exposeHeaders: [" + modelHeader + "]}}"
	r := start(t, strings.Replace(route("a"), "{backendRefs:", "{filters: ["+cors+"], backendRefs:", 1))
	r.has(r.routeConditions("shop", "a"), "Accepted", true)
	r.has(r.routeConditions("shop", "a"), "HeaderNotSet", false)
}

func TestNoBodyNamesTwoModels(t *testing.T) {
	t.Parallel()
	r := start(t, routesByModel("maxBody: 4Ki")+route("a"))
	const small, none = "200|> " + modelHeader + ": small\n", "200|!model-name"
	padded := func(size int) string { return asksFor("small") + strings.Repeat(" ", size-len(asksFor("small"))) }
	for body, want := range map[string]string{
		"\r\n\t {\"a\": [{\"model\": \"large\"}], \"model\" : \"small\", \"b\": -1.5e+3}\n": small,
		`{"a": "\\", "model": "sm\u0061ll", "b": "\",\"model\":\"large\"", "c": "é"}`:       small,
		`{"model": "org\/llama-3.1:8b"}`: "200|model-name: org/llama-3.1:8b\n",
		padded(4096):                     small,
		padded(4097):                     "413",

		`{"models": "large"}`: none, `{"model": null}`: none, `{"model": ""}`: none, `[{"model": "large"}]`: none,
		"text": none, "\n/protobuf": none, "{}": none,

		`{"model": "small", "model": "large"}`:                   "400|once",
		`{"model": null, "model": "large"}`:                      "400|once",
		`{"model": "small", "mod\u0065l": "large"}`:              "400|once",
		`{"model": "small", "MODEL": "large"}`:                   "400|once",
		`{"model": "small", "mo_del": "large"}`:                  "400|once",
		`{"model": "small", "model\u0000": "large"}`:             "400|once",
		`{"Model": "large"}`:                                     "400|once",
		`{"model": "small"} {"model": "large"}`:                  "400|one JSON object",
		`{"model": "small", 'model': "large"}`:                   "400|one JSON object",
		`{"model": "small", model: "large"}`:                     "400|one JSON object",
		`{"a": [/*"*/], "model": "large", "b": "]"}`:             "400|one JSON object",
		`/**/{"model": "large"}`:                                 "400|one JSON object",
		`{"model": "large"`:                                      "400|one JSON object",
		"\x00{\x00\"\x00m":                                       "400|one JSON object",
		"\xef\xbb\xbf" + asksFor("large"):                        "400|byte order mark",
		`{"model": ["large"]}`:                                   "400|must be a string",
		asksFor("large "):                                        "400|must be a string",
		asksFor(`small\r\nx-key: 1`):                             "400|must be a string",
		asksFor(`small\u0000`):                                   "400|must be a string",
		asksFor(strings.Repeat("a", 257)):                        "400|must be a string",
		"{" + strings.Repeat(`"a":1,`, 256) + `"model":"large"}`: "400|256 keys",
	} {
		r.posts(want, "a.example", body, asJSONBody)
		r.postsChunks(want, "a.example", body, asJSONBody)
	}
	for header, want := range map[string]string{
		"Content-Type: text/plain":                      small,
		"Content-Type: image/png":                       small,
		"Content-Type: application/json; charset=UTF-8": small,
		"Content-Type: application/json; charset=utf-7": "415",
		"Content-Type: multipart/form-data; boundary=a": "415",
		"Content-Encoding: gzip":                        "415",
		asForm:                                          "415",
	} {
		r.posts(want, "a.example/v1/completions", asksFor("small"), header)
	}
	r.posts("415", "a.example/v1/completions", asksFor("large"), "Content-Type: application/connect+json")
	if got := send(r.request("POST a.example/v1/completions", asksFor("large"),
		"Content-Type: application/grpc+json")); strings.Contains(got, "18 bytes") {
		t.Errorf("a body that claims to be gRPC passes unread: %s", got)
	}
	if got := send(r.request("GET a.example/", asksFor("large"), "Connection: Upgrade",
		"Upgrade: websocket")); !matches(got, "400|without a body") {
		t.Errorf("an upgrade with a body gets %s", got)
	}
}

// TestAllPoliciesJudgeTheModelOfTheBody includes requests whose first route would let them skip the policies.
func TestAllPoliciesJudgeTheModelOfTheBody(t *testing.T) {
	t.Parallel()
	denies := func(model string) string {
		return fmt.Sprintf("rules: [{action: Deny, match: {headers: [{name: %s, anyOf: [%s]}]}}, {action: Allow}]",
			modelHeader, model)
	}
	r := start(t, routesByModel("")+opaqueSecret("users", "auth", staffFile)+everywhere("all", denies("one"))+
		policy("AccessPolicy", "edge", "Gateway/edge", denies("two"))+protected("a", denies("three"))+
		routeWithRules("b", "{filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]}",
			"{matches: [{"+forModel("large")+"}], "+toWeb+"}")+
		policy("AccessPolicy", "b", "HTTPRoute/b", byPassword)+protected("c", byPassword), withAgent)
	for _, model := range []string{"one", "two", "three"} {
		r.posts("403", "a.example", asksFor(model), modelHeader+": small")
		r.posts("200", "a.example", asksFor("small"), modelHeader+": "+model)
		if a := r.explained("127.0.0.1", "POST a.example/", modelHeader+": "+model); a.Outcomes[0].Status != 403 ||
			!strings.Contains(strings.Join(a.Notes, ""), `a body that names "`+model) {
			t.Errorf("the explanation for %s is: %s", model, a)
		}
	}
	r.becomes("302", "GET b.example/")
	r.becomes("401", "GET c.example/")
	r.posts("401", "b.example", asksFor("large"))
	r.remove("AccessPolicy", "b")
	r.apply(policy("AccessPolicy", "edge", "Gateway/edge", byPassword))
	r.becomes("401", "GET a.example/")
	r.posts("401", "b.example", asksFor("large"))
}

func TestRoutingByModelLeavesOtherFeaturesWhole(t *testing.T) {
	t.Parallel()
	r := startProcessing(t, routesByModel("maxBody: 1Ki"))
	r.apply(r.grpcEcho("calls") + grpcRouteWith("calls", "calls", "") + route("a"))
	r.becomes("200", "GET a.example/")
	for _, host := range []string{"responses.example/", "buffered.example/", "streamed.example/", "pool.example/"} {
		r.posts("200|model-name: a\n|<"+asksFor("a")+">"+prompt(500_000), host, asksFor("a"), "X-Padding: 500000")
	}
	r.callsAtOnce("calls.example/Chat/Talk", string(grpcFrame([]byte{8})), "Content-Type: application/grpc",
		"TE: trailers")
	r.opensStream(r.b, "pool.example")()

	r.apply(routesByModel("") + tuning("small", "HTTPRoute/other", "maxRequestBody: 2Ki"))
	large := `{"prompt": "` + prompt(4_000_000) + `", "model": "a"}`
	r.until("the limit has changed",
		func() bool { return matches(send(r.request("POST headers.example/", large)), "200") })
	r.posts("200|model-name: a\n|<"+large+">", "pool.example/", large)
	r.posts("413", "other.example/", prompt(3000))
}

// TestAListenerThatRoutesByModelHasOnlyItsOwnFilters uses a listener that shares its RouteConfiguration with another.
func TestAListenerThatRoutesByModelHasOnlyItsOwnFilters(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith("modelRouting: {listeners: [plain]}")+edgeWith(withPlainListener, "")+route("a")+
		route("plain")+tuning("small", "Gateway/edge/http", "maxRequestBody: 1"))
	r.posts("413", "a.example", asksFor("a"))
	r.posts("200|model-name: a\n", "plain.example", asksFor("a"))
}

// TestOpenConnectionsGetRoutingByModel: draining connections need routing by model, because they also get the routes
// that rely on it.
func TestOpenConnectionsGetRoutingByModel(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith("")+edgeWith(withPlainListener, "")+modelRoute("a"), options{drainSeconds: 600})
	c := r.rawClient(r.port)
	c.get("a.example")
	r.apply(routesByModel(""))
	r.becomes("404", "GET a.example/", modelHeader+": small")
	r.must(r.request("POST a.example/", asksFor("large"), modelHeader+": small").Write(c))
	resp, err := http.ReadResponse(c.in, nil)
	r.must(err)
	if resp.StatusCode != http.StatusForbidden {
		t.Errorf("the connection from before the change gets %d", resp.StatusCode)
	}
}

func TestBodySettingsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith("modelRouting: {listeners: [http]}, "+answerExpect)+edgeWith(httpListener, "")+route("a"),
		atLevel(format.ModelRouting-1))
	r.posts("200|!model-name", "a.example", asksFor("a"))
	if got := r.edgeConditions(); !strings.Contains(got, "spec.modelRouting, spec.headers.answerExpect") {
		t.Errorf("the Gateway has the conditions\n%s", got)
	}
}
