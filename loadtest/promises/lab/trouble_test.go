// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// hurries spares the fleets of the example's class the waits for a cloud's load balancer. The CRD of an earlier
// release drops minReadySeconds.
func (b bench) hurries() {
	b.Helper()
	b.appliesText(`{"apiVersion": "fleetgate.io/v1alpha1", "kind": "EnvoyFleet", "metadata": {"name": "lab"},
		"spec": {"minReadySeconds": 0, "drain": {"delay": "5s"}}}`, "--validate=warn")
	b.kubectl("patch", "gc/fleetgate", "--type=merge", "-p", `{"spec": {"parametersRef":
		{"group": "fleetgate.io", "kind": "EnvoyFleet", "name": "lab", "namespace": "default"}}}`)
}

// showsClients gives these fleets a Service that does not hide the addresses of clients from policies.
func (b bench) showsClients() {
	b.Helper()
	b.kubectl("patch", "envoyfleet/lab", "--type=merge", "-p", `{"spec": {"service": {"externalTrafficPolicy": "Local"}}}`)
}

func (b bench) appliesText(manifests string, flags ...string) {
	b.Helper()
	file := filepath.Join(b.TempDir(), "manifests.yaml")
	if err := os.WriteFile(file, []byte(manifests), 0o600); err != nil {
		b.Fatal(err)
	}
	b.kubectl(append([]string{"apply", "-f", file}, flags...)...)
}

// programmedSays waits until the condition Programmed of a Gateway, as "status reason message", contains words.
func (b bench) programmedSays(namespace, gateway string, words ...string) {
	b.Helper()
	const c = `{.status.conditions[?(@.type=="Programmed")]`
	var got string
	defer func() { b.Logf("%s: %s", gateway, got) }()
	b.until(fmt.Sprintf("Gateway %s says %q", gateway, words), func() bool {
		got = b.kubectl("-n", namespace, "get", "gtw", gateway, "-o",
			"jsonpath="+c+".status} "+c+".reason} "+c+".message}")
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(got, w) })
	})
}

// troubled is a Gateway with a class of its own, in a namespace, with the spec of an EnvoyFleet.
const troubled = `
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: %[1]s, namespace: %[2]s, labels: {lab: trouble}}
spec: {replicas: 1, %[3]s}
---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: %[1]s, labels: {lab: trouble}}
spec:
  controllerName: fleetgate.io/gatewayclass-controller
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: %[1]s, namespace: %[2]s}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: %[1]s, namespace: %[2]s, labels: {lab: trouble}}
spec: {gatewayClassName: %[1]s, listeners: [{name: http, protocol: HTTP, port: 80}]}
---
`

// passesOnReasons: Kubernetes' own controllers refuse the pods.
func passesOnReasons(b bench) {
	b.kubectl("create", "namespace", "full")
	b.kubectl("-n", "full", "create", "quota", "none", "--hard=pods=0")
	b.kubectl("-n", "full", "wait", "quota/none", "--for=jsonpath={.status.hard.pods}=0", patience)
	b.appliesText(fmt.Sprintf(troubled, "quota", "full", "kind: Deployment") +
		fmt.Sprintf(troubled, "nowhere", "default", "placement: {nodeSelector: {pool: none}}") +
		fmt.Sprintf(troubled, "private", "default", "image: private.example/none"))
	b.programmedSays("full", "quota", "False NoResources", "FailedCreate", "exceeded quota")
	b.programmedSays("default", "nowhere", "False NoResources", "Unschedulable", "didn't match")
	b.programmedSays("default", "private", "False NoResources", "Image")
	b.kubectl("delete", "gateways,gatewayclasses,envoyfleets", "-A", "-l", "lab=trouble", patience)
	b.kubectl("delete", "deployments,services", "-A", "-l",
		"gateway.networking.k8s.io/gateway-name in (quota,nowhere,private)", "--ignore-not-found")

	// The lab's load balancer never fails, so these are the events of a cloud's.
	service := b.kubectl("get", "service", "-l", ofFleet, "-o",
		`jsonpath=name: {.items[0].metadata.name}, uid: {.items[0].metadata.uid}`)
	event := func(name, fields string) {
		b.appliesText(fmt.Sprintf("apiVersion: v1\nkind: Event\nmetadata: {name: %s}\n"+
			"involvedObject: {kind: Service, namespace: default, %s}\n%s\n", name, service, fields))
	}
	event("failed", "type: Warning\nreason: SyncLoadBalancerFailed\nmessage: mixed protocols")
	b.programmedSays("default", "nginx-gateway", "False", "SyncLoadBalancerFailed: mixed protocols")
	event("ensured", "type: Normal\nreason: EnsuredLoadBalancer")
	b.programmedSays("default", "nginx-gateway", "True")
	b.kubectl("delete", "event", "failed", "ensured")
}

// closedPortsComeLast: a port moves to the front of the Service when its listener gets its certificate.
func closedPortsComeLast(b bench) {
	ports := func(want string) {
		b.until("the Service's ports are "+want, func() bool {
			return b.kubectl("get", "service", "-l", ofFleet, "-o", "jsonpath={..ports[*].port}") == want
		})
	}
	b.kubectl("patch", "gtw", "nginx-gateway", "--type=json", "-p", `[{"op": "add", "path": "/spec/listeners/-", "value":
		{"name": "https", "protocol": "HTTPS", "port": 443, "tls": {"certificateRefs": [{"name": "late"}]}}}]`)
	ports("9090 443")
	b.hasCertificate("late")
	ports("443 9090")
	b.kubectl("patch", "gtw", "nginx-gateway", "--type=json", "-p", `[{"op": "remove", "path": "/spec/listeners/1"}]`)
	ports("9090")
}
