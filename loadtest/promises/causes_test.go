package promises

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
)

// healthySite adds an HTTPS listener to base, with a route and a Service. Its arguments are their ports.
const healthySite = `  - {name: https, protocol: HTTPS, port: %d, hostname: shop.example,
    tls: {certificateRefs: [{name: tls}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: shop, namespace: default}, spec: {
  parentRefs: [{name: gw, sectionName: https}], hostnames: [shop.example],
  rules: [{backendRefs: [{name: web, port: 80}]}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: default}, spec: {ports: [{port: 80}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, ports: [{name: "", port: %d}],
  metadata: {name: web, namespace: default, labels: {kubernetes.io/service-name: web}},
  endpoints: [{addresses: [127.0.0.1]}]}
`

// closingPolicy closes the route of healthySite, since its Secret does not exist.
const closingPolicy = `---
{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: shop, namespace: default}, spec: {
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}], ` + needsPassword + `}}
`

// secretBetween returns the Secret tls, whose certificate is valid between two days that count from today.
func (a *signer) secretBetween(host string, from, until int) string {
	p := a.sign(&x509.Certificate{SerialNumber: big.NewInt(2), DNSNames: []string{host},
		NotBefore: time.Now().AddDate(0, 0, from), NotAfter: time.Now().AddDate(0, 0, until)})
	return tlsSecret(p.PEM, p.KeyPEM)
}

// secretWithChain returns the Secret tls, whose certificate is valid, and whose intermediate ends on a day.
func (a *signer) secretWithChain(t *testing.T, host string, until int) string {
	t.Helper()
	from := time.Now().AddDate(0, 0, -9)
	issuer := a.sign(&x509.Certificate{SerialNumber: big.NewInt(3), Subject: pkix.Name{CommonName: "intermediate"},
		NotBefore: from, NotAfter: time.Now().AddDate(0, 0, until), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign})
	p, err := certs.New(&x509.Certificate{DNSNames: []string{host}, NotBefore: from,
		NotAfter: time.Now().AddDate(0, 0, 9)}, &issuer.Certificate)
	if err != nil {
		t.Fatal(err)
	}
	return tlsSecret(append(p.PEM, issuer.PEM...), p.KeyPEM)
}

func tlsSecret(chain, key []byte) string {
	return fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, "+
		"metadata: {name: tls, namespace: default}, stringData: {tls.crt: %q, tls.key: %q}}\n", chain, key)
}

// requiring returns the mistake of admitting only the clients of a CA, whose certificate expires until days from now.
func (a *signer) requiring(name string, until, answer int, cause string) mistake {
	template := *a.own.Leaf
	template.NotBefore, template.NotAfter = time.Now().AddDate(0, 0, -9), time.Now().AddDate(0, 0, until)
	version, err := certs.ForKey(&template, a.own.PrivateKey.(crypto.Signer), nil)
	if err != nil {
		a.t.Fatal(err)
	}
	const end = "tls: {certificateRefs: [{name: tls}]}}\n"
	return mistake{name, end, end + fmt.Sprintf(`  tls: {frontend: {default: {validation: {caCertificateRefs: [
    {group: "", kind: ConfigMap, name: ca}]}}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ca, namespace: default}, data: {ca.crt: %q}}
`, version.PEM), answer, cause}
}

// tlsToBackend asks for TLS to the Service of healthySite, with a ConfigMap that does not exist.
const tlsToBackend = `---
{apiVersion: gateway.networking.k8s.io/v1, kind: BackendTLSPolicy, metadata: {name: web, namespace: default}, spec: {
  targetRefs: [{group: "", kind: Service, name: web}],
  validation: {hostname: web, caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}}}
`

// absentLogin lets the Gateway of healthySite ask a Service without pods.
const absentLogin = `---
{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: login, namespace: default}, spec: {
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: gw}],
  authentication: {forward: {backendRef: {name: auth, port: 80}}}}}
` + idleAuth

// inspectedLogin is absentLogin with a firewall. Its arguments name the two Services.
func inspectedLogin(login, firewall string) string {
	return strings.Replace(absentLogin, "auth, port: 80}}}",
		login+", port: 80}}}, firewall: {backendRef: {name: "+firewall+", port: 80}}", 1)
}

const idleAuth = `---
{apiVersion: v1, kind: Service, metadata: {name: auth, namespace: default}, spec: {ports: [{port: 80}]}}
`

// askAuth is a list of filters that ask the Service of idleAuth.
const askAuth = "[{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, backendRef: {name: auth, port: 80}}}]"

// mistake replaces a text in the manifests.
type mistake struct {
	name, old, new string
	answer         int    // to a request, 0 = there is none
	cause          string // in the first finding
}

func ordinaryMistakes(t *testing.T, ca *signer, secret string) []mistake {
	const backend, parent, pod = "{name: web, port: 80}", "{name: gw, sectionName: https}", "[127.0.0.1]"
	const ref = "certificateRefs: [{name: tls}]"
	return []mistake{
		{"expired certificate", secret, ca.secretBetween("shop.example", -9, -1), 0, "CertificateExpired"},
		{"expired intermediate", secret, ca.secretWithChain(t, "shop.example", -1), 0, "intermediate certificate"},
		{"early certificate", secret, ca.secretBetween("shop.example", 2, 9), 0, "CertificateNotYetValid"},
		{"another host's certificate", secret, ca.secretBetween("blog.example", -1, 9), 0, "HostnameNotCovered"},
		ca.requiring("expired CA of clients", -1, 0, "ClientCAExpired"),
		{"deleted Secret", secret, "", 0, "InvalidCertificateRef"},
		{"misspelt Secret", ref, "certificateRefs: [{name: tsl}]", 0, "InvalidCertificateRef"},
		{"Secret without a grant", ref, "certificateRefs: [{name: tls, namespace: pki}]", 0, "RefNotPermitted"},
		{"opaque Secret", "kubernetes.io/tls", "Opaque", 0, "InvalidCertificateRef"},
		{"damaged key", "BEGIN PRIVATE", "BEGIN PRIVAT", 0, "InvalidCertificateRef"},
		{"misspelt class", "gatewayClassName: envoy", "gatewayClassName: envyo", 0, `GatewayClass "envyo" does not exist`},
		{"policy without its Secret", secret, secret + closingPolicy, 500,
			"Secret users does not exist: create it; it closes HTTPRoute default/shop"},
		{"Gateway's policy without its Secret", secret, secret + strings.Replace(closingPolicy, "HTTPRoute, name: shop",
			"Gateway, name: gw", 1), 500, "it closes Gateway default/gw"},
		{"pod not ready", pod, pod + ", conditions: {ready: false}", 503, "NoEndpoints"},
		{"no pods", "[{addresses: " + pod + "}]", "[]", 503, "NoEndpoints"},
		{"pods of another Service", "service-name: web", "service-name: other", 503, "NoEndpoints"},
		{"login without pods", secret, secret + absentLogin, 503, "authorization server of AccessPolicy default/login"},
		{"firewall without pods", secret, secret + inspectedLogin("web", "auth"), 503, "the firewall of AccessPolicy"},
		{"login without pods, beside a firewall", secret, secret + inspectedLogin("auth", "web"), 503,
			"the authorization server of AccessPolicy"},
		{"rule's filter without pods", backend + "]}]}}\n", backend + "], filters: " + askAuth + "}]}}\n" + idleAuth, 403,
			"an ExternalAuth filter of HTTPRoute default/shop"},
		{"listener's filter without pods", ref + "}}\n", ref + "}, filters: {requests: " + askAuth + "}}\n" + idleAuth, 403,
			"an ExternalAuth filter of Gateway default/gw"},
		{"TLS to the backend without its CA", secret, secret + tlsToBackend, 500, "NoValidCACertificate"},
		{"rule without a backend", "backendRefs: [" + backend + "]", "name: all", 500, "NoBackend"},
		{"weight 0", backend, "{name: web, port: 80, weight: 0}", 500, "NoBackend"},
		{"misspelt Service", backend, "{name: wbe, port: 80}", 500, "BackendNotFound"},
		{"renamed Service", "Service, metadata: {name: web", "Service, metadata: {name: www", 500, "BackendNotFound"},
		{"wrong port in the route", backend, "{name: web, port: 81}", 500, "port 81"},
		{"changed port of the Service", "ports: [{port: 80}]", "ports: [{port: 81}]", 500, "port 80"},
		{"Service without a grant", backend, "{name: web, namespace: pay, port: 80}", 500, "RefNotPermitted"},
		{"wrong kind of backend", backend, "{kind: Deployment, name: web, port: 80}", 500, "InvalidKind"},
		{"misspelt Gateway", parent, "{name: wg}", 404, "NoMatchingParent"},
		{"misspelt listener", parent, "{name: gw, sectionName: htps}", 404, "NoMatchingParent"},
		{"wrong port of the parent", parent, "{name: gw, port: 1}", 404, "NoMatchingParent"},
		{"another hostname", "[shop.example]", "[blog.example]", 404, "NoMatchingListenerHostname"},
		{"kind of route not admitted", "hostname: shop.example,",
			"hostname: shop.example, allowedRoutes: {kinds: [{kind: GRPCRoute}]},", 404, "NotAllowedByListeners"},
		{"namespace not admitted", "hostname: shop.example,", "hostname: shop.example, allowedRoutes: {namespaces: " +
			"{from: Selector, selector: {matchLabels: {team: a}}}},", 404, "NotAllowedByListeners"},
	}
}

const waitForShop = "wait httproute/shop --timeout 0"

// echoes lists for some mistakes what route list shows, and the commands that must repeat the console's first finding.
var echoes = map[string]struct {
	requests string
	commands []string
}{
	"expired certificate": {"Failed:CertificateExpired", []string{waitForShop, "route show shop",
		"gateway list", "gateway show gw", "explain https://shop.example:PORT", "translate -f DIR", "plan -f RENAMED"}},
	"expired CA of clients": {"Failed:ClientCAExpired", []string{waitForShop, "gateway show gw", "translate -f DIR"}},

	"deleted Secret":   {"Failed:InvalidCertificateRef", []string{waitForShop, "gateway list"}},
	"no pods":          {"503:NoEndpoints", []string{waitForShop, "route show shop"}},
	"misspelt Service": {"500:BackendNotFound", []string{waitForShop, "route show shop"}},
	"policy without its Secret": {"500:InvalidPolicy", []string{
		"wait accesspolicy/shop --timeout 0", "translate -f DIR"}},
	"login without pods": {"503:NoEndpoints", []string{"route show shop", "explain https://shop.example:PORT",
		"gateway list", "gateway show gw", "policy list", "wait accesspolicy/login --timeout 0"}},
	"rule's filter without pods": {"403:NoEndpoints", []string{waitForShop, "explain https://shop.example:PORT"}},
	"listener's filter without pods": {"403:NoEndpoints", []string{waitForShop, "explain https://shop.example:PORT",
		"wait gateway/gw --timeout 0"}},
	"TLS to the backend without its CA": {"500:NoValidCACertificate", []string{
		waitForShop}},
	"rule without a backend": {"500:NoBackend", []string{waitForShop, "translate -f DIR"}},

	"certificate for another host, without a hostname": {"Failed:HostnameNotCovered", []string{"translate -f DIR"}},
	"certificate for another host of a wildcard": {"Failed:HostnameNotCovered", []string{
		waitForShop, "translate -f DIR", "plan -f REROUTED"}},
}

// checkEchoes checks the echoes of a mistake, which manifests have. finding is the console's first, and port is that
// of the HTTPS listener.
func (r *rig) checkEchoes(m mistake, manifests, finding string, port int) {
	if m.name == "misspelt class" { // the console has the words of the directory, with the file and the line
		for _, line := range []string{"status", "gateway show gw", "explain https://shop.example --gateway gw"} {
			r.says("ClassNotFound: "+m.cause, strings.Fields(line)...)
		}
	}
	if m.name == "expired certificate" {
		r.says("new problem: its certificate expired at", "history", "secret/tls")
		r.says(`now for ["shop.example"] until`, "history", "--host", "shop.example", "-o", "wide")
	}
	want, ok := echoes[m.name]
	if !ok {
		return
	}
	r.says(want.requests, "route", "list")
	_, finding, _ = strings.Cut(finding, ": ") // without its reason
	whole := finding
	finding, _, _ = strings.Cut(finding, "; it closes ")
	changed := func(old, next string) string {
		file := filepath.Join(r.t.TempDir(), "site.yaml")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(manifests, old, next)), 0o600); err != nil {
			r.t.Fatal(err)
		}
		return file
	}
	words := strings.NewReplacer("PORT", fmt.Sprint(port), "DIR", r.dir,
		"RENAMED", changed(": https", ": web"), // the listener, which keeps its certificate
		"REROUTED", changed("rules: [{", "rules: [{matches: [{path: {value: /a}}], ")) // only the route
	for _, line := range want.commands {
		args := strings.Fields(words.Replace(line))
		if args[0] == "explain" { // the cause stands above the table
			r.says(finding+"\n\nGATEWAY", args...)
			continue
		}
		if args[0] != "translate" {
			r.says(finding, args...)
			continue
		}
		program, _ := build() // the rig runs it
		if out, _ := exec.Command(program, args...).CombinedOutput(); !strings.Contains(string(out), whole) {
			r.t.Errorf("%s: translate does not say %q:\n%s", m.name, whole, out)
		}
	}
}

// firstCauses returns the first finding of status and of the console's first page, "" = there is none. It is
// an error if their totals differ, or if either has a second finding.
func (r *rig) firstCauses() (status, console string, err error) {
	read := func(page string, into any) error {
		resp, err := patient.Get("http://" + r.adminAddresses()[0] + page)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		return json.NewDecoder(resp.Body).Decode(into)
	}
	var o api.Overview
	if err := read("/v1/overview", &o); err != nil {
		return "", "", err
	}
	if len(o.Findings) > 0 {
		console = o.Findings[0].Reason + ": " + o.Findings[0].Message
	}
	var s api.Status
	out, code := r.ask(r.adminAddresses()[0], "status", "-o", "json")
	if json.NewDecoder(strings.NewReader(out)).Decode(&s) != nil || (code == 0) != (len(s.Findings) == 0) {
		return "", "", fmt.Errorf("status ends with %d: %s", code, out)
	}
	if len(s.Findings) > 1 || len(o.Findings) > 1 {
		return "", "", fmt.Errorf("status finds %q, and the console %v", s.Findings, o.Findings)
	}
	ours, theirs := [...]api.Count{s.Clusters, s.Replicas, s.Gateways, s.Routes, s.Proxies},
		[...]api.Count{o.ClusterCount, o.Replicas, o.Gateways, o.Routes, o.Proxies}
	if ours != theirs {
		return "", "", fmt.Errorf("status counts %v, and the console %v", ours, theirs)
	}
	if len(s.Findings) > 0 {
		status = s.Findings[0]
	}
	return status, console, nil
}

// TestTheCauseComesFirst breaks an installation in one ordinary way after another. Once requests fail, the cause must
// be the only finding of status and of the console, and other commands must use the same words. After the repair,
// neither may have any.
func TestTheCauseComesFirst(t *testing.T) {
	long(t)
	pod := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(pod.Close)
	ca, port := newSigner(t), freeport.Take(t)
	secret := ca.secretBetween("shop.example", -1, 9)
	healthy := strings.Replace(base, "PORT", fmt.Sprint(freeport.Take(t)), 1) +
		fmt.Sprintf(healthySite, port, pod.Listener.Addr().(*net.TCPAddr).Port)
	r := start(t, map[string]string{"site.yaml": healthy})
	healthy += secret // not before, since start would replace letters of its key that spell PORT
	trust := ca.trust()
	trust.ServerName = "shop.example"
	trust.Certificates = []tls.Certificate{ca.sign(&x509.Certificate{Subject: pkix.Name{CommonName: "visitor"},
		NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(0, 0, 9)}).Certificate}
	browser := &http.Client{Timeout: sayWithin,
		Transport: &http.Transport{TLSClientConfig: trust, DisableKeepAlives: true}}
	answer := func() int {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprint("https://127.0.0.1:", port), nil)
		req.Host = trust.ServerName
		resp, err := browser.Do(req)
		if err != nil {
			return 0
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	last := ""
	defer func() { t.Log("last seen:", last) }()
	apply := func(what, manifests string, want int, cause string) (finding string) {
		r.save("site.yaml", manifests)
		r.until(what, soon, func() bool {
			if got := answer(); got != want {
				last = fmt.Sprint("the answer ", got)
				return false
			}
			status, console, err := r.firstCauses()
			finding, last = console, fmt.Sprintf("%q, %q, %v", status, console, err)
			return err == nil && strings.Contains(status, cause) && strings.Contains(console, cause) &&
				(cause != "" || status+console == "")
		})
		return finding
	}
	apply("all is well", healthy, http.StatusOK, "")
	valid := ca.requiring("a valid CA of clients", 9, http.StatusOK, "")
	apply(valid.name, strings.Replace(healthy, valid.old, valid.new, 1), valid.answer, valid.cause)
	narrow := mistake{"certificate for another host of a wildcard", healthy, strings.NewReplacer("hostname: shop.example",
		`hostname: "*.example"`, secret, ca.secretBetween("blog.example", -1, 9)).Replace(healthy), 0,
		"clients of shop.example refuse it"}
	open := narrow
	open.name, open.new = "certificate for another host, without a hostname", strings.Replace(narrow.new,
		`hostname: "*.example",`, "", 1)
	for _, m := range append(ordinaryMistakes(t, ca, secret), narrow, open) {
		broken := strings.Replace(healthy, m.old, m.new, 1)
		r.checkEchoes(m, broken, apply(m.name, broken, m.answer, m.cause), port)
		apply("repaired: "+m.name, healthy, http.StatusOK, "")
	}
}
