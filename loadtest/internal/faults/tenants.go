// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/load"
)

const (
	tenantCount = 3
	// userCount is the number of users in a tenant's Secret, not counting the permanent user "keeper". Each new version
	// of the Secret revokes the first of these users.
	userCount = 40
	password  = "open sesame"
	// changeInterval is the pause between two changes in changeSteadily.
	changeInterval = time.Second

	gatewayAPI   = "/apis/gateway.networking.k8s.io/v1"
	policyAPI    = "/apis/fleetgate.io/v1alpha1"
	discoveryAPI = "/apis/discovery.k8s.io/v1"
	coreAPI      = "/api/v1"

	// clientCAName is the ConfigMap with the CA that the Gateway trusts on mutualTLSPort.
	clientCAName = "clients"
)

var tenantRoutes = []string{"site", "door", "vault"}

// tenants writes the Kubernetes objects of one rig. Each tenant has a namespace with three routes on one hostname:
// "site" is always open, "door" gains and loses a policy, and "vault" is always protected. The first tenant's namespace
// also has the Gateway.
type tenants struct {
	cluster    *cluster
	judge      *judge.Judge
	class      string // the name of the GatewayClass
	namespaces []string
	issuer     *load.Issuer
	backends   []*http.Server
	ports      []uint16   // the port of each backend
	tlsPort    uint16     // the port of a backend that needs TLS
	ca         certs.Pair // signs the certificate of that backend, and clientCert
	clientCert tls.Certificate

	writeMu [tenantCount]sync.Mutex // ensures that a tenant's versions are written in order
}

// spreadNamespaces returns names whose hashes are evenly spread, so that they can belong to different shards.
func spreadNamespaces(prefix string) (names []string) {
	const part = math.MaxUint64 / (2 * tenantCount)
	for n := 0; len(names) < tenantCount; n++ {
		if name := fmt.Sprintf("%s-%d-tenant", prefix, n); store.Hash(name)/part == uint64(2*len(names)) {
			names = append(names, name)
		}
	}
	return names
}

func (t *tenants) controllerName() string { return "fleetgate.io/" + t.class }

func tenantHost(tenant int) string { return fmt.Sprintf("t%d.faults.test", tenant) }

func (t *tenants) path(api string, tenant int, resource string) string {
	return api + "/namespaces/" + t.namespaces[tenant] + "/" + resource
}

// create starts the backends, and writes version 1 of everything.
func (t *tenants) create(ctx context.Context) (err error) {
	for n := range judge.BackendCount {
		l, port, err := t.cluster.host.Listen()
		if err != nil {
			return err
		}
		s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprint(w, n)
		})}
		t.backends, t.ports = append(t.backends, s), append(t.ports, port)
		go func() { _ = s.Serve(l) }()
	}
	if err := t.startTLSBackend(); err != nil {
		return err
	}
	var all errgroup.Group
	for tenant := range tenantCount {
		all.Go(func() error { return t.post(ctx, t.objects(tenant)) })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return t.createGateway(ctx)
}

// startTLSBackend creates a CA, and a certificate that serves both a backend and the clients.
func (t *tenants) startTLSBackend() (err error) {
	from, until := time.Now().Add(-time.Hour), time.Now().Add(year)
	t.ca, err = certs.New(&x509.Certificate{Subject: pkix.Name{CommonName: "tenants"}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	if err != nil {
		return err
	}
	leaf, err := certs.New(&x509.Certificate{DNSNames: []string{disposableHost}, NotBefore: from, NotAfter: until},
		&t.ca.Certificate)
	if err != nil {
		return err
	}
	l, port, err := t.cluster.host.Listen()
	if err != nil {
		return err
	}
	s := &http.Server{Handler: t.backends[0].Handler, ErrorLog: log.New(io.Discard, "", 0),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{leaf.Certificate}}}
	t.backends, t.tlsPort, t.clientCert = append(t.backends, s), port, leaf.Certificate
	go func() { _ = s.ServeTLS(l, "", "") }()
	return nil
}

func (t *tenants) caBundle(tenant int, name string) object {
	return object{t.path(coreAPI, tenant, "configmaps"), fmt.Sprintf(
		`{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {ca.crt: %q}}`, name, t.ca.PEM)}
}

func (t *tenants) gatewayPath() string { return t.path(gatewayAPI, 0, "gateways/web") }

// object holds the API path of a collection, and a manifest to create in that collection.
type object [2]string

func (t *tenants) post(ctx context.Context, objects []object) error {
	for _, o := range objects {
		if err := t.cluster.do(ctx, "POST", o[0], o[1], nil); err != nil {
			return err
		}
	}
	return nil
}

func (t *tenants) createGateway(ctx context.Context) (err error) {
	if t.issuer, err = load.NewIssuer(); err != nil {
		return err
	}
	c, err := t.issuer.Issue("*.faults.test")
	if err != nil {
		return err
	}
	return t.post(ctx, []object{
		{t.path(coreAPI, 0, "secrets"), fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: tls},
  type: kubernetes.io/tls, stringData: {tls.crt: %q, tls.key: %q}}`, c.PEM, c.Key)},
		t.caBundle(0, clientCAName),
		{gatewayAPI + "/gatewayclasses", fmt.Sprintf(`{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass,
  metadata: {name: %s}, spec: {controllerName: %s}}`, t.class, t.controllerName())},
		{t.path(gatewayAPI, 0, "gateways"), fmt.Sprintf(`{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway,
  metadata: {name: web}, spec: {gatewayClassName: %s, listeners: [
    {name: http, protocol: HTTP, port: %d, allowedRoutes: {namespaces: {from: All}}},
    {name: https, protocol: HTTPS, port: %d, allowedRoutes: {namespaces: {from: All}},
      tls: {certificateRefs: [{name: tls}]}},
    {name: mutual, protocol: HTTPS, port: %[4]d, tls: {certificateRefs: [{name: tls}]}}],
  tls: {frontend: {default: {}, perPort: [
    {port: %[4]d, tls: {validation: {caCertificateRefs: [{group: "", kind: ConfigMap, name: %s}]}}}]}}}}`,
			t.class, httpPort, httpsPort, mutualTLSPort, clientCAName)},
	})
}

// serviceObjects returns the namespace of a tenant, and its Service with an endpoint.
func (t *tenants) serviceObjects(tenant int) []object {
	return append([]object{{coreAPI + "/namespaces", fmt.Sprintf(`{apiVersion: v1, kind: Namespace, metadata: {name: %s}}`,
		t.namespaces[tenant])}}, t.service(tenant, "app", t.ports[1])...)
}

// service returns a Service and its EndpointSlice, which leads to a port of the cluster's host.
func (t *tenants) service(tenant int, name string, port uint16) []object {
	return []object{
		{t.path(coreAPI, tenant, "services"), fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {name: %s},
  spec: {clusterIP: None, ports: [{name: http, port: 80}]}}`, name)},
		{t.path(discoveryAPI, tenant, "endpointslices"), fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice,
  metadata: {name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}}, addressType: IPv4,
  endpoints: [{addresses: [%s]}], ports: %s}`, name, t.cluster.host.IP, slicePorts(port))},
	}
}

func (t *tenants) objects(tenant int) []object {
	all := append(t.serviceObjects(tenant),
		object{t.path(coreAPI, tenant, "secrets"), fmt.Sprintf(`{apiVersion: v1, kind: Secret, metadata: {name: users},
  stringData: {auth: %q}}`, htpasswd(1))},
		t.policy(tenant, "vault", "vault"))
	if judge.RequiresPassword(tenant, 1) {
		all = append(all, t.policy(tenant, judge.ToggledPolicyName(1), "door"))
	}
	for _, route := range tenantRoutes {
		all = append(all, object{t.path(gatewayAPI, tenant, "httproutes"), fmt.Sprintf(
			`{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s},
  spec: {parentRefs: [{namespace: %s, name: web}], hostnames: [%s], rules: %s}}`,
			route, t.namespaces[0], tenantHost(tenant), routeRules(tenant, route, 1))})
	}
	return all
}

// createQuietTenant creates a Service with one endpoint in a cluster. All rigs read the Service, and no rig changes it.
func createQuietTenant(ctx context.Context, c *cluster) error {
	t := &tenants{cluster: c, namespaces: []string{quietClusterName}, ports: make([]uint16, judge.BackendCount)}
	t.ports[1] = httpPort
	return t.post(ctx, t.serviceObjects(0))
}

func routePath(route string) string { return "/" + strings.TrimPrefix(route, "site") }

func routeRules(tenant int, route string, version int) string {
	return fmt.Sprintf(`[{"matches": [{"path": {"value": %q}}], "backendRefs": [{"name": "app", "port": 80}],
  "filters": [{"type": "ResponseHeaderModifier", "responseHeaderModifier": {"set": [
    {"name": "x-route", "value": "%d %s"}, {"name": "x-version", "value": "%d"}]}}]}]`,
		routePath(route), tenant, route, version)
}

func slicePorts(port uint16) string { return fmt.Sprintf(`[{"name": "http", "port": %d}]`, port) }

func (t *tenants) policy(tenant int, name, route string) object {
	return t.policyWithSecret(tenant, name, route, "users")
}

func (t *tenants) policyWithSecret(tenant int, name, route, secret string) object {
	return object{t.path(policyAPI, tenant, "accesspolicies"), fmt.Sprintf(`{apiVersion: fleetgate.io/v1alpha1,
  kind: AccessPolicy, metadata: {name: %s}, spec: {authentication: {basic: {secretRef: {name: %s}}},
    targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %s}]}}`, name, secret, route)}
}

func userName(n int) string { return fmt.Sprint("user", n) }

// htpasswd uses the cheapest hash, since the passwords protect nothing.
func htpasswd(version int) string {
	sum := sha1.Sum([]byte(password))
	hash := ":{SHA}" + base64.StdEncoding.EncodeToString(sum[:]) + "\n"
	text := "keeper" + hash
	for n := range userCount {
		text += userName(version+n) + hash
	}
	return text
}

// change writes the next version of a tenant's setting. It does nothing if the judge could not distinguish that version
// from earlier versions.
func (t *tenants) change(ctx context.Context, f judge.TenantSetting) error {
	t.writeMu[f.Tenant].Lock()
	defer t.writeMu[f.Tenant].Unlock()
	version, ok := t.judge.BeginWrite(f)
	if !ok {
		return nil
	}
	if err := t.writeVersion(ctx, f, version); err != nil {
		return fmt.Errorf("changing %s: %w", f, err)
	}
	t.judge.EndWrite(f, version, time.Now())
	return nil
}

func (t *tenants) writeVersion(ctx context.Context, f judge.TenantSetting, version int) error {
	patch := func(api, name, body string) error {
		return t.cluster.do(ctx, "PATCH", t.path(api, f.Tenant, name), body, nil)
	}
	switch {
	case f.Setting == judge.Route:
		return patch(gatewayAPI, "httproutes/site", `{"spec": {"rules": `+routeRules(f.Tenant, "site", version)+`}}`)
	case f.Setting == judge.Endpoint:
		return patch(discoveryAPI, "endpointslices/app", `{"ports": `+slicePorts(t.ports[version%judge.BackendCount])+`}`)
	case f.Setting == judge.Passwords:
		auth, _ := json.Marshal([]byte(htpasswd(version))) // as base64
		return patch(coreAPI, "secrets/users", fmt.Sprintf(`{"data": {"auth": %s}}`, auth))
	case judge.RequiresPassword(f.Tenant, version):
		return t.post(ctx, []object{t.policy(f.Tenant, judge.ToggledPolicyName(version), "door")})
	}
	return t.cluster.do(ctx, "DELETE",
		t.path(policyAPI, f.Tenant, "accesspolicies/"+judge.ToggledPolicyName(version-1)), "", nil)
}

// changeAll changes the given settings of every tenant.
func (t *tenants) changeAll(ctx context.Context, settings ...judge.Setting) (err error) {
	for _, s := range settings {
		for tenant := range tenantCount {
			err = errors.Join(err, t.change(ctx, judge.TenantSetting{Tenant: tenant, Setting: s}))
		}
	}
	return err
}

// changeSteadily changes a route or an endpoint at a steady rate, until ctx is cancelled or a write fails. It picks the
// tenants round-robin. The leader weighs tenants by their rate of changes, so a random choice would make it move
// shards.
func (t *tenants) changeSteadily(ctx context.Context) error {
	for n := 0; pause(ctx, changeInterval); n++ {
		f := judge.TenantSetting{Tenant: n % tenantCount, Setting: judge.Settings[n%2]}
		if err := t.change(ctx, f); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// remove stops the backends and deletes the rig's objects, which would otherwise cause findings in a later rig that
// reads all namespaces.
func (t *tenants) remove(ctx context.Context) {
	for _, s := range t.backends {
		_ = s.Close()
	}
	for tenant := range t.namespaces {
		for _, o := range []object{{policyAPI, "accesspolicies"}, {gatewayAPI, "httproutes"},
			{gatewayAPI, "backendtlspolicies"}, {gatewayAPI, "referencegrants"}, {gatewayAPI, "gateways"},
			{coreAPI, "pods"}, {"/apis/apps/v1", "deployments"}} {
			_ = t.cluster.do(ctx, "DELETE", t.path(o[0], tenant, o[1]), "", nil)
		}
	}
}
