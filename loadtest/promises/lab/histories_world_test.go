// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
)

func namespaceOf(place int) string {
	if place == strangersPlace {
		return "stranger"
	}
	return "default"
}

func (g *generator) at(place int) bench { return g.cluster(clusterOf(place)) }

// echoServer answers every path, and names its namespace.
const echoServer = `apiVersion: v1
kind: Namespace
metadata: {name: %[1]s}
---
apiVersion: v1
kind: Pod
metadata: {name: echo, namespace: %[1]s, labels: {app: echo}}
spec:
  containers: [{name: echo, image: echo-basic, env: [{name: NAMESPACE, value: %[1]s}]}]
`

func (g *generator) newCertificate(template x509.Certificate, issuer *tls.Certificate, expired bool) certs.Pair {
	template.NotBefore, template.NotAfter = time.Now().AddDate(0, 0, -90), time.Now().AddDate(0, 0, 90)
	if expired {
		template.NotAfter = time.Now().Add(-time.Hour)
	}
	pair, err := certs.New(&template, issuer)
	g.must(err)
	return pair
}

func (g *generator) newAuthority() {
	g.authority = g.newCertificate(x509.Certificate{Subject: pkix.Name{CommonName: "lab"}, IsCA: true,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil, false)
	g.roots = x509.NewCertPool()
	g.roots.AddCert(g.authority.Leaf)
}

// gateway returns the Gateway of a place, with an HTTPS listener for each hostname.
func (r *round) gateway() string {
	text := `---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: public, annotations: {fleetgate.io/dns: "true"}}
spec:
  gatewayClassName: fleetgate
  listeners:
  - {name: http, protocol: HTTP, port: 8080}
`
	for host, name := range r.hosts {
		text += fmt.Sprintf("  - {name: h%d, protocol: HTTPS, port: 8443, hostname: %q, "+
			"tls: {certificateRefs: [{name: h%[1]d}]}}\n", host, name)
	}
	return text
}

func (r *round) secret(host int, expired bool) string {
	pair := r.newCertificate(x509.Certificate{DNSNames: []string{r.hosts[host]}}, &r.authority.Certificate, expired)
	return fmt.Sprintf("---\napiVersion: v1\nkind: Secret\nmetadata: {name: h%d}\ntype: kubernetes.io/tls\n"+
		"data: {tls.crt: %s, tls.key: %s}\n", host, base64.StdEncoding.EncodeToString(pair.PEM),
		base64.StdEncoding.EncodeToString(pair.KeyPEM))
}

// echoService returns a Service of a hostname. It loses its pods by selecting none.
func echoService(host, service int, noPods bool) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Service\nmetadata: {name: h%d-%s}\n"+
		"spec: {selector: {app: echo%s}, ports: [{port: 80, targetPort: 3000}]}\n", host, services[service],
		when(noPods, "-gone"))
}

func echoRoute(name, hostname string, host int, routes pathSet) string {
	text := fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %s, labels: {drawn: "true"}}
spec:
  parentRefs: [{name: public}]
  hostnames: [%q]
  rules:
`, name, hostname)
	for path, prefix := range paths {
		if routes.has(path) {
			text += fmt.Sprintf("  - {matches: [{path: {value: %s}}], backendRefs: [{name: h%d-%s, port: 80}]}\n", prefix,
				host, services[serviceOf(path)])
		}
	}
	return text
}

// prepares gives each place its Gateway, and each hostname its certificate and its Services, but no routes.
func (r *round) prepares() {
	for place := range placeCount {
		text := ""
		for host := range r.hosts {
			text += r.secret(host, false) + echoService(host, 0, false) + echoService(host, 1, false)
		}
		r.at(place).appliesText(text+r.gateway(), "-n", namespaceOf(place), "--server-side")
	}
	for place := range placeCount {
		r.findsAddress(place)
	}
}

func (r *round) findsAddress(place int) {
	b := r.at(place)
	b.kubectl("-n", namespaceOf(place), "wait", "gtw/public", "--for=condition=Programmed", patience)
	r.addresses[place] = b.kubectl("-n", namespaceOf(place), "get", "gtw/public", "-o",
		"jsonpath={.status.addresses[0].value}")
}

// edits applies what tenants have changed between two worlds.
func (r *round) edits(from, to world) {
	switch {
	case to.longName && !from.longName:
		r.appliesText(echoRoute("long", nameOfLength("long", 253), 0, 1<<rootPath))
	case from.longName && !to.longName:
		r.kubectl("delete", "httproute/long")
	}
	for place := range placeCount {
		text := ""
		for host := range r.hosts {
			text += r.editsSite(host, place, from.sites[host][place], to.sites[host][place])
		}
		if text != "" {
			r.at(place).appliesText(text, "-n", namespaceOf(place), "--server-side")
		}
	}
}

// editsSite deletes a route that has lost its last path, and returns the manifests of all other changes.
func (r *round) editsSite(host, place int, from, to site) (text string) {
	if from.expired != to.expired {
		text += r.secret(host, to.expired)
	}
	for service, noPods := range to.noPods {
		if noPods != from.noPods[service] {
			text += echoService(host, service, noPods)
		}
	}
	switch name := fmt.Sprint("h", host); to.paths {
	case from.paths:
	case 0:
		r.at(place).kubectl("-n", namespaceOf(place), "delete", "httproute", name)
	default:
		text += echoRoute(name, r.hosts[host], host, to.paths)
	}
	return text
}

// operates lets happen what has changed for whole clusters. It reports false if Fleetgate refuses to remove a cluster.
func (r *round) operates(from, to world) bool {
	switch c := r.r.Cluster(removedPlace); {
	case to.removed && !from.removed:
		out, code := r.fleetgate("cluster", "remove", c.Name, "--yes")
		lines := strings.Split(strings.TrimSpace(out), "\n")
		r.Logf("cluster remove: exit code %d: %s", code, lines[len(lines)-1])
		return code == 0
	case from.removed && !to.removed:
		r.addsCluster(c)
		r.findsAddress(removedPlace)
	}
	for c := range to.dead {
		switch {
		case to.drained[c] != from.drained[c]:
			r.drains(c, to.drained[c])
		case to.dead[c] && !from.dead[c]:
			r.cluster(c).goesDark()
		case from.dead[c] && !to.dead[c]:
			r.cluster(c).comesBack(func() {})
		}
	}
	return true
}

// sends sends a request to an address on a new connection, as a client that verifies certificates.
func (g *generator) sends(address, hostname string, q request) outcome {
	ctx, cancel := context.WithTimeout(g.Context(), time.Second)
	defer cancel()
	url, port := "http://", "8080"
	if q.https {
		url, port = "https://", "8443"
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: g.roots},
		DialContext: func(_ context.Context, network, _ string) (net.Conn, error) {
			return g.r.Dial(ctx, network, net.JoinHostPort(address, port))
		}}
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, url+askedName(hostname)+paths[q.path], nil)
	if err != nil {
		return outcome(err.Error())
	}
	return outcomeOf(pageOf((&http.Client{Transport: transport}).Do(get)))
}

func outcomeOf(response *http.Response, body string, err error) outcome {
	var invalid x509.CertificateInvalidError
	var echo struct{ Namespace string }
	switch {
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return badCertificate
	case err != nil:
		return deadAddress
	case response.StatusCode == http.StatusNotFound:
		return noRoute
	case response.StatusCode == http.StatusServiceUnavailable:
		return noPods
	case response.StatusCode != http.StatusOK || json.NewDecoder(strings.NewReader(body)).Decode(&echo) != nil:
		return outcome(response.Status)
	case echo.Namespace != namespaceOf(0):
		return wrongServer
	}
	return served
}
