package promises

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// This file has the clusters of TestCommandsTellTheTruth, and a model of what their Envoys must answer.

// modelRoute is a route whose only variable is its Service.
type modelRoute struct {
	kind, name, scheme string
	written            string // Service in the manifest, "" = there is none
	read               string // the same, as far as Fleetgate may have read it
	back               string // Service that it is rolled back to, "" = none
	before             string // served before the newest edit or the deletion
	extra              int    // an index into idleParts
	deleted, older     string // read and before at the time of the deletion
}

func (m *modelRoute) served() string {
	if m.back != "" {
		return m.back
	}
	return m.read
}

// follow lets Fleetgate read the manifest.
func (m *modelRoute) follow() {
	switch {
	case m.read == m.written:
		return
	case m.written == "":
		m.deleted, m.older, m.before = m.read, m.before, m.served()
	case m.read != "":
		m.before = m.served()
	case m.written == m.deleted: // created again as it was, which is no edit
		m.before = m.older
	}
	m.read, m.back = m.written, ""
}

// modelCluster is a directory with a Gateway that has a listener for each protocol.
type modelCluster struct {
	t         *testing.T
	name, dir string
	ports     map[string]int // by scheme
	routes    []*modelRoute
	// written and read say whether the Service b exists, and the grant for the Service pay.
	written, read map[string]bool
	paused        bool
}

const truthHost = "shop.example"

func newModelCluster(t *testing.T, name string, ca *signer, pods map[string][2]int) *modelCluster {
	t.Helper()
	c := &modelCluster{t: t, name: name, dir: filepath.Join(t.TempDir(), name), ports: map[string]int{},
		written: map[string]bool{}, read: map[string]bool{}}
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, scheme := range []string{"http", "https", "tls", "tcp"} {
		c.ports[scheme] = freeport.Take(t)
	}
	fixed := strings.Replace(base, "PORT", fmt.Sprint(c.ports["http"]), 1) + fmt.Sprintf(
		"  - {name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: shop}]}}\n"+
			"  - {name: tls, protocol: TLS, port: %d, tls: {mode: Passthrough}}\n"+
			"  - {name: tcp, protocol: TCP, port: %d}\n", c.ports["https"], c.ports["tls"], c.ports["tcp"])
	fixed += ca.secret("shop", 2, truthHost) + twoPorts("a") + twoPorts("pay") + twoPorts("idle") +
		"---\n{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [], " +
		"metadata: {name: idle, labels: {kubernetes.io/service-name: idle}}}\n"
	for service, ports := range pods {
		fixed += fmt.Sprintf(`---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %[1]s, namespace: %[2]s, labels: {kubernetes.io/service-name: %[1]s}}
addressType: IPv4
ports: [{name: plain, port: %[3]d}, {name: secure, port: %[4]d}]
endpoints: [{addresses: [127.0.0.1]}]
`, service, namespaceOf(service), ports[0], ports[1])
	}
	saveIn(t, c.dir, "fixed.yaml", fixed)
	// The last two routes never change. They show when a Service or a grant has been read.
	c.routes = []*modelRoute{{kind: "HTTPRoute", name: "web", scheme: "http"},
		{kind: "HTTPRoute", name: "site", scheme: "https"}, {kind: "TLSRoute", name: "vault", scheme: "tls"},
		{kind: "TCPRoute", name: "db", scheme: "tcp"}, {kind: "HTTPRoute", name: "uses-b", scheme: "http"},
		{kind: "HTTPRoute", name: "uses-pay", scheme: "http"}}
	random := rand.New(rand.NewPCG(*truthSeed, 1)) // Both clusters draw the same.
	for i, extra := range random.Perm(len(idleParts)) {
		c.routes[[]int{0, 1, 4, 5}[i]].extra = extra
	}
	c.routes[2+random.IntN(2)].extra = 1
	for i, service := range []string{"a", "pay", "b", "pay", "b", "pay"} {
		c.write(c.routes[i], service)
	}
	c.toggle("b")
	c.toggle("pay")
	return c
}

func namespaceOf(service string) string {
	if service == "pay" {
		return "pay"
	}
	return "default"
}

func twoPorts(service string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Service\nmetadata: {name: %s, namespace: %s}\n"+
		"spec: {ports: [{name: plain, port: 8080}, {name: secure, port: 8443}]}\n", service, namespaceOf(service))
}

func (c *modelCluster) file(m *modelRoute) string { return filepath.Join(c.dir, m.name+".yaml") }

// write makes a route lead to a Service, or deletes it if that is "".
func (c *modelCluster) write(m *modelRoute, service string) {
	hosts, matches, port := "", "", 8080
	switch m.kind {
	case "HTTPRoute":
		matches = "matches: [{path: {value: /" + m.name + "}}], "
	case "TLSRoute":
		hosts, port = "hostnames: ["+truthHost+"]\n", 8443
	}
	m.written = service
	rules := fmt.Sprintf("{%sbackendRefs: [{name: %s, namespace: %s, port: %d}%s}", matches, service, namespaceOf(service),
		port, strings.ReplaceAll(idleParts[m.extra], "MATCHES", matches))
	c.put(m.name+".yaml", service != "", object(m.kind, m.name,
		fmt.Sprintf("parentRefs: [{name: gw, sectionName: %s}]\n%srules: [%s]", m.scheme, hosts, rules)))
}

// idleParts are endings of a rule that refer to the Service idle, which has no pods, without changing any response: a
// weight of 0, a mirror or a shadowed rule. Only an HTTPRoute can have the last two.
var idleParts = []string{"]", ", {name: idle, port: 8080, weight: 0}]",
	"], filters: [{type: RequestMirror, requestMirror: {backendRef: {name: idle, port: 8080}}}]",
	"]}, {MATCHESbackendRefs: [{name: idle, port: 8080}]"}

// toggle creates or deletes what makes a Service usable: b itself, or the grant for pay.
func (c *modelCluster) toggle(service string) {
	text := twoPorts(service)
	if service == "pay" {
		text = "apiVersion: gateway.networking.k8s.io/v1\nkind: ReferenceGrant\nmetadata: {name: all, namespace: pay}\n" +
			"spec:\n  to: [{group: '', kind: Service}]\n  from:\n"
		for _, kind := range []string{"HTTPRoute", "TLSRoute", "TCPRoute"} {
			text += "  - {group: gateway.networking.k8s.io, kind: " + kind + ", namespace: default}\n"
		}
	}
	c.written[service] = !c.written[service]
	c.put(service+".yaml", c.written[service], text)
}

func (c *modelCluster) put(file string, exists bool, text string) {
	if exists {
		saveIn(c.t, c.dir, file, text)
	} else if err := os.Remove(filepath.Join(c.dir, file)); err != nil {
		c.t.Fatal(err)
	}
	c.follow()
}

// follow lets Fleetgate read the directory, unless the cluster is paused.
func (c *modelCluster) follow() {
	if c.paused {
		return
	}
	c.read["b"], c.read["pay"] = c.written["b"], c.written["pay"]
	for _, m := range c.routes {
		m.follow()
	}
}

// problem returns the words in which status reports that a Service cannot be used, "" = it can.
func (c *modelCluster) problem(service string) string {
	switch {
	case service == "" || service == "a" || c.read[service]:
		return ""
	case service == "pay":
		return "RefNotPermitted"
	}
	return "Service default/" + service + " does not exist"
}

// want returns what a request for a route must get: the name of a Service, a status code, or "closed".
func (c *modelCluster) want(m *modelRoute) string {
	switch service := m.served(); {
	case service != "" && c.problem(service) == "":
		return service
	case m.kind != "HTTPRoute":
		return "closed"
	case service == "":
		return "404"
	}
	return "500"
}

func (c *modelCluster) url(m *modelRoute) string {
	return fmt.Sprintf("%s://%s:%d/%s", m.scheme, truthHost, c.ports[m.scheme], m.name)
}

// ask sends a request for a route on a new connection. Over TLS and TCP, the Service itself speaks HTTP.
func (c *modelCluster) ask(m *modelRoute, ca *signer) string {
	transport := &http.Transport{TLSClientConfig: ca.trust(), DisableKeepAlives: true,
		DialContext: once(net.JoinHostPort("127.0.0.1", fmt.Sprint(c.ports[m.scheme])))}
	url := strings.NewReplacer("tls://", "https://", "tcp://", "http://").Replace(c.url(m))
	resp, err := (&http.Client{Transport: transport, Timeout: sayWithin}).Get(url)
	if err != nil {
		return "closed"
	}
	defer func() { _ = resp.Body.Close() }()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode == http.StatusOK {
		return string(body)
	}
	return fmt.Sprint(resp.StatusCode)
}
