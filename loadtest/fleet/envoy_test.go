// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestProxyBehavesAsEnvoy records the stream of a real Envoy and replays the responses to a simulated proxy. Both must
// send the same requests and end with the same configuration.
func TestProxyBehavesAsEnvoy(t *testing.T) {
	for _, scoped := range []string{"Off", "On"} {
		t.Run("scoped routes "+scoped, func(t *testing.T) { behavesAsEnvoy(t, scoped) })
	}
}

func behavesAsEnvoy(t *testing.T, scoped string) {
	program := build(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	manifests := filepath.Join(t.TempDir(), "manifests")
	save(t, manifests, "gateway.yaml", gateway(t, scoped))
	save(t, manifests, "a.yaml", route("a", "127.0.0.1"))
	port := freeport.Take(t)
	save(t, manifests, "tenants.yaml", tenants(port, 0, 17))
	g, err := local.Start(ctx, local.Config{Program: program, Manifests: []string{manifests}, State: t.TempDir()})
	must(t, err)
	defer func() { must(t, g.Stop()) }()
	tap := startTap(ctx, t, g.Proxies, g.Replicas[0].XDS, identity)
	dump := startEnvoy(t, g, tap.address)

	tap.until("the first route is live", all(sent(resource.Route, "a.example"), sent(resource.Secret, ""),
		sent(resource.Route, "t16.example"), sent(resource.Route, resource.DirectoryName("")), answered))
	save(t, manifests, "tenant.yaml", tenants(port, 17, 18))
	tap.until("another tenant is live", all(sent(resource.Route, "tenant-17"), answered))
	save(t, manifests, "b.yaml", route("b", "127.0.0.1"))
	tap.until("a second route is live", all(sent(resource.Route, "b.example"), answered))
	save(t, manifests, "b.yaml", route("b", "127.0.0.2"))
	tap.until("an endpoint has changed", all(sent(resource.Endpoints, "127.0.0.2"), answered))
	inject(t, tap)
	must(t, os.Remove(filepath.Join(manifests, "a.yaml")))
	tap.until("the first route and its cluster are gone", all(removed(resource.Cluster, "/a/"), answered))
	tap.reconnect()
	save(t, manifests, "c.yaml", route("c", "127.0.0.1"))
	tap.lockWhen("the Envoy has a third route", all(sent(resource.Route, "c.example"), answered))
	defer tap.mu.Unlock()
	want := dump()

	r := &replay{responses: tap.streams, done: make(chan struct{})}
	f, err := New(Config{
		Addresses: []string{serve(t, g.Proxies, r)}, ServerName: local.ServerName, Authority: g.Proxies,
		Gateway: identity, Size: 1,
	})
	must(t, err)
	f.Start()
	defer f.Close()
	select {
	case <-r.done:
	case <-ctx.Done():
		t.Errorf("the simulated proxy does not answer: %s", f.describe())
	}
	if len(r.header[xds.DirectoryHeader]) == 0 {
		t.Error("the simulated proxy does not ask for directories")
	}
	for i := range tap.streams {
		if diff := cmp.Diff(said(tap.streams[i]), said(r.said[i])); diff != "" {
			t.Errorf("stream %d: Envoy (-) and the simulated proxy (+) differ:\n%s", i+1, diff)
		}
	}
	if diff := cmp.Diff(want, configuration(t, f.proxies[0].current())); diff != "" {
		t.Errorf("the configurations of Envoy (-) and the simulated proxy (+) differ:\n%s", diff)
	}
	if t.Failed() {
		t.Logf("Envoy and the replica:\n%s", strings.Join(transcript(tap.streams), "\n"))
	}
}

// configuration returns the resource versions that a simulated proxy uses, in the form that dumped returns for Envoy.
func configuration(t *testing.T, s *state) map[string]string {
	out := map[string]string{}
	for _, r := range s.uses() {
		switch r.Type {
		case resource.Cluster, resource.Route, resource.Secret:
			out[short(resource.URLs[r.Type])+" "+r.Name] = r.Version
		case resource.Listener:
			var l listenerv3.Listener
			must(t, proto.Unmarshal(r.Bytes, &l))
			out["Listener "+r.Name] = ""
			for _, chain := range l.FilterChains {
				out["Listener "+r.Name] += chain.Name + " "
			}
		}
	}
	return out
}

// said returns the requests of a proxy on a stream, in order for each type. The order between types depends on timing.
func said(stream []exchange) map[string][]string {
	out := map[string][]string{}
	for _, e := range stream {
		if r := e.request; r != nil {
			out[short(r.TypeUrl)] = append(out[short(r.TypeUrl)], describe(r))
		}
	}
	slices.Sort(out[short(resource.URLs[resource.Extension])]) // Envoy subscribes in the order of the filter chains
	return out
}

var identity = xds.Identity{Cluster: local.Cluster, Namespace: "default", Gateway: "gw", Proxy: "proxy-"}

// inject sends responses that no replica would send. Envoy rejects most of them.
func inject(t *testing.T, p *tap) {
	host := func(name, domain string, routes ...*routev3.Route) *routev3.VirtualHost {
		return &routev3.VirtualHost{Name: name, Domains: []string{domain}, Routes: routes}
	}
	routes := func(hosts ...*routev3.VirtualHost) *routev3.RouteConfiguration {
		return &routev3.RouteConfiguration{Name: p.firstName(resource.Route), VirtualHosts: hosts}
	}
	negative := &clusterv3.Cluster{Name: "negative", ConnectTimeout: durationpb.New(-time.Second)}
	bare := &clusterv3.Cluster{Name: "bare", ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_EDS}}
	ambiguous := &listenerv3.Listener{
		Name: "ambiguous", Address: address("127.0.0.1"),
		FilterChains: []*listenerv3.FilterChain{{Name: "one"}, {Name: "two"}},
	}
	regex := &routev3.Route{
		Match: &routev3.RouteMatch{PathSpecifier: &routev3.RouteMatch_SafeRegex{
			SafeRegex: &matcherv3.RegexMatcher{Regex: "(a"},
		}},
		Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: 200}},
	}
	endpoint := &endpointv3.LbEndpoint{HostIdentifier: &endpointv3.LbEndpoint_Endpoint{
		Endpoint: &endpointv3.Endpoint{Address: address("nowhere")},
	}}
	endpoints := &endpointv3.ClusterLoadAssignment{
		ClusterName: p.firstName(resource.Endpoints),
		Endpoints:   []*endpointv3.LocalityLbEndpoints{{LbEndpoints: []*endpointv3.LbEndpoint{endpoint}}},
	}
	for i, c := range []struct {
		typ       resource.Type
		resources []proto.Message
	}{
		{resource.Cluster, []proto.Message{static("good"), negative}},
		{resource.Cluster, []proto.Message{static("good"), bare}},
		{resource.Listener, []proto.Message{ambiguous}},
		{resource.Route, []proto.Message{routes(host("one", "x"), host("two", "x"))}},
		{resource.Route, []proto.Message{routes(host("one", "x"), host("one", "y"))}}, // accepted
		{resource.Route, []proto.Message{routes(host("one", "x", regex))}},
		{resource.Endpoints, []proto.Message{endpoints}},
	} {
		r := respond(t, c.typ, fmt.Sprint(injected, i), c.resources...)
		must(t, p.respond(p.ctx, r))
		p.until("Envoy answers "+r.Nonce, answered)
	}
}

// respond creates a response. The nonce is also the version of the resources.
func respond(t *testing.T, typ resource.Type, nonce string,
	resources ...proto.Message) *discovery.DeltaDiscoveryResponse {
	r := &discovery.DeltaDiscoveryResponse{TypeUrl: resource.URLs[typ], Nonce: nonce}
	for _, m := range resources {
		packed, err := anypb.New(m)
		must(t, err)
		r.Resources = append(r.Resources, &discovery.Resource{Name: nameOf(m), Version: nonce, Resource: packed})
	}
	return r
}

func static(name string) *clusterv3.Cluster {
	return &clusterv3.Cluster{Name: name, ConnectTimeout: durationpb.New(time.Second)}
}

func address(host string) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address: host, PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: 1}}}}
}

func nameOf(m proto.Message) string {
	if e, ok := m.(*endpointv3.ClusterLoadAssignment); ok {
		return e.ClusterName
	}
	return m.(interface{ GetName() string }).GetName()
}

// firstName returns the name of the first resource of a type that was sent.
func (p *tap) firstName(t resource.Type) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.streams[0] {
		if r := e.response; r != nil && r.TypeUrl == resource.URLs[t] && len(r.Resources) > 0 {
			return r.Resources[0].Name
		}
	}
	return ""
}

func all(conditions ...func([]exchange) bool) func([]exchange) bool {
	return func(es []exchange) bool {
		return !slices.ContainsFunc(conditions, func(ok func([]exchange) bool) bool { return !ok(es) })
	}
}

// answered reports whether the Envoy has answered all responses.
func answered(es []exchange) bool {
	open := map[string]bool{}
	for _, e := range es {
		if e.response != nil {
			open[e.response.Nonce] = true
		} else {
			delete(open, e.request.ResponseNonce)
		}
	}
	return len(open) == 0
}

// sent returns a condition that holds when a resource that contains text has been sent.
func sent(t resource.Type, text string) func([]exchange) bool {
	return func(es []exchange) bool {
		return slices.ContainsFunc(es, func(e exchange) bool {
			return e.response != nil && e.response.TypeUrl == resource.URLs[t] &&
				slices.ContainsFunc(e.response.Resources, func(r *discovery.Resource) bool {
					return strings.Contains(string(r.Resource.Value), text)
				})
		})
	}
}

// removed returns a condition that holds when a resource whose name contains part has been removed.
func removed(t resource.Type, part string) func([]exchange) bool {
	return func(es []exchange) bool {
		return slices.ContainsFunc(es, func(e exchange) bool {
			return e.response != nil && e.response.TypeUrl == resource.URLs[t] &&
				slices.ContainsFunc(e.response.RemovedResources,
					func(name string) bool { return strings.Contains(name, part) })
		})
	}
}

// transcript formats streams as text.
func transcript(streams [][]exchange) (out []string) {
	for i, s := range streams {
		out = append(out, fmt.Sprintf("stream %d", i+1))
		for _, e := range s {
			if r := e.request; r != nil {
				out = append(out, "> "+describe(r))
				continue
			}
			line := "< " + short(e.response.TypeUrl) + " " + e.response.Nonce
			for _, r := range e.response.Resources {
				line += " " + r.Name
			}
			for _, name := range e.response.RemovedResources {
				line += " -" + name
			}
			out = append(out, line)
		}
	}
	return out
}

// describe formats a request as text.
func describe(r *discovery.DeltaDiscoveryRequest) string {
	out := short(r.TypeUrl)
	for _, name := range slices.Sorted(slices.Values(r.ResourceNamesSubscribe)) {
		out += " +" + name
	}
	for _, name := range slices.Sorted(slices.Values(r.ResourceNamesUnsubscribe)) {
		out += " -" + name
	}
	for _, name := range slices.Sorted(maps.Keys(r.InitialResourceVersions)) {
		out += " " + name + "=" + r.InitialResourceVersions[name]
	}
	switch {
	case r.ErrorDetail != nil:
		out += " NACK " + r.ResponseNonce
	case r.ResponseNonce != "":
		out += " ACK " + r.ResponseNonce
	}
	return out
}

func short(url string) string { return url[strings.LastIndexByte(url, '.')+1:] }

// startEnvoy runs an Envoy until the test ends. The returned function reads the names and versions of the resources
// that it uses.
func startEnvoy(t *testing.T, g *local.Group, address string) func() map[string]string {
	dir := t.TempDir()
	_, _, err := g.Proxies.Issue(dir, "proxy", nil, []string{identity.URI().String()}, true, false)
	must(t, err)
	socket := filepath.Join(dir, "admin.sock")
	text, err := xds.Bootstrap(xds.BootstrapConfig{
		ProxyID: identity.Proxy, FleetCluster: identity.Fleet(), XDSAddresses: []string{address}, AdminPath: socket,
		CertFile: filepath.Join(dir, "proxy.crt"), KeyFile: filepath.Join(dir, "proxy.key"),
		CAFile: g.Proxies.CertFile(), ServerName: local.ServerName,
	})
	must(t, err)
	realenvoy.Start(t, string(text), "")
	client := &http.Client{Transport: &http.Transport{DialContext: func(
		ctx context.Context, _, _ string,
	) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}}
	return func() map[string]string {
		resp, err := client.Get("http://admin/config_dump")
		must(t, err)
		defer func() { _ = resp.Body.Close() }()
		return dumped(t, resp.Body)
	}
}

// dumped parses the versions of the resources that an Envoy uses from its config_dump. For a listener it
// returns the filter chains, because Envoy keeps showing the old version if only these have changed.
func dumped(t *testing.T, dump io.Reader) map[string]string {
	type entry struct {
		Version  string `json:"version_info"`
		Name     string
		Cluster  struct{ Name string }
		Listener struct {
			Chains []struct{ Name string } `json:"filter_chains"`
		}
		Route struct{ Name string } `json:"route_config"`
	}
	var all struct {
		Configs []struct {
			Clusters  []entry `json:"dynamic_active_clusters"`
			Routes    []entry `json:"dynamic_route_configs"`
			Secrets   []entry `json:"dynamic_active_secrets"`
			Listeners []struct {
				Name   string
				Active *entry `json:"active_state"`
			} `json:"dynamic_listeners"`
		}
	}
	must(t, json.NewDecoder(dump).Decode(&all))
	out := map[string]string{}
	for _, c := range all.Configs {
		for _, e := range c.Clusters {
			out["Cluster "+e.Cluster.Name] = e.Version
		}
		for _, e := range c.Routes {
			out["RouteConfiguration "+e.Route.Name] = e.Version
		}
		for _, e := range c.Secrets {
			out["Secret "+e.Name] = e.Version
		}
		for _, l := range c.Listeners {
			if l.Active != nil {
				out["Listener "+l.Name] = ""
				for _, chain := range l.Active.Listener.Chains {
					out["Listener "+l.Name] += chain.Name + " "
				}
			}
		}
	}
	return out
}

// binDir is the temporary directory of a fleetgate binary; "" = not built yet.
var binDir string

func TestMain(m *testing.M) {
	code := m.Run()
	_ = os.RemoveAll(binDir)
	os.Exit(code)
}

// build returns the path of a fleetgate binary that all tests share.
func build(t testing.TB) string {
	if binDir == "" {
		var err error
		binDir, err = os.MkdirTemp("", "fleetgate-")
		must(t, err)
		_, err = kubebuild.Command(t.Context(), "fleetgate", binDir)
		must(t, err)
	}
	return filepath.Join(binDir, "fleetgate")
}

// save replaces a manifest atomically.
func save(t testing.TB, dir, name, text string) {
	must(t, os.MkdirAll(dir, 0o755))
	must(t, os.WriteFile(filepath.Join(dir, "."+name), []byte(text), 0o644))
	must(t, os.Rename(filepath.Join(dir, "."+name), filepath.Join(dir, name)))
}

// gateway returns a manifest of a Gateway with an HTTP and an HTTPS listener.
func gateway(t testing.TB, scoped string) string {
	dir := t.TempDir()
	authority, err := pki.NewAuthority(dir, "web")
	must(t, err)
	certFile, keyFile, err := authority.Issue(dir, "server", []string{"*.example"}, nil, false, true)
	must(t, err)
	cert, err := os.ReadFile(certFile)
	must(t, err)
	key, err := os.ReadFile(keyFile)
	must(t, err)
	return fmt.Sprintf(`apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: edge, namespace: default}
---
apiVersion: v1
kind: Secret
metadata: {name: web, namespace: default}
type: kubernetes.io/tls
data: {tls.crt: %s, tls.key: %s}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: gw, namespace: default}
spec:
  gatewayClassName: envoy
  allowedListeners: {namespaces: {from: Same}}
  listeners:
  - {name: http, protocol: HTTP, port: %d}
  - {name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: web}]}}
---
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: edge, namespace: default}
spec: {scopedRoutes: %q}
`, base64.StdEncoding.EncodeToString(cert), base64.StdEncoding.EncodeToString(key), freeport.Take(t),
		freeport.Take(t), scoped)
}

// tenants returns the manifests of ListenerSets that share an HTTPS port.
func tenants(port, from, to int) (text string) {
	for i := from; i < to; i++ {
		text += fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: tenant-%[1]d, namespace: default}
spec:
  parentRef: {name: gw}
  listeners:
  - {name: web, protocol: HTTPS, port: %[2]d, hostname: t%[1]d.example, tls: {certificateRefs: [{name: web}]}}
`, i, port)
	}
	return text
}

func route(name, address string) string {
	return strings.NewReplacer("NAME", name, "ADDRESS", address).Replace(`apiVersion: v1
kind: Service
metadata: {name: NAME, namespace: default}
spec: {ports: [{port: 8080}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: NAME-1, namespace: default, labels: {kubernetes.io/service-name: NAME}}
addressType: IPv4
ports: [{port: 8080, protocol: TCP}]
endpoints: [{addresses: [ADDRESS], conditions: {ready: true}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: NAME, namespace: default}
spec:
  parentRefs: [{name: gw}]
  hostnames: [NAME.example]
  rules: [{backendRefs: [{name: NAME, port: 8080}]}]
`)
}
