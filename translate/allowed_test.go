// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
)

// refusalOf compiles a Gateway of the class fleetgate with some spec.infrastructure, and returns its problems.
func refusalOf(t *testing.T, level int, objects, infrastructure string) (messages string) {
	t.Helper()
	config := testConfig()
	config.Level = level
	c := New(config)
	c.Apply(parseObjects(t, objects+"\n---\n{kind: Gateway, metadata: {namespace: shop, name: g}, spec: {"+
		"gatewayClassName: fleetgate, listeners: [{name: http, port: 80, protocol: HTTP}], infrastructure: {"+
		infrastructure+"}}}"))
	for _, p := range gatewayRecordIn(t, c, "shop").Problems {
		messages += p.Message
	}
	return messages
}

const bareClass = "kind: GatewayClass\nmetadata: {name: fleetgate}\n" +
	"spec:\n  controllerName: fleetgate.io/gatewayclass-controller\n"

func classWithFleet(spec string) string {
	return bareClass + "  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, namespace: infra, name: base}\n" +
		fleetIn("infra", "base", spec)
}

// between returns the text between two others, or all after the first if the second is missing.
func between(t *testing.T, text, from, to string) string {
	t.Helper()
	_, rest, found := strings.Cut(text, from)
	if !found {
		t.Fatalf("no %q in %q", from, text)
	}
	rest, _, _ = strings.Cut(rest, to)
	return rest
}

func TestThePastedLinesOfARefusalAllowTheGateway(t *testing.T) {
	const asked = `labels: {app: a, "null": b}, annotations: {lbipam.cilium.io/ips: a, metallb.io/address-pool: b}`
	refusal := refusalOf(t, format.Newest, classWithFleet(""), asked)
	pasted := classWithFleet(between(t, refusal, "EnvoyFleet infra/base: ", " ("))
	if got := refusalOf(t, format.Newest, pasted, asked); got != "" {
		t.Errorf("after %s: %s", refusal, got)
	}
	refusal = refusalOf(t, format.Newest, bareClass, asked)
	pasted = bareClass + "  " + between(t, refusal, "spec of the GatewayClass: ", " (") + "\n---\n" +
		between(t, refusal, "created: ", " and this")
	if got := refusalOf(t, format.Newest, pasted, asked); got != "" {
		t.Errorf("after %s: %s", refusal, got)
	}
}

// TestThePastedLabelsChangeNothingElse: other Gateways of the class keep their labels, and gain only the pasted one.
func TestThePastedLabelsChangeNothingElse(t *testing.T) {
	refusal := refusalOf(t, format.Newest, classWithFleet(""), "labels: {app.kubernetes.io/name: a}")
	pasted := classWithFleet(between(t, refusal, "EnvoyFleet infra/base: ", "\n"))
	for key, want := range map[string]bool{"app.kubernetes.io/name": true, "bgp": true, "example.com/team": true,
		"app": false, "app.kubernetes.io/instance": false, "fleetgate.io/fleet": false} {
		if got := refusalOf(t, format.Newest, pasted, "labels: {"+key+": a}"); (got == "") != want {
			t.Errorf("%s after %s: %q", key, refusal, got)
		}
	}
	got := refusalOf(t, format.Newest, classWithFleet("allowed: {labels: [team]}"), "labels: {bgp: a}")
	if !strings.HasSuffix(got, `{labels: ["bgp"]}`) {
		t.Errorf("a list is to gain only the refused key: %q", got)
	}
}

func TestARefusalOffersNoKeyThatIsReplaced(t *testing.T) {
	for _, c := range []struct {
		allowed, asked string
		refused        bool
	}{
		{"", "labels: {app.kubernetes.io/managed-by: Helm}", true},
		{"labels: [a]", "labels: {gateway.networking.k8s.io/gateway-name: a}", true},
		{"", "annotations: {fleetgate.io/gateway: a}", true},
		{"labels: [app.kubernetes.io/*]", "labels: {app.kubernetes.io/managed-by: Helm}", false},
		{"", "labels: {gateway.networking.k8s.io/gateway-name: a}", false},
	} {
		got := refusalOf(t, format.Newest, classWithFleet("allowed: {"+c.allowed+"}"), c.asked)
		if (got != "") != c.refused || c.refused && !strings.HasSuffix(got, "is reserved: remove it") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestARefusalOffersOnlyValidKeys(t *testing.T) {
	for _, key := range []string{`example.com/*`, `a.example/b"], addresses: ["0.0.0.0/0`} {
		got := refusalOf(t, format.Newest, classWithFleet("allowed: {labels: [a]}"),
			fmt.Sprintf("annotations: {%q: a}, labels: {%[1]q: a}", key))
		if strings.Count(got, "is no valid key") != 2 || strings.Contains(got, "infra/base") {
			t.Errorf("%s: %s", key, got)
		}
	}
}

// TestTheLongestRefusalFitsACondition: the Gateway API allows 8 labels and 16 annotations.
func TestTheLongestRefusalFitsACondition(t *testing.T) {
	var entries []string
	for i := range 16 {
		entries = append(entries, fmt.Sprintf("%sa/%063d: a", strings.Repeat("a.", 126), i))
	}
	got := refusalOf(t, format.Newest, classWithFleet("allowed: {labels: [a]}"),
		"annotations: {"+strings.Join(entries, ", ")+"}, labels: {"+strings.Join(entries[:8], ", ")+"}")
	if !strings.HasSuffix(got, `"]}`) || assemble.Limit(got) != got {
		t.Errorf("%d bytes: %s", len(got), got)
	}
}

func TestTheExamplesAllowTheKeysOfTheirPlatforms(t *testing.T) {
	const (
		dns = "external-dns.alpha.kubernetes.io/hostname: a, external-dns.kubernetes.io/ttl: b, "
		aws = "service.beta.kubernetes.io/aws-load-balancer-"

		labels = "labels: {app: a, app.kubernetes.io/name: a, app.kubernetes.io/part-of: a, bgp: a}, "
	)
	for _, c := range []struct{ platform, annotations, refusal string }{
		{"metal", "lbipam.cilium.io/ips: a, io.cilium/lb-ipam-ips: a, metallb.io/address-pool: a, " +
			"metallb.universe.tf/loadBalancerIPs: a, kube-vip.io/loadbalancerIPs: a, service.cilium.io/type: a", ""},
		{"metal", "io.cilium/other: a", `appended to the lists in spec.allowed of EnvoyFleet fleetgate-system/metal: ` +
			`{annotations: ["io.cilium/other"]}`},
		{"eks", aws + "security-groups: a", "does not allow"},
		{"aks", "service.beta.kubernetes.io/azure-allowed-service-tags: a", "does not allow"},
		{"eks", aws + "eip-allocations: a, " + aws + "type: external, " + aws + "scheme: internet-facing", ""},
		{"eks", aws + "scheme: internal", "use another class"},
		{"eks", "eks.amazonaws.com/role-arn: a", "does not allow"},
		{"gke", "networking.gke.io/load-balancer-type: Internal", ""},
		{"gke", "iam.gke.io/gcp-service-account: a", "does not allow"},
		{"aks", `service.beta.kubernetes.io/azure-load-balancer-internal: "true"`, ""},
		{"kind", "", ""},
	} {
		example, err := os.ReadFile("../deploy/examples/platforms/" + c.platform + "-fleet.yaml")
		if err != nil {
			t.Fatal(err)
		}
		got := refusalOf(t, format.Newest, string(example), labels+"annotations: {"+dns+c.annotations+"}")
		if (got == "") != (c.refusal == "") || !strings.Contains(got, c.refusal) {
			t.Errorf("%s with %s: %q, want %q", c.platform, c.annotations, got, c.refusal)
		}
	}
}

func TestLabelsOfEnvoyFleetsNeedTheClassAndTheLevel(t *testing.T) {
	const own = "parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: own}"
	for _, field := range []string{"pod", "service"} {
		labels := field + ": {labels: {app: a}}"
		for _, c := range []struct {
			level             int
			class, own, cause string
		}{
			{format.FleetLabels, labels, "", ""},
			{format.FleetLabels - 1, labels, "", "spec." + field + ".labels of an EnvoyFleet cannot be used until"},
			{format.FleetLabels, "", labels, "can only be set in the EnvoyFleet of a GatewayClass"},
		} {
			got := refusalOf(t, c.level, classWithFleet(c.class)+fleetIn("shop", "own", c.own), own)
			if (got == "") != (c.cause == "") || !strings.Contains(got, c.cause) {
				t.Errorf("%+v: %q", c, got)
			}
		}
	}
}
