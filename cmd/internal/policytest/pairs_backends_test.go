package policytest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file has the kinds of backends, and their settings.

func declaredAs(name, kind string, declare func(*trial) func(name, role string) tree,
	sign func(sighting) bool) *pairFeature {
	return &pairFeature{name: name, class: backendKind, takes: "kind", add: func(tr *trial, _ dice) func() {
		tr.declare, tr.peerKind = declare(tr), kind
		return tr.ifForwarded(func() {
			x := tr.passes(tr.base)
			expect(sign == nil || sign(x.reached[0]), "a request by "+name, x)
		})
	}}
}

func overTLS(s sighting) bool { return s.TLS != nil }

var kindsOfBackends = []*pairFeature{
	declaredAs("h2c", "Service", func(tr *trial) func(name, role string) tree {
		return tr.service("appProtocol: kubernetes.io/h2c", false)
	}, func(s sighting) bool { return s.ProtoMajor == 2 }),
	declaredAs("BackendTLSPolicy", "Service", func(tr *trial) func(name, role string) tree {
		return tr.service("", true)
	}, overTLS),
	{name: "unverifiedTLS", field: "unverifiedTLS",
		class: backendKind, takes: "kind", shared: true, add: unverifiedPeers},
	{name: "sendTo", field: "sendTo",
		class: backendKind, takes: "kind", add: peersSentTo},
	declaredAs("XBackend of pods", "XBackend", func(tr *trial) func(name, role string) tree {
		return func(name, role string) tree {
			tr.addFor(role, endpointsAt(name, "fleetgate.io/xbackend", tr.ports[role][0]), objectOfKind("XBackend",
				name,
				treeOf("type: EndpointSelector, port: {number: 80}, endpointSelector: {matchLabels: {app: a}}")))
			return refTo("XBackend", name)
		}
	}, nil),
	declaredAs("XBackend of a hostname", "XBackend", func(tr *trial) func(name, role string) tree {
		return func(name, role string) tree {
			tr.addFor(role, objectOfKind("XBackend", name, treeOf("type: ExternalHostname, port: {number: %d}, "+
				"externalHostname: {hostname: peer.example}, protocol: HTTP, tls: {mode: ServerOnly, %s}",
				tr.ports[role][1], trustsPeer)))
			return refTo("XBackend", name)
		}
	}, overTLS),
	poolFeature,
	declaredAs("ServiceImport", "ServiceImport", func(tr *trial) func(name, role string) tree {
		return func(name, role string) tree {
			tr.service("", false)(name, role)
			tr.addFor(role, objectOfKind("ServiceExport", name, nil))
			ref := refTo("ServiceImport", name)
			ref["port"] = 80
			return ref
		}
	}, nil),
}

// unverifiedPeers gives backends and mirrors unverifiedTLS. Servers cannot have it, and get a BackendTLSPolicy.
func unverifiedPeers(tr *trial, d dice) func() {
	tr.fleet["unverifiedBackendTLS"] = "Allow"
	tr.declare = func(name, role string) tree {
		if !slices.Contains([]string{"web", "canary", "mirror"}, role) {
			return tr.service("", true)(name, role)
		}
		return tr.portWith(name, role, tr.ports[role][1], d.fields(record.TrafficPolicy,
			"unverifiedTLS: {serverName: $}"))
	}
	return tr.ifForwarded(func() {
		x := tr.passes(tr.base)
		expect(overTLS(x.reached[0]), "a request over TLS", x)
	})
}

// peersSentTo gives all peers sendTo. Their cluster IP is the second of their endpoints.
func peersSentTo(tr *trial, d dice) func() {
	spec := d.fields(record.TrafficPolicy, "sendTo: $")
	tr.declare = func(name, role string) tree { return tr.portWith(name, role, tr.ports[role][0], maps.Clone(spec)) }
	return tr.ifForwarded(func() {
		for range 4 {
			at := tr.passes(tr.base).reached[0].endpoint
			expect(spec["sendTo"] != "ClusterIP" || strings.HasPrefix(at, pairEndpoints[1]), "the cluster IP", at)
		}
	})
}

// portWith declares a Service whose port has a TrafficPolicy, because another feature may have the one of the Service.
func (tr *trial) portWith(name, role string, port int, spec tree) tree {
	target, slice := refTo("Service", name), endpointsAt(name, "kubernetes.io/service-name", port)
	target["sectionName"], slice["ports"].([]any)[0].(tree)["name"] = "main", "main"
	spec["targetRefs"] = []any{target}
	tr.addFor(role, slice, objectOfKind(record.TrafficPolicy, name+"-port", spec),
		objectOfKind("Service", name, treeOf("clusterIP: %s, ports: [{name: main, port: %d}]", pairEndpoints[1], port)))
	return tree{"name": name, "port": port}
}

// pairSettings have the fields of each setting, and a function that returns its job. Timeouts and limits that would
// make a busy machine fail requests are not drawn.
var pairSettings = []struct {
	name, fields string
	job          func(*trial, tree) func()
}{
	{"connectTimeout", "connectTimeout: 77s", inCluster("connect_timeout:{seconds:77}")},
	{"connectionIdleTimeout", "connectionIdleTimeout: 77s", inCluster("idle_timeout:{seconds:77}")},
	{"tcpKeepalive", "tcpKeepalive: {idle: $, interval: $, probes: 77}", inCluster("keepalive_probes:{value:77}")},
	{"circuitBreaker", "circuitBreaker: {maxConnections: 77, maxPendingRequests: 77, maxRequests: 77, maxRetries: 77}",
		inCluster("max_requests:{value:77}")},
	{"outlierDetection", "outlierDetection: {consecutiveErrors: 77, ejectionTime: $, maxEjectedPercent: $}",
		inCluster("consecutive_5xx:{value:77}")},
	{"healthCheck by HTTP", "healthCheck: {type: HTTP, path: $, statuses: [200], host: HOST, " + checkTimes,
		checksHealth},
	{"healthCheck by gRPC", "healthCheck: {type: GRPC, service: $, host: HOST, " + checkTimes,
		inCluster("health_checks:")},
	{"healthCheck by TCP", "healthCheck: {type: TCP, " + checkTimes, inCluster("tcp_health_check:")},
	{"healthCheck None", "healthCheck: {type: None}", func(*trial, tree) func() { return noJob }},
	{"loadBalancing LeastRequest", "loadBalancing: {type: LeastRequest, slowStart: $}",
		inCluster("slow_start_window:")},
	{"loadBalancing RoundRobin", "loadBalancing: {type: RoundRobin, slowStart: $}",
		inCluster("round_robin_lb_config:")},
	{"loadBalancing Random", "loadBalancing: {type: Random}", inCluster("lb_policy:RANDOM")},
	{"loadBalancing by header", hashedBy + "Header, name: x-shard}}", keepsTogether("x-shard: 1")},
	{"loadBalancing by query", hashedBy + "QueryParameter, name: shard}}", keepsTogether("query shard: 1")},
	{"loadBalancing by cookie", hashedBy + "Cookie, name: shard}}", keepsTogether("cookie shard: 1")},
	{"loadBalancing by a cookie that it sets", hashedBy + "Cookie, name: shard, lifetime: $}}", keepsTogether()},
	{"loadBalancing by address", hashedBy + "Address}}", keepsTogether()},
}

const (
	checkTimes = "interval: 2s, timeout: 1500ms, unhealthyThreshold: 100, healthyThreshold: 1}"
	hashedBy   = "loadBalancing: {type: ConsistentHash, by: {type: "
)

// settingFeatures returns two features for each setting: one for the trial's own peers, and one for the Gateway.
func settingFeatures() (out []*pairFeature) {
	add := func(name, fields string, job func(*trial, tree) func()) {
		field, _, _ := strings.Cut(name, " ")
		out = append(out, &pairFeature{name: name, field: field, takes: field, class: backendSetting,
			add: func(tr *trial, d dice) func() { return job(tr, tr.setting(d, fields)) }},
			&pairFeature{name: name + " of the Gateway", field: field, takes: field, shared: true, add: func(tr *trial,
				d dice) func() {
				return job(tr, tr.policy(d, record.TrafficPolicy, strings.Replace(fields, "HOST", "edge", 1),
					"gateway"))
			}})
	}
	for _, s := range pairSettings {
		add(s.name, s.fields, s.job)
	}
	for _, version := range allowedValues(featureSchemas()[record.TrafficPolicy].Properties["proxyProtocol"]) {
		add(fmt.Sprint("proxyProtocol ", version), fmt.Sprint("proxyProtocol: ", version), namesClient)
	}
	return out
}

// setting adds a setting for backends. Only a policy of the peers themselves reaches servers.
func (tr *trial) setting(d dice, fields string) tree {
	fields, places := strings.Replace(fields, "HOST", tr.name, 1), []string{"peers", "route", "rule"}
	if tr.peerKind == "ServiceImport" || tr.peerKind == "InferencePool" {
		places = places[1:]
	} else if tr.has(calledServer) {
		places = places[:1]
		if slices.Contains(tr.roles, "collector") {
			tr.policy(d, record.TrafficPolicy, strings.Replace(fields, tr.name, "collector", 1), "collector")
		}
	}
	return tr.policy(d, record.TrafficPolicy, fields, places...)
}

// inCluster returns the job of a setting whose effect takes faults or time to show, and has tests of its own. The
// cluster that Envoy has accepted must have a text.
func inCluster(text string) func(*trial, tree) func() {
	return func(tr *trial, _ tree) func() {
		return tr.ifForwarded(func() {
			for _, r := range tr.served {
				var c clusterv3.Cluster
				if r.Type == resource.Cluster && strings.Contains(r.Name, tr.peerName("web")+"/") &&
					proto.Unmarshal(slices.Concat(r.Bytes...), &c) == nil &&
					strings.Contains(strings.Join(strings.Fields(prototext.Format(&c)), ""), text) {
					return
				}
			}
			expect(false, "a cluster with "+text, "there is none")
		})
	}
}

func checksHealth(tr *trial, spec tree) func() {
	return tr.ifForwarded(func() {
		inCluster("http_health_check:")(tr, spec)()
		tr.eventually("a health check", func() bool {
			return tr.locked(func() bool { return tr.checked[valueAt(spec, "healthCheck.host")] })
		})
	})
}

// keepsTogether returns the job of a hash whose key is in some headers.
func keepsTogether(key ...string) func(*trial, tree) func() {
	return func(tr *trial, spec tree) func() {
		tr.base = tr.base.with(key...)
		return tr.ifForwarded(func() {
			p := tr.base
			if valueAt(spec, "loadBalancing.by.lifetime") != "" {
				x := tr.passes(p)
				p = p.withCookiesOf(x)
				expect(strings.Count(strings.Join(x.Header["Set-Cookie"], " "), "shard=") == 1, "one cookie", x)
			}
			endpoints, _ := tr.endpointsOf(p, nil)
			if len(endpoints) > 1 { // an endpoint may just have passed its first health check
				endpoints, _ = tr.endpointsOf(p, nil)
			}
			expect(len(endpoints) == 1, "one endpoint", endpoints)
		})
	}
}

// withOtherKey returns the base probe with one of many keys for the trial's hash, if it has one.
func (tr *trial) withOtherKey(i int) probe {
	p := tr.base
	for _, f := range tr.features {
		if strings.HasPrefix(f.name, "loadBalancing by address") {
			p = p.at(fmt.Sprint("127.0.0.", 1+i%200))
		} else if strings.HasPrefix(f.name, "loadBalancing by") {
			p = p.with(fmt.Sprint("x-shard: ", i), fmt.Sprint("query shard: ", i), fmt.Sprint("cookie shard: ", i))
		}
	}
	return p
}

func namesClient(tr *trial, spec tree) func() {
	return func() {
		for _, s := range tr.seen(tr.passes(tr.base).id) {
			excused := s.role == "forward" && hasField(tr.withheld, "proxyProtocol")
			expect(excused || s.proxied == spec["proxyProtocol"], fmt.Sprint(spec["proxyProtocol"], " at ", s.role),
				s.proxied)
		}
	}
}
