// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-jose/go-jose/v4"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestListenerSetIsAcceptedBeforeItsCertificate: external-dns publishes only accepted ListenerSets, and the certificate
// may depend on that record.
func TestListenerSetIsAcceptedBeforeItsCertificate(t *testing.T) {
	t.Parallel()
	_, secret := selfSigned(t, "a")
	r := start(t, secret+fleetWith("")+edgeWith(httpsListener, "")+tenantWithHTTPS("b", "b")+
		tenantWithHTTPS("c", "c, namespace: ungranted"))
	for name, want := range map[string]bool{"b": true, "c": false} {
		key := r.edgeKey()
		key.Kind, key.Name = record.KindListenerSet, name
		s, _ := r.state.ListenerSetStatus(key)
		if meta.IsStatusConditionTrue(s.Conditions, "Accepted") != want || s.Valid ||
			!meta.IsStatusConditionFalse(s.Conditions, "Programmed") {
			t.Errorf("ListenerSet %s has the conditions %v", name, s.Conditions)
		}
	}
	r.mentions(r.parentConditions("HTTPRoute", "b"), "Accepted=True")
}

// TestSessionCookieFollowsLinksFromOtherSites, such as the redirect that ends a login.
func TestSessionCookieFollowsLinksFromOtherSites(t *testing.T) {
	t.Parallel()
	r := start(t, routeWithRules("a", "{sessionPersistence: {type: Cookie, cookie: {name: s}}, "+toWeb+"}"),
		atLevel(format.EverydayTraffic-1))
	r.becomes("200|SameSite=Strict", "GET a.example/")
	r.commit(r.compiler.SetLevel(format.EverydayTraffic))
	r.becomes("200|SameSite=Lax|HttpOnly", "GET a.example/")
}

// TestLimitByClaimSaysThatAnonymousRequestsShareABucket also follows the advice of the notice.
func TestLimitByClaimSaysThatAnonymousRequestsShareABucket(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	const limit = ", rateLimits: [{requests: 1, per: Day, by: {type: Claim, name: sub}"
	const skip, advice = ", skipAuthentication: [{paths: [{exact: /health}]}]", ", match: {claims: [{name: iss, anyOf: "
	r := start(t, textMap("keys", keySet(key))+protected("closed", localJWT("")+limit+"}]")+
		protected("skip", localJWT("")+skip+limit+"}]")+protected("optional", localJWT("optional: true")+limit+"}]")+
		protected("advised", localJWT("")+skip+limit+advice+"['"+tokenIssuer+"']}]}}]"))
	for name, second := range map[string]string{"closed": "401", "skip": "429", "optional": "429", "advised": "200"} {
		send(r.request("GET "+name+".example/health", ""))
		r.answers(second, "GET "+name+".example/health")
		r.answers("200", "GET "+name+".example/", key.bearer(nil))
		r.answers("429", "GET "+name+".example/", key.bearer(nil))
		if got := r.ancestorConditions("AccessPolicy", name); strings.Contains(got, "one bucket") != (second == "429") {
			t.Errorf("the policy %s says\n%s", name, got)
		}
	}
}

// TestLimitForAnIssuerIgnoresItsFinalSlash, as the login does.
func TestLimitForAnIssuerIgnoresItsFinalSlash(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	issuer := regexp.MustCompile(`https?://[^,'" ]+`).FindString(p.login(""))
	r := start(t, p.objects()+protected("a", p.login("")+
		", rateLimits: [{requests: 1, per: Day, match: {claims: [{name: iss, anyOf: ['"+issuer+"/']}]}}]"),
		providerAgent(&p.ahead, nil))
	b := &browser{rig: r, provider: p}
	b.visits("200", "http://a.example/")
	b.visits("429", "http://a.example/")
}

// TestEmptyOptionalTokenIsNoToken: applications send these after a logout.
func TestEmptyOptionalTokenIsNoToken(t *testing.T) {
	t.Parallel()
	key, forged := newTokenKey(t, "k", jose.ES256), newTokenKey(t, "k", jose.ES256).token(nil)
	r := start(t, textMap("keys", keySet(key))+protected("a", localJWT("optional: true, "+userFromToken+
		", from: [{header: Authorization, prefix: 'Bearer '}, {cookie: id}]")))
	for _, empty := range []string{"authorization: Bearer", "authorization: Bearer ", `cookie: id=""`,
		`cookie: a=1; id=""; b=2`} {
		r.answers("200|!x-user", "GET a.example/", empty, "x-user: root")
	}
	for _, before := range []string{"authorization: Bearer,", "authorization: Bearer  ", `cookie: id="`, `cookie: id=""`,
		`cookie: id="" `, `cookie: id=""; id=`} {
		r.answers("401", "GET a.example/", before+forged)
	}
	r.answers("401", "GET a.example/", "authorization: Bearer", "cookie: id="+forged)
}

// TestAllowedPathsIgnoreTheCaseOfEscapes follows RFC 3986, section 2.1.
func TestAllowedPathsIgnoreTheCaseOfEscapes(t *testing.T) {
	t.Parallel()
	r := start(t, protected("a", "rules: [{action: Allow, match: {paths: [{exact: /Caf%C3%A9}, {prefix: /%C3%BC}]}}]"))
	for path, want := range map[string]int{"/Caf%C3%A9": 200, "/Caf%c3%a9": 200, "/%c3%bc/a": 200, "/%c3%bc": 200,
		"/caf%c3%a9": 403, "/%c3%bca": 403} {
		r.explainsAsEnvoy(want, "GET a.example"+path)
	}
}

func TestTLSListenerChoosesAProtocol(t *testing.T) {
	t.Parallel()
	_, secret := selfSigned(t, "a")
	edge := func(protocol, list string) string {
		return edgeWith("{name: tls, port: $PORT, protocol: "+protocol+", tls: {mode: Terminate, "+
			"certificateRefs: [{name: a}], options: {fleetgate.io/alpn: '"+list+"'}}}", "")
	}
	r := start(t, secret+fleetWith("")+edge("TLS", "postgresql, mqtt")+serviceAt("greeter", greeter(t))+
		streamRoute("TLSRoute", "a", "hostnames: [a.example],", "greeter"))
	chooses := func(want string) {
		r.until("Envoy chooses "+want, func() bool {
			c, err := tls.Dial("tcp", r.edgeAddress(), &tls.Config{ServerName: "a.example", InsecureSkipVerify: true,
				NextProtos: []string{"h2", "mqtt"}})
			if err != nil {
				return false
			}
			defer c.Close()
			return c.ConnectionState().NegotiatedProtocol == want
		})
	}
	chooses("mqtt")
	r.apply(edge("TLS", "h2"))
	chooses("h2")
	for _, invalid := range []string{edge("TLS", ""), edge("TLS", "a,,b"), edge("TLS", "a b"), edge("HTTPS", "h2"),
		edge("TLS", strings.Repeat("a", 256))} {
		r.apply(invalid)
		r.mentions(r.edgeConditions(), "fleetgate.io/alpn")
	}
}

func TestWildcardInSubjectAltNames(t *testing.T) {
	t.Parallel()
	certificate, secret := selfSigned(t, "a", "pod.one.example", "deep.pod.two.example", "podxthree.example",
		"*.four.example")
	w := &lostPods{certificate: certificate, received: map[string]int{}}
	manifests, port := secret, w.newPod(t, "a").secure
	want := map[string]string{"one": "200", "two": "503", "three": "503", "four": "200"}
	for name := range want {
		manifests += serviceAt(name, port) + routeToService(name, name) + fmt.Sprintf(`---
{apiVersion: gateway.networking.k8s.io/v1, kind: BackendTLSPolicy, metadata: {name: %[1]s}, spec: {
  targetRefs: [{group: "", kind: Service, name: %[1]s}], validation: {hostname: a.example,
  caCertificateRefs: [{group: "", kind: ConfigMap, name: a}],
  subjectAltNames: [{type: Hostname, hostname: "*.%[1]s.example"}]}}}
`, name)
	}
	r := start(t, manifests, atLevel(format.EverydayTraffic-1))
	r.becomes("200", "GET four.example/")
	r.answers("503", "GET one.example/")
	r.commit(r.compiler.SetLevel(format.EverydayTraffic))
	r.becomes("200", "GET one.example/")
	r.acknowledged()
	for name, status := range want {
		r.answers(status, "GET "+name+".example/")
	}
}

// TestOneBackendDoesNotCancelAHeaderOfTheGateway for the other backends of its rule.
func TestOneBackendDoesNotCancelAHeaderOfTheGateway(t *testing.T) {
	t.Parallel()
	r := start(t, tuning("edge", "Gateway/edge", "responseHeaders: {set: [{name: X-Set, value: gateway}], "+
		"add: [{name: X-Add, value: gateway}], remove: [X-Leak]}"))
	r.apply(r.service("app", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Leak", "app")
	})) + routeWithRules("a", "{backendRefs: [{name: app, port: 80}, {name: web, port: 80, filters: [{type: "+
		"ResponseHeaderModifier, responseHeaderModifier: {remove: [X-Set], set: [{name: X-Leak, value: canary}, "+
		"{name: X-Add, value: canary}]}}]}]}"))
	r.becomes("200|x-set: gateway\n|x-add: gateway\n|!x-leak", "GET a.example/")
	r.becomes("200|!x-set|x-add: canary\n|x-leak: canary\n", "GET a.example/")
	r.apply(r.service("app", http.NotFoundHandler()) +
		tuning("a", "HTTPRoute/a", "errorPages: [{codes: [404], body: sorry}]"))
	r.becomes("404|sorry|x-set: gateway\n", "GET a.example/")
}

// TestDefaultsRepeatNoPOST: only the author of both retry and backendRequest can ask for retries after a reset.
func TestDefaultsRepeatNoPOST(t *testing.T) {
	t.Parallel()
	var received atomic.Int32
	r := start(t, "")
	r.apply(r.service("web", http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			received.Add(1)
			panic(http.ErrAbortHandler)
		}
	})))
	for i := range 9 {
		var fields [3]string
		fields[i/3] += "retry: {}, "
		fields[i%3] += "timeouts: {backendRequest: 1m}, "
		host, want := fmt.Sprint("h", i), int32(1)
		if i/3 == i%3 {
			want = 2
		}
		r.apply(routeWithRules(host, "{"+fields[0]+toWeb+"}") + tuning("route", "HTTPRoute/"+host, fields[1]) +
			tuning("edge", "Gateway/edge", fields[2]))
		r.becomes("200", "GET "+host+".example/")
		r.answers("503", "POST "+host+".example/")
		if got := received.Swap(0); got != want {
			t.Errorf("with %q, the backend has got %d POSTs", fields, got)
		}
	}
}
