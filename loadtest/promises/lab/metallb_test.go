// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

var metalLB = neighbour{name: "metallb", module: "go.universe.tf/metallb", pkg: "controller",
	repository: "quay.io/metallb/controller"}

// metalGateway is a Gateway that asks MetalLB for an address in one way.
type metalGateway struct {
	name  string
	class string // "" is that of metal-fleet.yaml
	port  int    // 0 is 80
	spec  string // further fields
	says  []string
}

func annotated(annotations string) string {
	return "infrastructure: {annotations: {" + annotations + "}}"
}

// metalGateways get an address of testdata/metallb.yaml. They are created in this order.
var metalGateways = []metalGateway{
	{name: "plain", says: []string{"[10.151.0."}},
	{name: "pool", spec: annotated("metallb.io/address-pool: public"), says: []string{"[10.151.1."}},
	{name: "old-prefix", spec: annotated("metallb.universe.tf/address-pool: public"), says: []string{"[10.151.1."}},
	{name: "fixed", spec: annotated("metallb.io/loadBalancerIPs: 10.151.0.50"), says: []string{"[10.151.0.50]"}},
	{name: "requested", spec: "addresses: [{value: 10.151.0.60}]", says: []string{"[10.151.0.60]"}},
	{name: "asks-alike", says: []string{"[10.151.0.65]"},
		spec: "addresses: [{value: 10.151.0.65}], " + annotated("metallb.io/loadBalancerIPs: 10.151.0.65")},
	{name: "label-of-class", class: "labelled", says: []string{"[10.151.2."}},
	{name: "for-others", says: []string{"[10.151.0."},
		spec: annotated("external-dns.alpha.kubernetes.io/hostname: shop.example, lbipam.cilium.io/ips: 10.151.0.99")},
	{name: "shared-80", class: "sharing", spec: sharedAddress, says: []string{"[10.151.0.70]"}},
	{name: "shared-81", class: "sharing", port: 81, spec: sharedAddress, says: []string{"[10.151.0.70]"}},
}

var sharedAddress = annotated("metallb.io/loadBalancerIPs: 10.151.0.70, metallb.io/allow-shared-ip: web")

// dualStackGateways are in a cluster whose Services and pools can have both families.
var dualStackGateways = []metalGateway{
	{name: "requested", spec: "addresses: [{value: 10.151.0.60}]", says: []string{"[10.151.0.60]"}},
	{name: "both", class: "dual", says: []string{"[10.151.0.", " fd00:151:1:"}},
	{name: "both-fixed", class: "dual", spec: annotated(`metallb.io/loadBalancerIPs: "10.151.0.50,fd00:151:1::50"`),
		says: []string{"[10.151.0.50 fd00:151:1::50]"}},
}

// refusedByMetalLB are Gateways that get no address, and whose status must give MetalLB's reason.
var refusedByMetalLB = []metalGateway{
	{name: "no-such-pool", spec: annotated("metallb.io/address-pool: typo"), says: []string{"unknown pool"}},
	{name: "taken", spec: "addresses: [{value: 10.151.0.60}]", says: []string{"AllocationFailed"}},
	{name: "asks-twice", says: []string{"can not have both"},
		spec: "addresses: [{value: 10.151.0.80}], " + annotated("metallb.io/loadBalancerIPs: 10.151.0.81")},
	// With externalTrafficPolicy Local, only Services of the same pods can share an address.
	{name: "shared-local", port: 82, spec: sharedAddress, says: []string{"AllocationFailed"}},
}

// TestMeasureMetalLB follows the manual with the examples for bare metal, while MetalLB's controller assigns the
// addresses. Its speakers do not run: the network of the local Kubernetes serves the IPv4 addresses.
func TestMeasureMetalLB(t *testing.T) {
	if !measuring {
		t.Skip("builds MetalLB: make measure runs it")
	}
	t.Run("IPv4", func(t *testing.T) {
		p := startMetal(t, *neighbourRelease, false)
		p.getsAddresses(metalGateways)
		p.passesOnRefusals(refusedByMetalLB)
		// With PreferDualStack, MetalLB would add an IPv6 address and remove it again, without end.
		p.tries("nothing is rewritten when pools have IPv6", func(p platform) { p.addsIPv6ToPools(); p.comesToRest() })
	})
	t.Run("dual stack", func(t *testing.T) {
		p := startMetal(t, *neighbourRelease, true)
		p.getsAddresses(dualStackGateways)
		p.passesOnRefusals([]metalGateway{{name: "one-of-two", class: "dual", spec: "addresses: [{value: 10.151.0.61}]",
			says: []string{"does not match the ipFamily"}}})
		p.tries("nothing is rewritten at rest", platform.comesToRest)
	})
	t.Run("upgrade", func(t *testing.T) {
		p := startMetal(t, lastRelease, false)
		p.step("the Gateway keeps its address and loses no request", func(p platform) {
			y, checkHTTPS := p.servesApplication()
			p.upgradesUnderLoad(y, func() { p.appliesMetalFleet(p.today) })
			p.gatewaySays("nginx-gateway", "["+strings.TrimSuffix(y.address, ":8080")+"]", "Programmed=True")
			checkHTTPS()
		})
		p.getsAddresses(metalGateways[1:2])
	})
}

// startMetal installs MetalLB from its own manifest, and then Fleetgate.
func startMetal(t *testing.T, commit string, dualStack bool) platform {
	p := startPlatform(t, metalLB, commit, 1, func(o *rig.Options) { o.BareMetal, o.DualStack = true, dualStack })
	p.step("MetalLB is installed", func(p platform) {
		p.kubectl("apply", "--server-side", "-f", p.source+"/config/manifests/metallb-native.yaml")
		p.kubectl("-n", "metallb-system", "delete", "daemonset/speaker")
		p.until("MetalLB's webhook admits the pools", func() bool {
			_, err := p.try("apply", "-f", "testdata/metallb.yaml")
			return err == nil
		})
		if dualStack {
			p.addsIPv6ToPools()
		}
	})
	p.step("Fleetgate is installed", func(p platform) {
		p.installs("--values " + p.metalValues())
		if address := p.balancer(); !strings.HasPrefix(address, "10.151.0.") {
			p.Errorf("the replicas have the address %s, want one of the pool default", address)
		}
		p.appliesMetalFleet(p.first)
		p.kubectl("apply", "-f", examples+"app.yaml")
	})
	return p
}

// metalValues returns a copy of metal-values.yaml without the rule that needs three nodes.
func (p platform) metalValues() (file string) {
	var values map[string]any
	p.must(yaml.Unmarshal([]byte(p.text(p.first.deploy+"/examples/platforms/metal-values.yaml")), &values))
	delete(values, "placement")
	delete(values, "spreadVotersBy")
	content, err := yaml.Marshal(values)
	p.must(err)
	file = filepath.Join(p.TempDir(), "values.yaml")
	p.must(os.WriteFile(file, content, 0o600))
	return file
}

func (p platform) addsIPv6ToPools() {
	for i, pool := range []string{"default", "public", "selected"} {
		p.kubectl("-n", "metallb-system", "patch", "ipaddresspool", pool, "--type=json", "-p",
			fmt.Sprintf(`[{"op": "add", "path": "/spec/addresses/-", "value": "fd00:151:%d::/120"}]`, i+1))
	}
}

func (p platform) metalFleet(from distribution, replace ...string) string {
	return p.text(from.deploy+"/examples/platforms/metal-fleet.yaml", append(replace, "192.0.2.0/24", "10.151.0.0/24")...)
}

func (p platform) appliesMetalFleet(from distribution) {
	p.applies(p.metalFleet(from))
	p.wait("gatewayclass/fleetgate", "condition=Accepted")
}

// metalClasses holds each class's changes to the Service in metal-fleet.yaml.
var metalClasses = map[string]string{
	"labelled": "externalTrafficPolicy: Local\n    labels: {example.com/network: edge}",
	"dual":     "externalTrafficPolicy: Local\n    ipFamilyPolicy: RequireDualStack",
	"sharing":  "externalTrafficPolicy: Cluster",
}

// creates applies a Gateway, its class, and a route to the application.
func (p platform) creates(g metalGateway) {
	p.Helper()
	if g.class != "" {
		p.applies(p.metalFleet(p.first, "name: metal,", "name: "+g.class+",", "{name: fleetgate}",
			"{name: "+g.class+"}", "externalTrafficPolicy: Local", metalClasses[g.class]))
	}
	p.applies(fmt.Sprintf(`apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: %[1]s}
spec: {gatewayClassName: %[2]s, listeners: [{name: http, protocol: HTTP, port: %[3]d}], %[4]s}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %[1]s}
spec: {parentRefs: [{name: %[1]s}], rules: [{backendRefs: [{name: nginx-service, port: 8080}]}]}
`, g.name, cmp.Or(g.class, "fleetgate"), cmp.Or(g.port, 80), g.spec))
}

func (p platform) getsAddresses(gateways []metalGateway) {
	for _, g := range gateways {
		p.tries("Gateway "+g.name+" is served at its address", func(p platform) {
			p.creates(g)
			p.gatewaySays(g.name, append(g.says, "Programmed=True")...)
			p.eventually("the welcome page", fmt.Sprint(p.address(g.name), ":", cmp.Or(g.port, 80)), "shop.example",
				isWelcome)
		})
	}
}

func (p platform) passesOnRefusals(gateways []metalGateway) {
	for _, g := range gateways {
		p.tries("Gateway "+g.name+" says why it has no address", func(p platform) {
			p.creates(g)
			p.gatewaySays(g.name, append(g.says, "Programmed=False")...)
		})
	}
}
