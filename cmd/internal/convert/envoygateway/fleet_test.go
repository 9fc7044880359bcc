// SPDX-License-Identifier: Apache-2.0

package envoygateway

import "testing"

func TestAccessLogs(t *testing.T) {
	const stdout = "sinks: [{type: File, file: {path: /dev/stdout}}]"
	logged := func(list string) string { return withProxy("telemetry: {accessLog: {settings: [" + list + "]}}") }
	runExamples(t, map[string]example{
		"operators that Fleetgate refuses": {in: logged("{" + stdout + `, format: {type: JSON, json: {status: ` +
			`"%RESPONSE_CODE%", route: "%METADATA(ROUTE:envoy-gateway:resources)%", cel: "%CEL(request.id)%", ` +
			`path: "%REQ_WITHOUT_QUERY(:PATH)%", user: "%DYNAMIC_METADATA(auth:user)%"}}}`),
			verdicts: verdicts{"json.status": exact, "json.route": different, "json.cel": lost, "json.path": lost,
				"json.user": different},
			envoy: []string{`"route":"%ROUTE_NAME%"`, `"status":"%RESPONSE_CODE%"`}, lacks: []string{"cel"}},
		"an operator in a line": {verdicts: verdicts{"format.text": lost}, envoy: []string{"%PROTOCOL% - 100%%"},
			in: logged("{" + stdout + `, format: {type: Text, text: "%PROTOCOL% %COMMON_DURATION(a:b)% 100%%\n"}}`)},
		"a format that cannot be parsed": {verdicts: verdicts{"telemetry.accessLog": lost},
			in: logged("{" + stdout + `, format: {type: Text, text: "100%"}}`)},
		"no sink": {in: logged(`{format: {json: {took: "%DURATION%"}}}`), envoy: []string{`"took":"%DURATION%"`}},
		"a collector beside a file": {verdicts: verdicts{"sinks[0]": lost},
			in: logged("{sinks: [{type: File, file: {path: /var/log/a}}, " +
				"{type: OpenTelemetry, openTelemetry: {backendRefs: [{name: otel, port: 4317}]}}]}"),
			has: []string{"otel.system.svc.cluster.local:4317"}},
		"the default": {in: served, has: []string{"accessLog: {type: JSON}"}},
	})
}

func TestTracing(t *testing.T) {
	traced := func(spec string) string { return withProxy("telemetry: {tracing: {" + spec + "}}") }
	runExamples(t, map[string]example{
		"a collector in another namespace": {in: traced("samplingRate: 7, provider: {type: OpenTelemetry, " +
			"port: 4317, backendRefs: [{name: otel, namespace: watch, port: 4317}]}, " +
			"tags: {agent: '%REQ(User-Agent)%'}, customTags: {zone: {type: Literal, literal: {value: north}}}"),
			envoy: []string{`"serviceName":"edge.default"`, `"numerator":70000`, "north", "User-Agent"}},
		"a host, and a tag from the environment": {verdicts: verdicts{"customTags.pod": lost},
			in: traced("provider: {host: otel.watch.svc.cluster.local, serviceName: shop}, " +
				"customTags: {pod: {type: Environment, environment: {name: POD}}}"),
			envoy: []string{`"serviceName":"shop"`}, has: []string{"{name: otel, namespace: watch, port: 4317}"}},
		"Zipkin": {in: traced("provider: {type: Zipkin, host: zipkin.example.com}"),
			verdicts: verdicts{"telemetry.tracing": lost}, lacks: []string{"XTelemetryPolicy"}},
	})
}

func TestServicesAndWorkloads(t *testing.T) {
	kubernetes := func(spec string) string { return withProxy("provider: {kubernetes: {" + spec + "}}") }
	service := func(spec string) string { return kubernetes("envoyService: {" + spec + "}") }
	runExamples(t, map[string]example{
		"a patch": {in: service("type: LoadBalancer, annotations: {a.test/public: x}, patch: {type: StrategicMerge, " +
			"value: {metadata: {annotations: {a.test/public: null, a.test/internal: x}}, spec: {type: NodePort, " +
			"externalTrafficPolicy: Cluster, ipFamilyPolicy: PreferDualStack, ipFamilies: [IPv6]}}}"),
			has:   []string{"a.test/internal", "type: NodePort", "externalTrafficPolicy: Cluster", "[IPv6, IPv4]"},
			lacks: []string{"a.test/public"}},
		"an address and labels": {has: []string{"{value: 10.0.0.9}", "10.0.0.9/32", "app: edge"},
			in: service("labels: {app: edge}, patch: {value: {spec: {loadBalancerIP: 10.0.0.9}}}")},
		"fixed node ports": {has: []string{"{port: 80, nodePort: 30080}", "namespaces: [default]"},
			in: service("patch: {value: {spec: {ports: [{port: 80, targetPort: 10080, nodePort: 30080}]}}}")},
		"a port that a patch removes": {denies: true,
			in: service("patch: {value: {spec: {ports: [{port: 80, $patch: delete}]}}}")},
		"a patch that replaces the ports": {denies: true,
			in: service("patch: {type: JSONMerge, value: {spec: {ports: [{port: 443}]}}}")},
		"a patch of the selector": {denies: true, in: service("patch: {value: {spec: {selector: {a: b}}}}")},
		"node ports beside ranges": {denies: true,
			in: service("allocateLoadBalancerNodePorts: false, loadBalancerSourceRanges: [10.0.0.0/8]")},
		"a patch that places the pods": {has: []string{"role: edge", "key: spot"},
			in: kubernetes("envoyDeployment: {pod: {tolerations: [{key: spot, operator: Exists}]}, patch: {type: " +
				"StrategicMerge, value: {spec: {revisionHistoryLimit: 1, template: {spec: {nodeSelector: {role: " +
				"edge}, terminationGracePeriodSeconds: 90}}}}}}")},
		"a patch of the pods' network and of a field that they have": {lacks: []string{"role: edge"},
			verdicts: verdicts{"spec.hostNetwork": lost, "spec.nodeSelector": lost},
			in: kubernetes("envoyDaemonSet: {pod: {nodeSelector: {zone: a}}, patch: {value: {spec: {template: {spec: " +
				"{hostNetwork: true, nodeSelector: {role: edge}}}}}}}")},
		"an EnvoyProxy that nothing refers to": {in: served + object("EnvoyProxy", "spare", "concurrency: 7"),
			lacks: []string{"concurrency"}},
		"a DaemonSet with an autoscaler": {in: kubernetes("envoyDaemonSet: {}, envoyHpa: {maxReplicas: 3}"),
			has: []string{"kind: DaemonSet"}},
		"a refused field keeps the Service private": {verdicts: verdicts{"concurrency": lost},
			in:  withProxy("concurrency: 0, provider: {kubernetes: {envoyService: {type: ClusterIP}}}"),
			has: []string{"type: ClusterIP"}},
		"an autoscaler over the replicas of the class": {has: []string{"maxReplicas: 9"},
			in: proxyClass("provider: {kubernetes: {envoyDeployment: {replicas: 3}}}") +
				object("EnvoyProxy", "own", "mergeType: StrategicMerge, provider: {kubernetes: {envoyHpa: "+
					"{maxReplicas: 9}}}") +
				object("Gateway", "edge", "gatewayClassName: own, listeners: ["+plainListener+"], infrastructure: "+
					"{parametersRef: {group: "+envoyGatewayGroup+", kind: EnvoyProxy, name: own}}")},
		"a label of applications": {has: []string{"- app\n"}, in: object("Gateway", "edge",
			"gatewayClassName: eg, listeners: ["+plainListener+"], infrastructure: {labels: {app: a, team: b}}")},
		"a bootstrap": {in: withProxy("bootstrap: {type: Merge, value: 'stats_flush_interval: 9s'}"),
			verdicts: verdicts{"bootstrap": lost}},
		"an order of filters": {verdicts: verdicts{"filterOrder": lost},
			in: withProxy("filterOrder: [{name: envoy.filters.http.cors, after: envoy.filters.http.basic_auth}]")},
		"an order with an authorization server": {denies: true,
			in: withProxy("filterOrder: [{name: envoy.filters.http.jwt_authn, before: envoy.filters.http.ext_authz}]")},
	})
}
