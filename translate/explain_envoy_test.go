package translate

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// explained has a listener or a rule for each thing that Envoy can do with a connection or a request.
const explained = envoyClass + `kind: EnvoyFleet
metadata: {namespace: shop, name: edge}
spec: FLEET
---
kind: Gateway
metadata: {namespace: shop, name: gw}
spec:
  gatewayClassName: envoy
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: edge}}
  tls: {frontend: {default: {}, perPort: [{port: {port mutual}, tls: {validation: {caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}}}]}}
  allowedListeners: {namespaces: {from: Same}}
  listeners:
  - {name: among, port: {port tenants}, protocol: HTTPS, hostname: shop.example, tls: {certificateRefs: [{name: cert}]}}
  - {name: checked, port: {port tenants}, protocol: HTTPS, hostname: guarded.example, tls: {certificateRefs: [{name: cert}]}, filters: {requests: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: empty, port: 80}}}]}}
  - {name: http, port: {port http}, protocol: HTTP}
  - {name: guarded, port: {port http}, protocol: HTTP, hostname: guarded.example, filters: {requests: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: empty, port: 80}}}]}}
  - {name: closed, port: {port http}, protocol: HTTP, hostname: closed.example, filters: {requests: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: gone, port: 80}}}]}}
  - {name: shop, port: {port tls}, protocol: HTTPS, hostname: shop.example, tls: {certificateRefs: [{name: cert}]}}
  - {name: wild, port: {port tls}, protocol: HTTPS, hostname: "*.wild.example", tls: {certificateRefs: [{name: cert}]}}
  - {name: bare, port: {port tls}, protocol: HTTPS, hostname: bare.example, tls: {certificateRefs: [{name: lost}]}}
  - {name: pass, port: {port tls}, protocol: TLS, hostname: "*.pass.example", tls: {mode: Passthrough}}
  - {name: ends, port: {port tls}, protocol: TLS, hostname: ends.example, tls: {mode: Terminate, certificateRefs: [{name: cert}]}}
  - {name: mutual, port: {port mutual}, protocol: HTTPS, tls: {certificateRefs: [{name: cert}]}}
  - {name: tcp, port: {port tcp}, protocol: TCP}
  - {name: idle, port: {port idle}, protocol: TCP}
  - {name: udp, port: {port udp}, protocol: UDP}
---
kind: Service
metadata: {namespace: shop, name: empty}
spec: {ports: [{port: 80}]}
---
kind: HTTPRoute
metadata: {namespace: shop, name: r}
spec:
  parentRefs: [{name: gw}]
  rules:
  - {matches: [{path: {value: /a}}], backendRefs: [{name: a, port: 80}]}
  - {matches: [{path: {value: /a/tls}, headers: [{name: x-forwarded-proto, value: http}]}], filters: [{type: RequestRedirect, requestRedirect: {scheme: https, statusCode: 301}}]}
  - matches:
    - {path: {value: /a}, headers: [{name: x-beta, value: "1"}]}
    - {path: {value: /a}, headers: [{name: tenant_id, value: a}]}
    - {path: {value: /a}, headers: [{name: x-real-ip, value: 10.0.0.1}]}
    - {path: {value: /a}, headers: [{name: x-envoy-internal, value: "true"}]}
    - {path: {value: /a}, headers: [{name: x-request-id, value: mine}]}
    - {path: {value: /a}, headers: [{name: keep-alive, value: "1"}]}
    - {path: {value: /a}, headers: [{name: user-agent, value: "x,y"}]}
    - {path: {value: /a}, headers: [{name: x-forwarded-client-cert, value: c}]}
    - {path: {value: /a/for}, headers: [{name: x-forwarded-for, value: 127.0.0.2}]}
    - {path: {value: /a/hop}, headers: [{name: x-forwarded-for, value: "10.0.0.1,127.0.0.2"}]}
    - {path: {value: /a/external}, headers: [{name: x-envoy-external-address, value: 127.0.0.2}]}
    - {path: {type: RegularExpression, value: '/quoted\Q.json'}}
    - {path: {value: /a/host}, headers: [{name: host, value: "shop.example:81"}]}
    backendRefs: [{name: b, port: 80}]
  - {matches: [{path: {value: /moved}}], filters: [{type: RequestRedirect, requestRedirect: {hostname: to.example, statusCode: 308, path: {type: ReplacePrefixMatch, replacePrefixMatch: /here}}}]}
  - {matches: [{path: {value: /port}}], filters: [{type: RequestRedirect, requestRedirect: {port: 8443, path: {type: ReplaceFullPath, replaceFullPath: /new}}}]}
  - {matches: [{path: {value: /old}}], filters: [{type: URLRewrite, urlRewrite: {hostname: in.example, path: {type: ReplacePrefixMatch, replacePrefixMatch: /new}}}], backendRefs: [{name: a, port: 80}]}
  - {matches: [{path: {value: /cors}, method: PUT}], filters: [{type: CORS, cors: {allowOrigins: ["https://a.example"]}}], backendRefs: [{name: a, port: 80}]}
  - {matches: [{path: {value: /corsgone}}], filters: [{type: CORS, cors: {allowOrigins: ["https://a.example"]}}], backendRefs: [{name: gone, port: 80}]}
  - {matches: [{path: {value: /corsmoved}}], filters: [{type: CORS, cors: {allowOrigins: ["https://a.example"]}}, {type: RequestRedirect, requestRedirect: {hostname: to.example}}]}
  - {matches: [{path: {value: /gone}}], backendRefs: [{name: gone, port: 80}]}
  - {matches: [{path: {value: /empty}}], backendRefs: [{name: empty, port: 80}]}
  - {matches: [{path: {value: /shares}}], backendRefs: [{name: a, port: 80, weight: 2}, {name: gone, port: 80}, {name: empty, port: 80}, {name: b, port: 80, weight: 0}]}
  - {matches: [{path: {value: /branches}}], backendRefs: [{name: a, port: 80, weight: 3, filters: [{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /new}}}]}, {name: b, port: 80}]}
  - {matches: [{path: {value: /auth}}], filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: empty, port: 80}}}], backendRefs: [{name: a, port: 80}]}
---
kind: TLSRoute
metadata: {namespace: shop, name: pass}
spec: {parentRefs: [{name: gw, sectionName: pass}], hostnames: [db.pass.example], rules: [{backendRefs: [{name: secure, port: 80}]}]}
---
kind: TLSRoute
metadata: {namespace: shop, name: ends}
spec: {parentRefs: [{name: gw, sectionName: ends}], hostnames: [ends.example], rules: [{backendRefs: [{name: b, port: 80}]}]}
---
kind: TCPRoute
metadata: {namespace: shop, name: tcp}
spec: {parentRefs: [{name: gw, sectionName: tcp}], rules: [{backendRefs: [{name: a, port: 80, weight: 2}, {name: gone, port: 80}, {name: empty, port: 80}]}]}
---
kind: UDPRoute
metadata: {namespace: shop, name: udp}
spec: {parentRefs: [{name: gw, sectionName: udp}], rules: [{backendRefs: [{name: packets, port: 80}]}]}
---
`

// probes are requests to the Gateway above, with headers after "|", and words of their explanation by a default fleet.
var probes = []struct{ request, says string }{
	{"GET http://shop.example:{port http}/a", "HTTPRoute shop/r, rule 0, match 0: forwards to Service shop/a:80 (1 endpoint)"},
	{"GET http://shop.example:{port http}/none", "answers 404: no route matches"},
	{"GET http://shop.example:{port http}/a/tls?q=1", "redirects (301) to https://shop.example/a/tls?q=1"},
	{"GET http://shop.example:{port http}/a/tls|X-Forwarded-Proto: https", "which Envoy sets to http"},
	{"GET https://shop.example:{port tls}/a/tls|X-Forwarded-Proto: http", "forwards to Service shop/a"},
	{"GET http://shop.example:{port http}/a|x-beta: 1|x-beta: 0", "shop/b"},
	{"GET http://shop.example:{port http}/a|x-beta: 0|X-Beta: 1", "shop/b"},
	{"GET http://shop.example:{port http}/a|x-beta: 1,0", "shop/a"},
	{"GET http://shop.example:{port http}/a|x-beta: 1|Connection: x-beta", "x-beta, which Envoy removes"},
	{"GET http://shop.example:{port http}/a|User-Agent: x|User-Agent: y", "shop/b"},
	{"GET http://shop.example:{port http}/a|tenant_id: a", "withUnderscoresAction"},
	{"GET http://shop.example:{port http}/a|X-Amz-Meta-run_id: 7", "run_id, which Envoy removes (see withUnderscores"},
	{"GET http://shop.example:{port http}/a|X-Forwarded-Prefix: /b", "x-forwarded-prefix, which Envoy removes"},
	{"GET http://shop.example:{port http}/none|X-Request-ID: mine", "random value"},
	{"GET http://shop.example:{port http}/a|X-Real-IP: 10.0.0.1", "shop/a"},
	{"GET http://shop.example:{port http}/a|X-Envoy-Internal: true", "shop/a"},
	{"GET http://shop.example:{port http}/a|X-Request-ID: mine", "random value"},
	{"GET http://shop.example:{port http}/a|Keep-Alive: 1", "shop/a"},
	{"GET http://shop.example:{port http}/a|X-Forwarded-Client-Cert: c", "shop/a"},
	{"GET http://shop.example:{port http}/a/for", "shop/b"},
	{"GET http://shop.example:{port http}/a/hop|X-Forwarded-For: 10.0.0.1", "shop/a"},
	{"GET http://shop.example:{port http}/a/external", "shop/b"},
	{"GET http://shop.example:{port http}/a/external|X-Forwarded-For: 10.0.0.1", "shop/b"},
	{"GET http://127.0.0.1:{port http}/a/host|Host: shop.example.:81", "shop/b"},
	{"GET http://shop.example:{port http}/quoted.json", "shop/b"},
	{"GET http://shop.example:{port http}/quoted-json", "answers 404"},
	{"GET http://shop.example:{port http}//x/../a//b?q", "as /a/b?q"},
	{"GET http://shop.example:{port http}/a%2Fb?q", "redirects (307) to /a/b?q: the path has an escaped slash"},
	{"GET http://shop.example:{port http}/a/%00", "answers 400"},
	{"GET http://shop.example:{port http}/moved/x?q", "redirects (308) to http://to.example:{port http}/here/x?q"},
	{"GET https://shop.example:{port tls}/port/x?q|Host: Shop.Example:99", "to https://Shop.Example:8443/new?q"},
	{"GET http://shop.example:{port http}/old/x?q", "as in.example/new/x?q"},
	{"OPTIONS http://shop.example:{port http}/cors|Origin: https://a.example|Access-Control-Request-Method: PUT",
		"rule 6, match 0: answers 200: it is a CORS preflight, and the origin is allowed"},
	{"OPTIONS http://shop.example:{port http}/cors|Origin: https://b.example|Access-Control-Request-Method: PUT",
		"the origin is not allowed"},
	{"OPTIONS http://shop.example:{port http}/corsgone|Origin: https://a.example|Access-Control-Request-Method: PUT", ""},
	{"OPTIONS http://shop.example:{port http}/corsmoved|Origin: https://a.example|Access-Control-Request-Method: PUT", ""},
	{"PUT http://shop.example:{port http}/cors|Origin: https://a.example", "forwards"},
	{"GET http://shop.example:{port http}/gone", "answers 500: Service shop/gone does not exist"},
	{"GET http://shop.example:{port http}/empty", "answers 503: Service shop/empty:80 has no ready endpoint"},
	{"GET http://shop.example:{port http}/shares", "(1 endpoint); 25%: answers 500: Service shop/gone does not exist"},
	{"GET http://shop.example:{port http}/branches", "75%: forwards to Service shop/a:80 (1 endpoint) as /new; 25%"},
	{"GET http://shop.example:{port http}/auth", "only if external authorization allows it"},
	{"GET http://guarded.example:{port http}/a", "only if external authorization allows it"},
	{"GET http://guarded.example:{port http}/none", "only if external authorization allows it"},
	{"GET http://closed.example:{port http}/a", "answers 500: listener closed: "},
	{"GET http://MANY.example.:{port http}/p7/x", "HTTPRoute shop/many7"},
	{"GET http://many.example:{port http}/p70", "HTTPRoute shop/many70"},
	{"GET http://many.example:{port http}/p700", "answers 404"},
	{"GET https://shop.example:{port tls}/a|Host: x.wild.example", "answers 421"},
	{"GET https://shop.example:{port tls}/a|Host: db.pass.example", "answers 421"},
	{"GET https://A.b.wild.example:{port tls}/a|Host: x.wild.example", "forwards"},
	{"GET https://127.0.0.1:{port tls}/a|Host: shop.example", "no connection: the listeners of the port have hostnames"},
	{"GET https://other.example:{port tls}/a", "no connection: no listener of the port has a hostname that matches"},
	{"GET https://bare.example:{port tls}/a", "no connection: listener bare: Secret shop/lost"},
	{"GET http://shop.example:{port tls}/a", "no connection: the port expects TLS"},
	{"GET http://shop.example:{port mutual}/a", "no connection: the port expects TLS"},
	{"GET https://shop.example:{port http}/a", "no connection: the port expects HTTP without TLS"},
	{"GET https://127.0.0.1:{port mutual}/a", "only if the client has a trusted certificate"},
	{"GET https://db.pass.example:{port tls}/a", "TLSRoute shop/pass: forwards to Service shop/secure:80"},
	{"GET tls://other.pass.example:{port tls}", "no connection: no route matches"},
	{"GET tls://ends.example:{port tls}", "TLSRoute shop/ends: forwards to Service shop/b:80"},
	{"GET tcp://127.0.0.1:{port tcp}", "TCPRoute shop/tcp: 50%: forwards to Service shop/a:80 (1 endpoint); 25%: no conn"},
	{"GET http://127.0.0.1:{port idle}", "no connection: no route matches"},
	{"GET udp://127.0.0.1:{port udp}", "UDPRoute shop/udp: forwards to Service shop/packets:80"},
	{"GET https://few.example:{port tls}/a", "HTTPRoute shop/few, rule 0, match 0: forwards"},
	{"GET https://few.example:{port tls}/a|Host: shop.example", "answers 421"},
	{"GET https://few.example:{port tls}/a|Host: nobody.example", "answers 404"},
	{"GET https://t1.example:{port tenants}/a", "HTTPRoute shop/t1, rule 0, match 0: forwards"},
	{"GET https://t1.example:{port tenants}/none", "answers 404: no route matches"},
	{"GET https://t1.example:{port tenants}/a|Host: t2.example", "answers 421: the host belongs to another listener"},
	{"GET https://t1.example:{port tenants}/a|Host: T2.example.:443", "answers 421"},
	{"GET https://t1.example:{port tenants}/a|Host: x.all.example", "answers 421"},
	{"GET https://t1.example:{port tenants}/a|Host: shop.example", "answers 421"},
	{"GET https://t1.example:{port tenants}/a|Host: late.example", ""},
	{"GET https://t1.example:{port tenants}/a|Host: nobody.example", "answers 404: no route matches"},
	{"GET https://shop.example:{port tenants}/a|Host: t1.example", "answers 421"},
	{"GET https://shop.example:{port tenants}/a|Host: nobody.example", "answers 404"},
	{"GET https://guarded.example:{port tenants}/a|Host: t1.example", ""},
	{"GET https://guarded.example:{port tenants}/a|Host: nobody.example", ""},
	{"GET https://x.all.example:{port tenants}/a|Host: y.all.example", "HTTPRoute shop/all, rule 0, match 0: forwards"},
	{"GET https://x.all.example:{port tenants}/a|Host: one.all.example", "answers 421"},
	{"GET https://one.all.example:{port tenants}/a|Host: x.all.example", "answers 421"},
	{"GET https://late.example:{port tenants}/a", "no connection: listener web of ListenerSet shop/late: Secret shop/lost"},
	{"GET https://nobody.example:{port tenants}/a", "no connection: no listener of the port has a hostname that matches"},
}

// explainedTenants returns ListenerSets with a route each: one on a port with few listeners, and so many on another
// port that it has a directory.
func explainedTenants() (manifests string) {
	add := func(name, port, hostname, secret string) {
		manifests += fmt.Sprintf(`kind: ListenerSet
metadata: {namespace: shop, name: %[1]s}
spec: {parentRef: {name: gw}, listeners: [{name: web, port: {port %[2]s}, protocol: HTTPS, hostname: %[3]q, tls: {certificateRefs: [{name: %[4]s}]}}]}
---
kind: HTTPRoute
metadata: {namespace: shop, name: %[1]s}
spec: {parentRefs: [{kind: ListenerSet, name: %[1]s}], rules: [{matches: [{path: {value: /a}}], backendRefs: [{name: b, port: 80}]}]}
---
`, name, port, hostname, secret)
	}
	add("few", "tls", "few.example", "cert")
	add("all", "tenants", "*.all.example", "cert")
	add("one", "tenants", "one.all.example", "cert")
	add("late", "tenants", "late.example", "lost")
	for i := range 17 {
		add(fmt.Sprint("t", i), "tenants", fmt.Sprintf("t%d.example", i), "cert")
	}
	return manifests
}

// TestExplanationsAreWhatEnvoyDoes: for each kind of listener, rule and fleet, a real Envoy does all that explain says,
// and nothing else.
func TestExplanationsAreWhatEnvoyDoes(t *testing.T) {
	manifests := explained + explainedTenants() + explainedBackends(t)
	for i := range 80 { // enough for a tree
		manifests += fmt.Sprintf("---\nkind: HTTPRoute\nmetadata: {namespace: shop, name: many%[1]d}\nspec: {parentRefs: "+
			"[{name: gw}], hostnames: [many.example], rules: [{matches: [{path: {value: /p%[1]d}}], backendRefs: "+
			"[{name: b, port: 80}]}]}\n", i)
	}
	for _, fleet := range []string{
		"{}",
		`{clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}, headers: {withUnderscoresAction: Allow}, ` +
			`path: {escapedSlashesAction: KeepUnchanged, disableMergeSlashes: true}, scopedRoutes: "On"}`,
		"{clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/8]}}, proxyProtocol: {optional: true}, " +
			"headers: {withUnderscoresAction: RejectRequest}, path: {escapedSlashesAction: UnescapeAndForward}}",
		"{clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.0/8]}, trust: Address}, " +
			"headers: {setForwarded: true, keepRequestID: true}}",
		"{clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}, path: {escapedSlashesAction: RejectRequest}}",
	} {
		r := run(t, strings.Replace(manifests, "FLEET", fleet, 1))
		for _, c := range probes {
			p := probeOf(t, r.fill(c.request))
			a, err := explain.Gateway(r.state, record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindGateway,
				Name: "gw"}, p)
			text := fmt.Sprintf("%s: %s %q", a.Route, a, a.Notes)
			if err != nil || fleet == "{}" && !strings.Contains(text, r.fill(c.says)) {
				t.Errorf("%s: the explanation is %s (%v), want %q", c.request, text, err, c.says)
			}
			want, seen := expected(a, p), []string(nil)
			// The least share is a quarter, so 200 tries miss it once in 10^25 runs.
			for try := 0; try < 200 && len(seen) < len(want); try++ {
				seen = slices.Compact(slices.Sorted(slices.Values(append(seen, observed(t, p)))))
			}
			if !slices.Equal(seen, want) {
				t.Errorf("fleet %s: %s: Envoy: %q, explanation: %q, in words %s", fleet, c.request, seen, want, text)
			}
		}
	}
}

// explainedBackends returns the backends and certificates of explained. Backends answer with their name, and with the
// host and the path that they got.
func explainedBackends(t *testing.T) (manifests string) {
	for _, name := range []string{"a", "b", "secure"} {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, "backend %s %s%s", name, r.Host, r.RequestURI)
		}))
		if name == "secure" {
			s.StartTLS()
		} else {
			s.Start()
		}
		t.Cleanup(s.Close)
		manifests += slicesOf(name, "TCP", s.URL[strings.LastIndex(s.URL, ":")+1:])
	}
	cert := certificateFor(t, "shop.example")
	return manifests + slicesOf("packets", "UDP", packets(t, "packets")) + secretOf("cert", cert) +
		fmt.Sprintf("kind: ConfigMap\nmetadata: {namespace: shop, name: ca}\ndata: {ca.crt: %q}\n", cert.cert)
}

func probeOf(t *testing.T, request string) explain.Probe {
	lines := strings.Split(request, "|")
	method, address, _ := strings.Cut(lines[0], " ")
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	return explain.Probe{URL: u, Method: method, Header: lines[1:], From: netip.MustParseAddr("127.0.0.2")}
}

func hostOf(p explain.Probe) string {
	for _, h := range p.Header {
		if host, ok := strings.CutPrefix(h, "Host: "); ok {
			return host
		}
	}
	return p.URL.Host
}

// expected returns, sorted, what observed must return. The test meets no requirement: its client has no certificate,
// and its authorization servers are down.
func expected(a explain.Answer, p explain.Probe) (out []string) {
	switch {
	case slices.Contains(a.Requires, explain.ClientCertificate):
		return []string{"closed"}
	case slices.Contains(a.Requires, explain.Authorization):
		return []string{"403"}
	}
	for _, o := range a.Outcomes {
		switch {
		case o.Action == explain.Close:
			out = append(out, "closed")
		case o.Action != explain.Forward:
			out = append(out, strings.TrimSpace(fmt.Sprint(o.Status, " ", o.Location)))
		case p.URL.Scheme == "udp":
			out = append(out, o.Backend.Name+" hello")
		default:
			host := strings.Replace(cmp.Or(o.Host, hostOf(p)), ".:", ":", 1)
			out = append(out, fmt.Sprintf("backend %s %s%s", o.Backend.Name, host, cmp.Or(o.Path, p.URL.RequestURI())))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(out)))
}

// observed sends a probe to Envoy, and describes the result.
func observed(t *testing.T, p explain.Probe) string {
	address, config := "127.0.0.1:"+p.URL.Port(), (*tls.Config)(nil)
	switch p.URL.Scheme {
	case "udp":
		return say(t, "udp", address, nil)
	case "https", "tls":
		config = &tls.Config{ServerName: p.URL.Hostname(), InsecureSkipVerify: true} //nolint:gosec // asks who answers
	}
	lines := []string{p.Method + " " + p.URL.RequestURI() + " HTTP/1.1", "Host: " + hostOf(p), "Content-Length: 0"}
	for _, h := range p.Header {
		if !strings.HasPrefix(h, "Host: ") {
			lines = append(lines, h)
		}
	}
	c := dial(t, p.From.String(), address, config)
	defer c.Close()
	response := c.send(strings.Join(lines, "|"))
	status, _, _ := strings.Cut(response, "\n")
	if i := strings.Index(response, "backend "); i >= 0 {
		return response[i:]
	}
	if _, rest, ok := strings.Cut(response, "\nlocation="); ok {
		return status + " " + strings.Fields(rest)[0]
	}
	return cmp.Or(status, "closed")
}
