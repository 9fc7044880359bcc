// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"maps"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	noNotice       = "!=False|!" + record.ConditionSettingsLimited
	hasNotice      = "!=False|" + record.ConditionSettingsLimited + "=True|"
	importedApp    = "app, group: multicluster.x-k8s.io, kind: ServiceImport"
	exportOfApp    = "---\napiVersion: multicluster.x-k8s.io/v1beta1\nkind: ServiceExport\nmetadata: {name: app}\n"
	onlyForOutside = "it concerns only node ports, load balancers and external addresses, which proxies never call"
)

// serviceFields says how each field of a Service is treated. A field either has a test that shows it, or the reason why
// it has no bearing on the traffic of routes.
var serviceFields = map[string]struct {
	treatment string
	shownBy   func(*testing.T)
}{
	"Ports":                    {"honoured", TestRandomRenamingsOfPorts},
	"Ports.Name":               {"honoured: it selects the port of the slices", TestRandomRenamingsOfPorts},
	"Ports.Port":               {"honoured", TestRandomRenamingsOfPorts},
	"Ports.TargetPort":         {"honoured through the slices", TestRandomRenamingsOfPorts},
	"Ports.Protocol":           {"honoured, and refused if it is not the route's", TestFieldsOfServicesThatChoosePods},
	"Ports.AppProtocol":        {"honoured, refused or noticed", TestEveryAppProtocolWorksOrIsReported},
	"Selector":                 {"honoured through the slices", TestRandomRenamingsOfPorts},
	"PublishNotReadyAddresses": {"honoured through the slices", TestFieldsOfServicesThatChoosePods},
	"TrafficDistribution":      {"honoured through the slices' hints", TestADeadPodNearbyIsAvoided},
	"ClusterIP":                {"honoured with sendTo", TestSendToClusterIP},
	"ClusterIPs":               {"honoured with sendTo: the first is ClusterIP", TestSendToClusterIP},
	"IPFamilies":               {"honoured: the first is preferred", TestFieldsOfServicesThatChoosePods},
	"IPFamilyPolicy":           {"honoured through IPFamilies", TestFieldsOfServicesThatChoosePods},
	"Type":                     {"refused if it is ExternalName", TestFieldsOfServicesThatChoosePods},
	"ExternalName":             {"refused", TestFieldsOfServicesThatChoosePods},
	"SessionAffinity":          {"noticed", TestSessionAffinityIsNoticed},
	"SessionAffinityConfig":    {"noticed with SessionAffinity, which it requires", TestSessionAffinityIsNoticed},
	"InternalTrafficPolicy":    {"noticed", TestInternalTrafficPolicyIsNoticed},

	"Ports.NodePort":                {treatment: onlyForOutside},
	"AllocateLoadBalancerNodePorts": {treatment: onlyForOutside},
	"ExternalIPs":                   {treatment: onlyForOutside},
	"ExternalTrafficPolicy":         {treatment: onlyForOutside},
	"HealthCheckNodePort":           {treatment: onlyForOutside},
	"LoadBalancerClass":             {treatment: onlyForOutside},
	"LoadBalancerIP":                {treatment: onlyForOutside},
	"LoadBalancerSourceRanges":      {treatment: onlyForOutside},
}

func TestEveryFieldOfAServiceHasATreatment(t *testing.T) {
	rest := maps.Clone(serviceFields)
	for prefix, of := range map[string]any{"": corev1.ServiceSpec{}, "Ports.": corev1.ServicePort{}} {
		for field := range reflect.TypeOf(of).Fields() {
			name := prefix + field.Name
			if row := rest[name]; row.shownBy == nil && row.treatment != onlyForOutside {
				t.Errorf("honour, refuse or notice %s, and name the test for that in serviceFields", name)
			}
			delete(rest, name)
		}
	}
	for name := range rest {
		t.Errorf("a Service has no field %s", name)
	}
}

func withSpec(service, fields string) string {
	return strings.Replace(service, "spec: {", "spec: {"+fields+", ", 1)
}

func withPortField(service, field string) string {
	return strings.Replace(service, "port: 80}", "port: 80, "+field+"}", 1)
}

func TestFieldsOfServicesThatChoosePods(t *testing.T) {
	t.Parallel()
	service := podService("app", newPod(t, "a"))
	// Nothing listens at the port of the slice for IPv6.
	inIPv6 := strings.NewReplacer("IPv4", "IPv6", "127.0.0.1", `"::1"`).Replace(
		podService("app", &testPod{name: "six", port: freeport.Take(t), hints: "null"}))
	dualStack := func(families string) string {
		return inIPv6 + withSpec(service, "ipFamilyPolicy: RequireDualStack, ipFamilies: "+families)
	}
	r := start(t, service+routeToService("app", "app"))
	for _, c := range []struct{ manifests, answer, conditions string }{
		{withPortField(service, "protocol: SCTP"), "500", "ResolvedRefs=False|has no TCP port 80"},
		{strings.Replace(withSpec(service, "publishNotReadyAddresses: true"), "hints: null",
			"conditions: {ready: true, serving: false}", 1), "200", noNotice},
		{withSpec(service, "type: ExternalName, externalName: a.example"), "500",
			"ResolvedRefs=False UnsupportedServiceType"},
		{dualStack("[IPv4, IPv6]"), "200", noNotice},
		{dualStack("[IPv6, IPv4]"), "503", noNotice},
	} {
		r.apply(c.manifests)
		r.becomes(c.answer, "GET app.example/")
		r.mentions(r.parentConditions("HTTPRoute", "app"), c.conditions)
	}
}

// TestEveryAppProtocolWorksOrIsReported has a server that speaks only HTTP/1.1 without TLS. A value that selects no
// protocol must leave its route working.
func TestEveryAppProtocolWorksOrIsReported(t *testing.T) {
	t.Parallel()
	const forTLS, forHTTP2 = "create a BackendTLSPolicy", "for HTTP/2, set it to kubernetes.io/h2c"
	const refused = "ResolvedRefs=False UnsupportedProtocol"
	service := podService("app", newPod(t, "a"))
	routes := routeToService("app", "app") + routeToService("import", importedApp) + exportOfApp +
		strings.Replace(routeToService("rpc", "app"), "HTTPRoute", "GRPCRoute", 1) + withTCPRoute(freeport.Take(t), "app")
	r := start(t, service+routes)
	for _, c := range []struct{ value, answer, ofHTTP, ofGRPC string }{
		{"http", "200", noNotice, noNotice},
		{"HTTP", "200", noNotice, noNotice},
		{"kubernetes.io/ws", "200", noNotice, refused},
		{"https", "500", refused, refused},
		{"HTTPS", "200", hasNotice + forTLS + "|!" + forHTTP2, hasNotice + forTLS},
		{"grpc", "502", noNotice, noNotice},
		{"GRPC", "200", hasNotice + forHTTP2, noNotice},
		{"http2", "200", hasNotice + forHTTP2, noNotice},
		{"HTTP2", "200", hasNotice + forHTTP2 + "|" + forTLS, noNotice},
		{"example.com/own", "200", hasNotice + forHTTP2 + "|" + forTLS, hasNotice + forTLS + "|!" + forHTTP2},
	} {
		r.apply(withPortField(service, "appProtocol: "+c.value))
		r.until(c.value+" answers "+c.answer, func() bool {
			got := send(r.request("GET app.example/", ""))
			return matches(got, c.answer) || c.answer == "502" && matches(got, "503") // The server may also reset HTTP/2.
		})
		r.mentions(r.parentConditions("HTTPRoute", "app"), c.ofHTTP)
		r.mentions(r.parentConditions("GRPCRoute", "rpc"), c.ofGRPC)
		r.mentions(r.parentConditions("TCPRoute", "tcp"), noNotice)
		if c.answer == "200" {
			r.mentions(r.parentConditions("HTTPRoute", "import"), c.ofHTTP)
		}
	}

	r.apply(withPortField(secureService(t, "secure", new(atomic.Int32)), "appProtocol: HTTPS") +
		routeToService("secure", "secure"))
	r.becomes("400", "GET secure.example/")
	r.apply(fleetWith(allowUnverified) + edgeWith(httpListener, "") +
		tuning("secure", "Service/secure", unverified))
	r.becomes("200", "GET secure.example/")
	r.mentions(r.parentConditions("HTTPRoute", "secure"), noNotice)

	earlier := start(t, withPortField(service, "appProtocol: HTTPS")+routes, atLevel(format.ServiceNotices-1))
	earlier.answers("200", "GET app.example/")
	earlier.mentions(earlier.parentConditions("HTTPRoute", "app"), noNotice)
}

func TestSessionAffinityIsNoticed(t *testing.T) {
	t.Parallel()
	const byAddress = "loadBalancing: {type: ConsistentHash, by: {type: Address}}"
	service := withSpec(podService("app", newPod(t, "a"), newPod(t, "b")),
		"sessionAffinity: ClientIP, sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}")
	const sessions = "{sessionPersistence: {type: Cookie, cookie: {name: session}}, backendRefs: [{name: app, port: 80}]}"
	const other = ", {matches: [{path: {value: /other}}], backendRefs: [{name: app, port: 80}]}"
	r := start(t, service+routeToService("app", "app")+routeToService("import", importedApp)+exportOfApp+
		routeWithRules("sessions", sessions+strings.Replace(other, "app", "web", 1))+
		routeWithRules("partly", sessions+other)+withTCPRoute(freeport.Take(t), "app"))
	r.reachesPods("a b", "app.example/")
	for _, name := range []string{"app", "import", "partly"} {
		r.mentions(r.parentConditions("HTTPRoute", name), hasNotice+"sessionAffinity|"+byAddress)
	}
	r.mentions(r.parentConditions("HTTPRoute", "sessions"), noNotice)
	r.mentions(r.parentConditions("TCPRoute", "tcp"), hasNotice+"sessionAffinity|!ConsistentHash")

	for _, target := range []string{"HTTPRoute/app", "Service/app", "Gateway/edge"} {
		r.apply(tuning("cure", target, byAddress))
		r.until("the client stays with one pod", func() bool {
			got := podNames(r.podsAt("app.example/"))
			return got == "a" || got == "b"
		})
		r.mentions(r.parentConditions("HTTPRoute", "app"), noNotice)
	}
	r.apply(tuning("cure", "Service/app", toClusterIP))
	r.mentions(r.parentConditions("HTTPRoute", "app")+r.parentConditions("TCPRoute", "tcp"), noNotice)
}

func TestInternalTrafficPolicyIsNoticed(t *testing.T) {
	t.Parallel()
	service := withSpec(podService("app", newPod(t, "a")), "internalTrafficPolicy: Local")
	r := start(t, service+routeToService("app", "app"))
	r.answers("200", "GET app.example/")
	r.mentions(r.parentConditions("HTTPRoute", "app"), hasNotice+"internalTrafficPolicy|PreferSameNode")
	r.apply(withSpec(service, "trafficDistribution: PreferSameNode"))
	r.mentions(r.parentConditions("HTTPRoute", "app"), noNotice)
}
