package policytest

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const setForwarded = "headers: {setForwarded: true, withUnderscoresAction: Allow}"

// claimed lists headers that describe a request. A trusted proxy may send those of the first group. Those of the second
// group are forged, whoever sends them.
var claimed = []string{"x-forwarded-for: 192.0.2.7:1", "x-forwarded-host: outer.example", "x-forwarded-port: 8443",
	"x-forwarded-proto: https", "x-forwarded-prefix: /outer", "x-forwarded-f: outer", "x-forwarded-form: outer",
	"forwarded: host=outer", "x-request-id: outer",

	"x-real-ip: forged", "x_real_ip: forged", "x-scheme: forged", "x_scheme: forged", "x-forwarded-scheme: forged",
	"x-original-forwarded-for: forged", "x_original_forwarded-for: forged", "x-original-forwarded-host: forged",
	"x_forwarded_host: forged", "x-forwarded_port: forged", "x.real.ip: forged", "x-forwarded.host: forged",
	"x.scheme: forged", "x_real.ip: forged", "x_forwarded~scheme: forged"}

// describedAs returns what matches wants of the headers at the backend.
func describedAs(client, scheme, host string, port any) string {
	return fmt.Sprintf("200|!forged|> x-real-ip: %s\n|> x-forwarded-proto: %[2]s\n|> x-forwarded-scheme: %[2]s\n|"+
		"> x-scheme: %[2]s\n|> x-forwarded-host: %s\n|> x-forwarded-port: %v\n", client, scheme, host, port)
}

func trusting(proxies, trust string) string {
	return "clientIPDetection: {xForwardedFor: {" + proxies + "}, trust: " + trust + "}"
}

func TestForwardedHeadersFollowWhatIsTrusted(t *testing.T) {
	t.Parallel()
	const hops, ranges = "numTrustedHops: 1", "trustedCIDRs: [127.0.0.0/8]"
	const original = "|> x-original-forwarded-for: 192.0.2.7:1\n"
	direct := describedAs("127.0.0.1", "http", "a.example", "PORT") + "|!outer|!x-original"
	address := describedAs("192.0.2.7", "http", "a.example", "PORT") + original + "|!outer|!x-original-forwarded-host"
	all := describedAs("192.0.2.7", "https", "outer.example", 8443) + original +
		"|> x-original-forwarded-host: outer.example\n|> x-forwarded-prefix: /outer"
	for fields, want := range map[string]string{
		"replicas: 1": direct, trusting("trustedCIDRs: [10.0.0.0/8]", "AllHeaders"): direct,
		trusting(hops, "AllHeaders") + `, accessLog: {type: Text, format: "%NO_SUCH%"}`: all, // Its valid fields apply.
		trusting(hops, "Address"): address, trusting(ranges, "Address"): address,
		trusting(hops, "AllHeaders"): all, trusting(ranges, "AllHeaders"): all,
	} {
		t.Run(fields, func(t *testing.T) {
			t.Parallel()
			rewrite := "{filters: [{type: URLRewrite, urlRewrite: {hostname: inner.example}}, {type: " +
				"ResponseHeaderModifier, responseHeaderModifier: {remove: [server]}}], " + toWeb + "}"
			r := start(t, fleetWith(setForwarded+", "+fields)+edgeWith(httpListener, "")+routeWithRules("a", rewrite)+
				routeWithRules("b", "{matches: [{headers: [{name: x-original-forwarded-host, value: "+
					"outer.example}]}], "+toWeb+"}"))
			here := strings.NewReplacer("PORT", fmt.Sprint(r.port))
			r.answers(here.Replace(want), "GET a.example/", claimed...)
			r.answers(here.Replace(direct), "GET a.example/")
			if want == all {
				r.explainsAsEnvoy(200, "GET b.example/", claimed...)
			} else {
				r.explainsAsEnvoy(404, "GET b.example/", claimed...)
			}
		})
	}
}

func TestOnlyTheAddressIsTrusted(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith(trusting("trustedCIDRs: [127.0.0.0/8]", "Address"))+edgeWith(httpListener, "")+route("a")+
		routeWithRules("b", "{matches: [{headers: [{name: x-forwarded-host, value: outer.example}]}], "+toWeb+"}")+
		policy("AccessPolicy", "a", "HTTPRoute/a", "addresses: {allow: [192.0.2.7]}"))
	r.answers("200|> x-forwarded-proto: http\n|> x-request-id|!outer|!x-real-ip|!x-forwarded-port", "GET a.example/",
		claimed...)
	r.explainsAsEnvoy(404, "GET b.example/", claimed...)
	r.mentions(r.parentConditions("HTTPRoute", "b"), record.ConditionHeadersEffective+"=False|clientIPDetection.trust")
}

func TestForwardedHeadersFollowTheProxyProtocol(t *testing.T) {
	t.Parallel()
	for _, more := range []string{"", trusting("trustedCIDRs: [127.0.0.0/8]", "Address"),
		trusting("numTrustedHops: 1", "Address")} {
		r := start(t, fleetWith(setForwarded+", proxyProtocol: {}, "+more)+edgeWith(httpListener, "")+route("a"))
		c := r.rawClient(r.port)
		fmt.Fprint(c, "PROXY TCP4 192.0.2.9 192.0.2.1 5000 443\r\n",
			"GET / HTTP/1.1\r\nHost: a.example\r\nX-Forwarded-Port: 1\r\nX-Forwarded-Proto: http\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		r.must(err)
		body, _ := io.ReadAll(resp.Body)
		got, want := fmt.Sprintf("%d\n%s", resp.StatusCode, body), describedAs("192.0.2.9", "https", "a.example", 443)
		if !matches(got, want) {
			t.Errorf("%s: want %s, got\n%s", more, want, got)
		}
	}
}

// TestKeptRequestIDStaysAsItIs, also if requests are traced, and whatever its form is.
func TestKeptRequestIDStaysAsItIs(t *testing.T) {
	t.Parallel()
	const uuid = "x-request-id: 00000000-0000-4000-8000-000000000001"
	r := start(t, fleetWith("")+edgeWith(httpListener, "")+route("a")+
		routeWithRules("b", "{matches: [{headers: [{name: x-request-id, value: trace-1}]}], "+toWeb+"}")+
		tracedTo("web"))
	r.answers("200|> x-request-id|!trace-1", "GET a.example/", "x-request-id: trace-1")
	r.explainsAsEnvoy(404, "GET b.example/", "x-request-id: trace-1")
	r.apply(fleetWith("headers: {keepRequestID: true}"))
	r.explainsAsEnvoy(200, "GET b.example/", "x-request-id: trace-1")
	for _, id := range []string{"x-request-id: trace-1", uuid} {
		r.answers("200|> traceparent|-01\n|> "+id+"\n", "GET a.example/", id)
	}
	r.answers("200|> x-request-id|!> x-real-ip", "GET a.example/")
}

func TestForwardedHeadersWaitForTheirLevel(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith("headers: {setForwarded: true, keepRequestID: true}, "+trusting("numTrustedHops: 1",
		"Address"))+edgeWith(httpListener, "")+route("a"), atLevel(format.ForwardedHeaders-1))
	r.answers("200|!outer|!x-real-ip", "GET a.example/", claimed...)
	r.mentions(r.edgeConditions(), "InvalidParameters|.trust|.keepRequestID|.setForwarded|fleetgate upgrade finish")
	r.recordsFit(format.ForwardedHeaders - 1)
}
