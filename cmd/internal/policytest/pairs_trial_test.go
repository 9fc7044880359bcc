package policytest

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file turns some features into the manifests of a trial.

// pairFeature is something that acts on requests.
type pairFeature struct {
	name string
	// field is its record.Problem.Field. Only a problem or a notice about that field excuses it from its job.
	field string
	only  string // the kind of route that can have it, "" = both
	// takes lists what it has to itself, such as a field of a policy. Two features that take the same cannot meet.
	takes string
	class featureClass
	// shared means that it changes the whole Gateway, so only trials that agree on it can share an Envoy.
	shared bool
	// add adds the feature to a trial, and returns its job: a function that sends requests and checks their results.
	add func(*trial, dice) func()
}

type featureClass int

const (
	backendKind    featureClass = iota + 1 // how all peers of a trial are declared
	calledServer                           // Envoy sends requests of its own to a peer
	backendSetting                         // it changes the clusters of peers
	neighbour                              // it adds a second route
	headerReader                           // it reads the headers that other features set
)

// pairCase determines a trial. The seed 0 makes the plainest choices.
type pairCase struct {
	kind     string // of the route
	seed     uint64
	features []*pairFeature // in the order of pairFeatures
}

func (c pairCase) String() string {
	var names []string
	for _, f := range c.features {
		names = append(names, f.name)
	}
	return fmt.Sprintf("%s with %s (seed %d)", c.kind, strings.Join(names, " + "), c.seed)
}

func (c pairCase) has(class featureClass) bool {
	return slices.ContainsFunc(c.features, func(f *pairFeature) bool { return f.class == class })
}

// trial is one route with a host, a ListenerSet, policies and Services of its own.
type trial struct {
	pairCase
	*pairWorld
	name string

	listener, rule, match tree
	backends              []any
	backendFilters        []any
	policies              map[policyPlace]tree
	roles                 []string                     // of its peers
	declare               func(name, role string) tree // adds the objects of a peer, and returns a reference to it
	peerKind              string
	others, ofGateway     []tree
	fleet                 tree

	base      probe  // a request that all features admit
	want      int    // its status
	forwards  bool   // it reaches a backend
	prepare   func() // completes base, once Envoy runs
	jobs      []func()
	disguises []func(probe) probe // each makes a probe one that a feature treats specially
	invalid   string              // why a schema refuses one of its objects

	rig      *rig
	served   []resource.Resource
	clients  map[string]*http.Transport
	sent     []probe
	refused  []probe
	refusals []string // the IDs of probes that must reach no mirror
	complaints
}

// policyPlace is a policy of a trial: its kind, and what it applies to.
type policyPlace struct{ kind, on string }

func (w *pairWorld) newTrial(c pairCase, number int) *trial {
	tr := &trial{pairCase: c, pairWorld: w, name: fmt.Sprint("t", number), rule: tree{"name": "main"}, match: tree{},
		policies: map[policyPlace]tree{}, fleet: tree{}, peerKind: "Service", want: http.StatusOK, forwards: true,
		base: probe{method: "GET", path: "/shop.Orders/Get", from: "127.0.0.1", header: map[string]string{}}}
	tr.listener = tree{"name": "own", "protocol": "HTTP", "port": "$PORT", "hostname": tr.host()}
	tr.declare, tr.prepare = tr.service("", false), noJob
	if tr.grpc() {
		tr.base = tr.base.with("content-type: application/grpc", "te: trailers")
		tr.base.method = "POST"
	}
	for _, f := range c.features {
		var d dice
		if name := fnv.New64a(); c.seed != 0 { // a feature keeps its choices when another is left out
			name.Write([]byte(f.name))
			d.Rand = rand.New(rand.NewPCG(c.seed, name.Sum64()))
		}
		tr.jobs = append(tr.jobs, f.add(tr, d))
	}
	if tr.forwards || tr.backendFilters != nil {
		tr.backends = append([]any{tr.peer("web")}, tr.backends...)
	}
	return tr
}

func (tr *trial) host() string { return tr.name + ".example" }
func (tr *trial) grpc() bool   { return tr.kind == "GRPCRoute" }

var pairGroups = map[string]string{"Service": "", "EndpointSlice": "discovery.k8s.io",
	"ServiceExport": "multicluster.x-k8s.io", "ServiceImport": "multicluster.x-k8s.io",
	"XBackend": "gateway.networking.x-k8s.io", "XTelemetryPolicy": "gateway.networking.x-k8s.io",
	"AccessPolicy": "fleetgate.io", "TrafficPolicy": "fleetgate.io", "RouteFilter": "fleetgate.io",
	"EnvoyFleet": "fleetgate.io", "InferencePool": "inference.networking.k8s.io"}

func groupOfKind(kind string) string {
	if group, ok := pairGroups[kind]; ok {
		return group
	}
	return "gateway.networking.k8s.io"
}

func objectOfKind(kind, name string, spec tree) tree {
	group := groupOfKind(kind)
	version := cmp.Or(map[string]string{"fleetgate.io": "v1alpha1", "gateway.networking.x-k8s.io": "v1alpha1",
		"multicluster.x-k8s.io": "v1beta1"}[group], "v1")
	out := tree{"apiVersion": strings.TrimPrefix(group+"/"+version, "/"), "kind": kind, "metadata": tree{"name": name}}
	if spec != nil {
		out["spec"] = spec
	}
	return out
}

func refTo(kind, name string) tree {
	return tree{"group": groupOfKind(kind), "kind": kind, "name": name}
}

// peerName returns the name of a peer's objects. The collector belongs to the Gateway.
func (tr *trial) peerName(role string) string {
	if role == "collector" {
		return role
	}
	return tr.name + "-" + role
}

// peer declares a peer, and returns a reference to it.
func (tr *trial) peer(role string) tree {
	tr.roles = append(tr.roles, role)
	ref := tr.declare(tr.peerName(role), role)
	ref["namespace"] = "shop"
	return ref
}

func (tr *trial) addFor(role string, objects ...tree) {
	if role == "collector" {
		tr.ofGateway = append(tr.ofGateway, objects...)
	} else {
		tr.others = append(tr.others, objects...)
	}
}

func endpointsAt(name, label string, port int) tree {
	out := objectOfKind("EndpointSlice", name, nil)
	maps.Copy(out, treeOf("metadata: {name: %[1]s, labels: {%[2]s: %[1]s}}, addressType: IPv4, ports: [{port: "+
		"%[3]d}], "+
		"endpoints: [{addresses: [%[4]s]}, {addresses: [%[5]s]}]", name, label, port, pairEndpoints[0],
		pairEndpoints[1]))
	return out
}

const trustsPeer = `validation: {hostname: peer.example, caCertificateRefs: [{group: "", kind: ConfigMap, name: peer}]}`

// service returns a function for trial.declare. more are further fields of the port.
func (tr *trial) service(more string, secure bool) func(name, role string) tree {
	return func(name, role string) tree {
		port := tr.ports[role][0]
		if secure {
			port = tr.ports[role][1]
			spec := treeOf(trustsPeer)
			spec["targetRefs"] = []any{refTo("Service", name)}
			tr.addFor(role, objectOfKind("BackendTLSPolicy", name, spec))
		}
		tr.addFor(role, objectOfKind("Service", name, treeOf("ports: [{port: 80, %s}]", cmp.Or(more, "appProtocol: http"))),
			endpointsAt(name, "kubernetes.io/service-name", port))
		ref := refTo("Service", name)
		ref["port"] = 80
		return ref
	}
}

func appendTo(o tree, field string, value any) {
	list, _ := o[field].([]any)
	o[field] = append(list, value)
}

// filter adds a filter to the rule, or to its backends.
func (tr *trial) filter(d dice, f tree) tree {
	if d.below(3) == 2 && tr.forwards {
		tr.backendFilters = append(tr.backendFilters, f)
	} else {
		appendTo(tr.rule, "filters", f)
	}
	return f
}

// routeFilter adds a RouteFilter with some fields.
func (tr *trial) routeFilter(d dice, fields string) tree {
	spec, name := d.fields("RouteFilter", fields), fmt.Sprint(tr.name, "-", len(tr.others))
	tr.others = append(tr.others, objectOfKind("RouteFilter", name, spec))
	tr.filter(d, tree{"type": "ExtensionRef", "extensionRef": refTo("RouteFilter", name)})
	return spec
}

// policy adds fields to the policy at one of some places. It takes the next place if that policy has such a field.
func (tr *trial) policy(d dice, kind, fields string, places ...string) tree {
	spec, first := d.fields(kind, fields), d.below(len(places))
	for i := range places {
		place := policyPlace{kind, places[(first+i)%len(places)]}
		there, taken := tr.policies[place], false
		for name := range spec {
			taken = taken || there[name] != nil || there != nil && (name == "public" || there["public"] != nil)
		}
		if !taken {
			tr.policies[place] = maps.Clone(spec)
			maps.Copy(tr.policies[place], there)
			return spec
		}
	}
	panic(fmt.Sprint(tr.pairCase, ": two features set the same field, and must say so in takes"))
}

func (tr *trial) access(d dice, fields string) tree {
	either := []string{"route", "rule"}[tr.seed%2] // a rule's policy replaces that of its route
	return tr.policy(d, record.AccessPolicy, fields, either, "filter", "listener")
}

func (tr *trial) traffic(d dice, fields string) tree {
	return tr.policy(d, record.TrafficPolicy, fields, "route", "rule", "listener")
}

// targetsOf returns the targetRefs of a policy.
func (tr *trial) targetsOf(on string) (out []any) {
	switch on {
	case "route":
		return []any{refTo(tr.kind, tr.name)}
	case "listener":
		return []any{refTo("ListenerSet", tr.name)}
	case "rule":
		ref := refTo(tr.kind, tr.name)
		ref["sectionName"] = "main"
		return []any{ref}
	case "gateway":
		return []any{refTo("Gateway", "edge")}
	}
	for _, role := range tr.roles {
		if on == "peers" && role != "collector" || on == role {
			out = append(out, refTo(tr.peerKind, tr.peerName(role)))
		}
	}
	return out
}

// policyObjects returns the policies of the trial itself, or those that belong to the Gateway.
func (tr *trial) policyObjects(shared bool) (out []tree) {
	for _, on := range []string{"gateway", "collector", "listener", "route", "rule", "filter", "peers"} {
		for _, kind := range []string{record.AccessPolicy, record.TrafficPolicy} {
			spec, name := maps.Clone(tr.policies[policyPlace{kind, on}]), tr.name+"-"+on
			if spec == nil || shared != (on == "gateway" || on == "collector") {
				continue
			}
			if shared {
				name = on
			}
			if targets := tr.targetsOf(on); targets != nil {
				spec["targetRefs"] = targets
			} else if on != "filter" {
				continue
			}
			out = append(out, objectOfKind(kind, name, spec))
		}
	}
	return out
}

func (tr *trial) routeWith(name string, rule tree) tree {
	return objectOfKind(tr.kind, name, tree{"parentRefs": []any{refTo("ListenerSet", tr.name)}, "rules": []any{rule}})
}

// objects returns those that belong to the trial alone.
func (tr *trial) objects() []tree {
	rule := maps.Clone(tr.rule)
	if len(tr.match) > 0 {
		rule["matches"] = []any{tr.match}
	}
	if tr.policies[policyPlace{record.AccessPolicy, "filter"}] != nil {
		filters, _ := rule["filters"].([]any)
		rule["filters"] = append([]any{tree{"type": "ExtensionRef",
			"extensionRef": refTo(record.AccessPolicy, tr.name+"-filter")}}, filters...)
	}
	for _, b := range tr.backends {
		if tr.backendFilters != nil {
			b.(tree)["filters"] = tr.backendFilters
		}
		appendTo(rule, "backendRefs", b)
	}
	set := objectOfKind("ListenerSet", tr.name, tree{"parentRef": tree{"name": "edge"},
		"listeners": []any{tr.listener}})
	return slices.Concat([]tree{tr.routeWith(tr.name, rule)}, tr.policyObjects(false), tr.others, []tree{set})
}

// sharedObjects returns those that belong to the Gateway.
func (tr *trial) sharedObjects() []tree {
	return slices.Concat(tr.policyObjects(true), tr.ofGateway, []tree{objectOfKind("EnvoyFleet", "fleet", tr.fleet)})
}
