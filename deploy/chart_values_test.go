// SPDX-License-Identifier: Apache-2.0

package deploy_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"k8s.io/client-go/util/jsonpath"
)

const podValues = `
imagePullSecrets: [{name: registry}, {name: mirror}]
omitUserIDs: true
commonLabels: {team: platform, tier: common}
commonAnnotations: {owner: ops, helm.sh/resource-policy: delete}
podLabels: {tier: pod}
podAnnotations: {sidecar.istio.io/inject: "false"}
extraArgs: [--log-level=debug]
extraEnv: [{name: FLEETGATE_ACCESS_LOG, value: /dev/stdout}]`

const serviceValues = `
xdsService:
  enabled: true
  labels: {exposed: "true"}
  annotations: {owner: network}
  loadBalancerClass: example.com/lb
  loadBalancerSourceRanges: [10.0.0.0/8, "2001:db8::/32"]
  externalTrafficPolicy: Local
  ipFamilyPolicy: PreferDualStack
  ipFamilies: [IPv4]`

const rateLimitValues = `
rateLimits:
  enabled: true
  address: grpcs://limits.example:8081
  ca: "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----"
  image: registry.example/ratelimit:1
  valkeyImage: registry.example/valkey:2
  replicas: 4
  tlsSecret: limits
  serviceType: LoadBalancer
  serviceAnnotations: {internal: "true"}
  allowFrom: [10.0.0.0/8]`

const firewallValues = `
firewall: {enabled: true, namespaces: [shop], replicas: 3, tlsSecret: waf, rules: "# a\n---\nSecAction \"id:1\""}`

func TestValuesReachTheirFields(t *testing.T) {
	if testing.Short() {
		t.Skip("needs helm, which make tools fetches")
	}
	all := objects(t, output(t, render(t, "namespace: gateways\nrights: {references: [shop]}"+podValues+serviceValues+
		rateLimitValues+firewallValues)))
	const (
		set, service = "StatefulSet gateways/fleetgate", "Service gateways/fleetgate-elsewhere"
		pod          = ".spec.template.spec"
		env          = pod + `.containers[0].env[?(@.name=="FLEETGATE_%s")].value`
		limits       = " gateways/fleetgate-ratelimit"
		firewall     = " gateways/fleetgate-firewall"
	)
	for _, c := range []struct{ object, path, want string }{
		{"Deployment" + firewall, ".spec.replicas", "3"},
		{"Deployment" + firewall, `.spec.template.metadata.annotations.fleetgate\.io/before\.conf`,
			"# a\n---\nSecAction \"id:1\""},
		{"Deployment" + firewall, ".spec.template.metadata.labels.team", "platform"},
		{"Deployment" + firewall, pod + `.volumes[?(@.name=="tls")].secret.secretName`, "waf"},
		{"Deployment" + firewall, pod + `.containers[0].volumeMounts[?(@.name=="tls")].mountPath`, "/tls"},
		{"Deployment" + firewall, pod + ".containers[0].args[-1:]", "--tls-dir=/tls"},
		{"Deployment" + firewall, pod + `.containers[0].ports[?(@.name=="grpc-tls")].containerPort`, "9001"},
		{"Service" + firewall, ".spec.ports[*].port", "9001 9443"},
		{"Service" + firewall, ".spec.ports[1].targetPort", "grpc-tls"},
		{"Service" + firewall, ".spec.ports[1].appProtocol", "fleetgate.io/firewall-tls"},
		{"ReferenceGrant" + firewall + "-for-shop", ".spec.from[0].namespace", "shop"},
		{set, pod + ".imagePullSecrets[*].name", "registry mirror"},
		{set, fmt.Sprintf(env, "PROXY_IMAGE_PULL_SECRET"), "registry,mirror"},
		{set, fmt.Sprintf(env, "ACCESS_LOG"), "/dev/stdout"},
		{set, pod + ".containers[0].args[-1:]", "--log-level=debug"},
		{set, pod + ".securityContext", `{"runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}}`},
		{set, ".spec.template.metadata.labels", `{"app.kubernetes.io/name":"fleetgate","fleetgate.io/serves":"xds",` +
			`"istio.io/dataplane-mode":"none","team":"platform","tier":"pod"}`},
		{set, ".spec.template.metadata.annotations", `{"` + safeToEvict + `":"tmp","sidecar.istio.io/inject":"false"}`},
		// These two cannot change in an upgrade.
		{set, ".spec.selector.matchLabels", `{"app.kubernetes.io/name":"fleetgate"}`},
		{set, ".spec.volumeClaimTemplates[0].metadata", `{"name":"data"}`},
		{"RoleBinding shop/fleetgate-references", ".metadata.labels.team", "platform"},
		{"RoleBinding shop/fleetgate-references", ".subjects[0].namespace", "gateways"},
		{"Namespace <nil>/gateways", ".metadata.annotations", `{"helm.sh/resource-policy":"keep","owner":"ops"}`},
		{service, ".metadata.annotations.owner", "network"},
		{service, ".metadata.labels['exposed','team']", "true platform"},
		{service, ".spec['type','loadBalancerClass','externalTrafficPolicy']", "LoadBalancer example.com/lb Local"},
		{service, ".spec['ipFamilyPolicy','ipFamilies']", `PreferDualStack ["IPv4"]`},
		{service, ".spec.loadBalancerSourceRanges[*]", "10.0.0.0/8 2001:db8::/32"},
		{set, fmt.Sprintf(env, "RATE_LIMIT_SERVICE"),
			"grpcs://limits.example:8081,home=grpcs://fleetgate-ratelimit.gateways.svc:8081"},
		{set, fmt.Sprintf(env, "RATE_LIMIT_CA"), "-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----"},
		{"Deployment" + limits, ".spec.replicas", "4"},
		{"Deployment" + limits, pod + ".topologySpreadConstraints[0].matchLabelKeys[*]", "pod-template-hash"},
		{"Deployment gateways/fleetgate-firewall", pod + ".topologySpreadConstraints[0].matchLabelKeys[*]",
			"pod-template-hash"},
		{"Deployment" + limits, pod + ".containers[0].image", "registry.example/ratelimit:1"},
		{"Deployment" + limits, pod + ".volumes[1].secret.secretName", "limits"},
		{"Deployment gateways/fleetgate-valkey", pod + ".containers[0].image", "registry.example/valkey:2"},
		{"Deployment gateways/fleetgate-valkey", pod + ".imagePullSecrets[*].name", "registry mirror"},
		{"Deployment gateways/fleetgate-valkey", pod + ".securityContext",
			`{"runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}}`},
		{"Service" + limits, ".spec['type','loadBalancerSourceRanges']", `LoadBalancer ["10.0.0.0/8"]`},
		{"Service" + limits, ".metadata.annotations['internal','owner']", "true ops"},
		{"NetworkPolicy" + limits, ".spec.ingress[0].from[1].ipBlock.cidr", "10.0.0.0/8"},
	} {
		var got strings.Builder
		path := jsonpath.New(c.object)
		err := path.Parse("{" + c.path + "}")
		if err == nil {
			err = path.Execute(&got, all[c.object])
		}
		if err != nil || got.String() != c.want {
			t.Errorf("%s has %s = %s (%v), want %s", c.object, c.path, &got, err, c.want)
		}
	}
}

// TestNamespaceWithoutACluster: Argo CD renders the chart without a cluster, and prunes what is no longer in it. So
// only the value namespace may move an installation.
func TestNamespaceWithoutACluster(t *testing.T) {
	if testing.Short() {
		t.Skip("needs helm, which make tools fetches")
	}
	usual := output(t, render(t, "{}"))
	if !bytes.Equal(output(t, render(t, "{}", "-n", "argocd")), usual) {
		t.Error("the namespace of the release changes the objects")
	}
	moved := output(t, render(t, "{namespace: '42'}", "--set", "xdsService.enabled=true"))
	if bytes.Contains(moved, []byte("fleetgate-system")) || bytes.Contains(moved, []byte("namespace: 42")) {
		t.Errorf("not everything is in the namespace that the value names:\n%s", moved)
	}
}
