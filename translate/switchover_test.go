package translate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const importer = `
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
kind: Gateway
metadata: {namespace: shop, name: gw}
spec:
  gatewayClassName: envoy
  listeners: [{name: http, port: 80, protocol: HTTP}, {name: tcp, port: 90, protocol: TCP}]
---
kind: HTTPRoute
metadata: {namespace: shop, name: r}
spec:
  parentRefs: [{name: gw}]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: store, port: 80}]}]
---
kind: TCPRoute
metadata: {namespace: shop, name: r}
spec:
  parentRefs: [{name: gw}]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: store, port: 80}]}]
`

// storeWith returns an exported Service with these endpoints.
func storeWith(endpoints string) string {
	return `
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
kind: ServiceExport
metadata: {namespace: shop, name: store}
---
kind: Service
metadata: {namespace: shop, name: store}
spec: {ports: [{port: 80}]}
---
kind: EndpointSlice
metadata: {namespace: shop, name: store-1, labels: {kubernetes.io/service-name: store}}
ports: [{port: 8080}]
endpoints: [` + endpoints + "]\n"
}

// wantAddresses checks which of some addresses are among the endpoints of each route of the importing Gateway.
func wantAddresses(t *testing.T, when string, among []string, want string, all ...*Compiler) {
	t.Helper()
	found := 0
	for _, r := range assembled(all...).Resources("c1/shop/gw") {
		if r.Type != resource.Endpoints {
			continue
		}
		found++
		text := string(slices.Concat(r.Bytes...))
		got := slices.DeleteFunc(slices.Clone(among), func(a string) bool { return !strings.Contains(text, a) })
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %s has %v, want %s", when, r.Name, got, want)
		}
	}
	if found != 2 {
		t.Fatalf("%s: %d resources with endpoints, want 2", when, found)
	}
}

// TestImportersSwitchOnlyToAGatewayThatIsReady follows east-west Gateways from their creation to their deletion.
func TestImportersSwitchOnlyToAGatewayThatIsReady(t *testing.T) {
	home := New(testConfig())
	home.Apply(parseObjects(t, importer))
	var committed map[record.Key]Put
	config := testConfig()
	config.Cluster, config.Committed = "far", func(k record.Key) []byte { return committed[k].Payload }
	far := New(config)
	far.Apply(parseObjects(t, storeWith("{addresses: [10.0.0.1]}")))
	set := func(name, address, programmed string) {
		events := parseObjects(t, fmt.Sprintf(`
kind: Gateway
metadata: {namespace: fleetgate-system, name: %s}
spec: {gatewayClassName: envoy, listeners: [{name: services, port: 15443, protocol: fleetgate.io/EastWest}]}
status: {addresses: [%s], conditions: [{type: Programmed, status: %q}]}
`, name, address, programmed))
		if programmed == "" {
			events[0].Object = nil
		}
		far.Apply(events)
		committed = far.Records()
	}
	clusters := func(fleet string) (out []string) {
		for _, r := range assembled(home, far).Resources(fleet) {
			if r.Type == resource.Cluster {
				out = append(out, r.Version)
			}
		}
		return out
	}
	const pod, first, moved, second = "10.0.0.1", "192.0.2.1", "192.0.2.2", "192.0.2.3"
	uses := func(when, want string) {
		t.Helper()
		wantAddresses(t, when, []string{pod, first, moved, second}, want, home, far)
	}
	set("a", "", "Unknown")
	uses("the Gateway is new", pod)
	set("a", "{value: "+first+"}", "False")
	uses("it has an address, but no proxy", pod)
	prepared := clusters("c1/shop/gw")
	set("a", "{value: "+first+"}", "True")
	uses("it is programmed", first)
	if now := clusters("c1/shop/gw"); !slices.Equal(now, prepared) {
		t.Error("the switch changes clusters, which would speak the wrong protocol until they are warm")
	}
	set("a", "{value: "+first+"}", "False")
	uses("one of its proxies restarts", first)
	set("a", "{value: "+moved+"}", "True")
	uses("its address changes", moved)
	set("b", "{value: "+second+"}", "False")
	uses("a second one is pending", moved)
	prepared = clusters("c1/shop/gw")
	set("b", "{value: "+second+"}", "True")
	if now := clusters("c1/shop/gw"); !slices.Equal(now, prepared) {
		t.Error("the clusters were not prepared for the identity of the second Gateway")
	}
	uses("there is a second one", moved+" "+second)
	set("b", "{value: "+second+"}", "False")
	uses("a proxy of the second restarts", moved+" "+second)
	if len(clusters("far/fleetgate-system/b")) == 0 {
		t.Error("the second Gateway does not serve the export before it takes over")
	}
	set("a", "", "")
	uses("the first one is deleted", second)
	set("a", "{value: "+first+"}", "False")
	uses("it is created again", second)
	set("b", "", "")
	uses("only a pending one is left", pod)
}

// TestTerminatingPodsAreTheLastResort: an import uses terminating pods only if no cluster has a ready one.
func TestTerminatingPodsAreTheLastResort(t *testing.T) {
	const own, other = "10.0.0.1", "10.1.0.1"
	const ready, leaving, stopped, starting = "{}", "{ready: false, serving: true, terminating: true}",
		"{ready: false, serving: false, terminating: true}", "{ready: false, serving: false}"
	pod := func(address, conditions string) string {
		return storeWith(fmt.Sprintf("{addresses: [%s], conditions: %s}", address, conditions))
	}
	for _, c := range []struct {
		own, other string
		level      int
		want       string
	}{
		{leaving, ready, 0, other}, {ready, leaving, 0, own}, {leaving, starting, 0, own}, {stopped, leaving, 0, other},
		{stopped, starting, 0, ""}, {leaving, starting, 1, ""},
	} {
		wantAddresses(t, fmt.Sprintf("%+v", c), []string{own, other}, c.want,
			compilerOf(t, "c1", c.level, importer+"---"+pod(own, c.own)),
			compilerOf(t, "far", c.level, pod(other, c.other)))
	}
}
