// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"strings"
	"testing"
)

func withDeployment(spec string) string {
	return withProxy("provider: {kubernetes: {envoyDeployment: {" + spec + "}}}")
}

func withPodPatch(spec string) string {
	return withDeployment("patch: {value: {spec: {template: {spec: {" + spec + "}}}}}")
}

// inGateway adds fields to the spec of the first Gateway.
func inGateway(manifests, fields string) string {
	return strings.Replace(manifests, "gatewayClassName:", fields+", gatewayClassName:", 1)
}

func TestGatewaysOfOtherControllers(t *testing.T) {
	beside := func(class string) string {
		return withProxy("concurrency: 2") +
			object("Gateway", "mesh", "gatewayClassName: "+class+", listeners: ["+plainListener+"]") +
			object("HTTPRoute", "inner", "parentRefs: [{name: mesh}], rules: [{"+toWeb+"}]")
	}
	runExamples(t, map[string]example{
		"Cilium": {in: beside("cilium"), lacks: []string{"mesh", "inner"},
			verdicts: verdicts{"gatewayClassName": different}},
		"an unknown class": {in: beside("private"), denies: true},
		"a policy for it": {incomplete: true, lacks: []string{"mesh"},
			in: beside("istio") + object("SecurityPolicy", "p", "targetRef: {kind: Gateway, name: mesh}, "+office)},
		"no other Gateway": {in: strings.Replace(beside("istio"), "Name: own", "Name: istio", 1), denies: true},
	})
}

func TestTLSToBackends(t *testing.T) {
	mutual := withProxy("backendTLS: {clientCertificateRef: {kind: Secret, name: client}}")
	runExamples(t, map[string]example{
		"a certificate": {in: mutual, has: []string{"{name: client, namespace: system}", "kind: ReferenceGrant"}},
		"the Gateway's own": {in: inGateway(mutual, "tls: {backend: {clientCertificateRef: {name: mine}}}"),
			has: []string{"name: mine"}, lacks: []string{"name: client"}},
		"a foreign Secret": {in: withProxy("backendTLS: {clientCertificateRef: {namespace: bank, name: client}}"),
			lacks: []string{"bank"}, incomplete: true},
		"a hostname": {incomplete: true, in: mutual + object("Backend", "far",
			"endpoints: [{fqdn: {hostname: a.test, port: 443}}], tls: {wellKnownCACertificates: System}") +
			object("HTTPRoute", "far", "parentRefs: [{name: edge}], hostnames: [a.test], rules: [{backendRefs: "+
				"[{group: "+envoyGatewayGroup+", kind: Backend, name: far}]}]")},
		"the same versions": {in: withProxy("backendTLS: {minVersion: '1.2', maxVersion: '1.3'}")},
		"other versions":    {in: withProxy("backendTLS: {minVersion: '1.3'}"), incomplete: true},
	})
}

func TestSettingsOfPods(t *testing.T) {
	labelled := withDeployment("pod: {labels: {app: front}}")
	context := func(fields string) string { return withDeployment("container: {securityContext: {" + fields + "}}") }
	hostPort := withPodPatch("containers: [{name: envoy, ports: [{containerPort: 10443, hostPort: 443}]}]")
	runExamples(t, map[string]example{
		"labels": {in: labelled, has: []string{"app: front", "allowed:"}},
		"a label of the Service": {in: inGateway(labelled, "infrastructure: {labels: {app: private}}"),
			has: []string{"app: private"}, incomplete: true},
		"too many labels": {incomplete: true,
			in: withDeployment("pod: {labels: {a: a, b: a, c: a, d: a, e: a, f: a, g: a, h: a, i: a}}")},
		"a restricted context": {verdicts: verdicts{"securityContext": different},
			in: context("runAsNonRoot: true, runAsUser: 65532, privileged: false, capabilities: {drop: [ALL]}")},
		"root":            {in: context("runAsUser: 0"), incomplete: true},
		"a writable root": {in: context("readOnlyRootFilesystem: false"), incomplete: true},
		"a capability":    {in: context("capabilities: {drop: [ALL], add: [NET_ADMIN]}"), incomplete: true},
		"a patch with fields": {has: []string{"name: pull", "memory: 3Gi"},
			in: withPodPatch("dnsPolicy: ClusterFirst, imagePullSecrets: [{name: pull}], " +
				"containers: [{name: envoy, resources: {limits: {memory: 3Gi}}}]")},
		"a patch that removes a limit": {has: []string{"memory: 3Gi"}, lacks: []string{"cpu: null"},
			in: withPodPatch("containers: [{name: envoy, resources: {limits: {cpu: null, memory: 3Gi}}}]")},
		"a host port without a listener": {in: hostPort, lacks: []string{"hostPort"}, incomplete: true},
		"a host port of a high listener": {in: strings.Replace(hostPort, "HTTP, port: 80", "HTTP, port: 10443", 1),
			has: []string{"{port: 10443, hostPort: 443}"}},
	})
}

func TestSettingsOfProxies(t *testing.T) {
	kubernetes := func(spec string) string { return withProxy("provider: {kubernetes: {" + spec + "}}") }
	patched := func(spec string) string { return kubernetes("envoyService: {patch: {value: {spec: {" + spec + "}}}}") }
	runExamples(t, map[string]example{
		"defaults of a Service":  {in: patched("internalTrafficPolicy: Cluster, sessionAffinity: None")},
		"local internal traffic": {in: patched("internalTrafficPolicy: Local"), incomplete: true},
		"one name for two Services": {lacks: []string{"tunnel"}, incomplete: true,
			in: kubernetes("envoyService: {name: tunnel}") +
				object("Gateway", "other", "gatewayClassName: own, listeners: ["+plainListener+"]")},
		"text for a collector": {has: []string{"message: took %DURATION%"}, verdicts: verdicts{"text": different},
			in: withProxy(`telemetry: {accessLog: {settings: [{format: {type: Text, text: "took %DURATION%\n"}, ` +
				"sinks: [{type: OpenTelemetry, openTelemetry: {host: a.test, port: 4317}}]}]}}")},
		"an order of rules with weight 0": {denies: true,
			in: strings.Replace(withProxy("preserveRouteOrder: true"), "web, port: 80", "web, port: 80, weight: 0", 1)},
	})
}

func TestTheClusterIPReachesNoOtherRoute(t *testing.T) {
	routed := func(how string) string {
		return object("BackendTrafficPolicy", "p", "targetRef: {kind: HTTPRoute, name: web}, routingType: "+how)
	}
	runExamples(t, map[string]example{
		"a shared Service": {lacks: []string{"sendTo"}, incomplete: true,
			in: withProxy("routingType: Service") + routed("Endpoint") +
				object("HTTPRoute", "b", "parentRefs: [{name: edge}], hostnames: [b.test], rules: [{"+toWeb+"}]")},
		"no grant": {lacks: []string{"sendTo"}, refused: true, verdicts: verdicts{"spec.rules": lost},
			in: edge(plainListener) + web("backendRefs: [{name: web, namespace: bank, port: 80}]") + routed("Service")},
	})
}
