package explain

import (
	"cmp"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// traceForward adds the outcomes of the requests that a route sends to its clusters.
func (t *trace) traceForward(percent float64, r *routev3.Route, q Request) {
	action, total := r.GetRoute(), 0.0
	clusters := action.GetWeightedClusters().GetClusters()
	if len(clusters) == 0 {
		clusters = append(clusters, envoy.Weighted(action.GetCluster(), 1))
	}
	for _, c := range clusters {
		total += float64(c.Weight.GetValue())
	}
	q.Path = rewritePath(action.RegexRewrite, q.Path)
	for _, c := range clusters {
		o := t.withProcessing(t.clusterOutcome(c.Name, r), r, c, q)
		if o.Action == Forward {
			o.Host = cmp.Or(c.GetHostRewriteLiteral(), action.GetHostRewriteLiteral())
			if q.Path != cmp.Or(t.URL.EscapedPath(), "/") {
				o.Path = q.target()
			}
		}
		t.addOutcome(percent*float64(c.Weight.GetValue())/total, o)
	}
}

// clusterOutcome returns the outcome of a request that a route sends to a cluster.
func (t *trace) clusterOutcome(cluster string, r *routev3.Route) Outcome {
	missing := Outcome{Action: Respond, Status: 500}
	if r.GetRoute().ClusterNotFoundResponseCode == routev3.RouteAction_SERVICE_UNAVAILABLE {
		missing.Status = 503
	}
	k := memoize(t, cluster, func() record.Key { k, _ := backendKey(cluster); return k })
	if k.Name == "" {
		from, _ := t.originOf(r)
		missing.Reason = t.whyRuleDoesNotForward(from.key, from.rule)
		return missing
	}
	t.addBackendPolicies(k)
	groups, _, exists := t.endpoints(cluster)
	if !exists {
		missing.Backend, missing.Reason = backendOf(k), t.whyBackendGetsNoTraffic(k, "does not exist, or cannot be used")
		return missing
	}
	b := backendOf(k)
	b.Endpoints = countReady(groups)
	if b.Endpoints == 0 {
		return Outcome{Action: Respond, Status: 503, Backend: b,
			Reason: t.whyBackendGetsNoTraffic(k, "has no ready endpoint")}
	}
	return Outcome{Action: Forward, Backend: b}
}

// backendKey returns the record key of the backend that an Envoy cluster is named after: see record.ClusterName. It
// returns false for a cluster that stands for an invalid backend.
func backendKey(cluster string) (record.Key, bool) {
	member, namespace, name, ok := backendref.SplitClusterName(cluster)
	if !ok {
		return record.Key{}, false
	}
	k := record.Key{Kind: record.KindBackend, Name: name}
	k.Cluster, k.Namespace, _ = record.SplitName(member + "/" + namespace + "/")
	return k, true
}

// traceL4 adds the outcomes of the connections or datagrams that an L4 listener sends to its cluster. The cluster has
// one endpoint group for each backend of the served route.
func (t *trace) traceL4(cluster string) {
	t.isL4 = true
	host := t.hostPolicies("")
	host.Applied = append(t.l4GlobalPolicies(t.URL.Scheme == "udp"), host.Applied...)
	t.addPolicies(host.Applied)
	if why := cmp.Or(host.Closed, t.checkPolicies(host.Applied, Request{})); why != "" {
		t.closeConnection(why)
		return
	}
	groups, parts, _ := t.endpoints(cluster)
	var key record.Key
	for part := range parts.All() {
		if k, err := assemble.ParsePart(part); err == nil && k.Kind == record.KindRoute {
			key = k
		}
	}
	served, _ := t.state.InEffect(t.fleet, key)
	route, ok := served.Value.(*record.Route)
	if !ok {
		t.closeConnection("no route matches")
		return
	}
	t.answer.Route, t.answer.Object = routeName(key), routeObject(key)
	t.noteStaleVersion(key)
	own := t.rulePolicies(key, 0)
	t.addPolicies(own)
	if why := t.checkPolicies(own, Request{}); why != "" {
		t.closeConnection(why)
		return
	}
	total := 0.0
	for _, rule := range route.Rules {
		for _, share := range rule.Stream {
			total += float64(share.Weight)
		}
	}
	if total == 0 || served.Degraded {
		t.closeConnection(t.whyRuleDoesNotForward(key, 0))
		return
	}
	for i, rule := range route.Rules {
		for _, share := range rule.Stream {
			o := Outcome{Action: Close, Reason: t.whyRuleDoesNotForward(key, i)}
			if share.Backend != nil {
				o = t.l4BackendOutcome(*share.Backend, groups)
			}
			t.addOutcome(100*float64(share.Weight)/total, o)
		}
	}
}

func (t *trace) l4BackendOutcome(k record.Key, groups []*endpointv3.LocalityLbEndpoints) Outcome {
	t.addBackendPolicies(k)
	b := backendOf(k)
	b.Endpoints = countReady(slices.DeleteFunc(slices.Clone(groups),
		func(g *endpointv3.LocalityLbEndpoints) bool { return g.Locality.GetZone() != record.ClusterName(k) }))
	if b.Endpoints == 0 {
		return Outcome{Action: Close, Backend: b, Reason: t.whyBackendGetsNoTraffic(k, "has no ready endpoint")}
	}
	return Outcome{Action: Forward, Backend: b}
}

// endpoints returns the endpoints of a cluster and the records that they come from. It returns false if the fleet does
// not have the cluster.
func (t *trace) endpoints(name string) ([]*endpointv3.LocalityLbEndpoints, resource.Parts, bool) {
	cluster, r, exists := loadResource[clusterv3.Cluster](t, resource.Cluster, name)
	assignment := cluster.LoadAssignment
	if exists && assignment == nil {
		assignment, r, _ = loadResource[endpointv3.ClusterLoadAssignment](t, resource.Endpoints, name)
	}
	return assignment.GetEndpoints(), r.Parts, exists
}

// countReady counts the endpoints that receive traffic.
func countReady(groups []*endpointv3.LocalityLbEndpoints) (n int) {
	for _, g := range groups {
		for _, e := range g.LbEndpoints {
			switch e.HealthStatus {
			case corev3.HealthStatus_UNKNOWN, corev3.HealthStatus_HEALTHY, corev3.HealthStatus_DEGRADED:
				n++
			}
		}
	}
	return n
}

// whyRuleDoesNotForward returns why a rule does not forward some or all of its traffic.
func (t *trace) whyRuleDoesNotForward(k record.Key, rule int) string {
	served, _ := t.state.InEffect(t.fleet, k)
	if served.Degraded {
		return served.Pending
	}
	var messages []string
	if route, ok := served.Value.(*record.Route); ok {
		for _, p := range record.WithoutNotices(route.Problems) {
			if p.Rule == rule || p.Reason == record.ReasonNotEnforced {
				messages = append(messages, p.Message)
			}
		}
		for _, a := range route.Policies {
			if slices.Contains(a.Rules, rule) && slices.ContainsFunc(a.Settings, isFixedResponse) {
				messages = append(messages, "RouteFilter "+a.Policy.Name+" has a fixed response")
			}
			if slices.Contains(a.Rules, rule) && a.Enforces() && a.Guard.ReadsAddress() && t.lacksClientIPs() {
				messages = append(messages, "AccessPolicy "+a.Policy.Name+" depends on the client's address, but the "+
					"Gateway's parameters are invalid")
			}
		}
	}
	if len(messages) > 0 {
		return strings.Join(messages, "; ")
	}
	return cmp.Or(t.whyNotServed(k), "the rule has no backend with a weight above 0")
}

// lacksClientIPs reports whether the Gateway does not know the addresses of its clients.
func (t *trace) lacksClientIPs() bool {
	served, _ := t.state.InEffect(t.fleet, t.gateway)
	g, ok := served.Value.(*record.Gateway)
	return ok && slices.ContainsFunc(g.Problems,
		func(p record.Problem) bool { return p.Reason == record.ReasonAddressesUnknown })
}

// whyNotServed returns why the Gateway does not serve a route, or "" if it serves the route.
func (t *trace) whyNotServed(k record.Key) string {
	return memoize(t, [2]record.Key{t.gateway, k}, func() string {
		status, _ := t.state.RouteStatus(k)
		for _, p := range status.Parents {
			if p.Fleet == t.fleet && p.Closed != "" {
				return p.Closed
			}
		}
		return ""
	})
}

// whyBackendGetsNoTraffic returns why a backend gets no traffic. If the backend's records give no reason, it returns
// the backend's name followed by the last argument, such as "has no ready endpoint".
func (t *trace) whyBackendGetsNoTraffic(k record.Key, symptom string) string {
	served, _ := t.state.InEffect(t.fleet, k)
	if b, ok := served.Value.(*record.Backend); ok && b.Problem != nil {
		return b.Problem.Message
	} else if why := t.state.WhyUnverified(t.gateway, k); why != "" {
		return why
	} else if ok && b.Missing && b.TLS != nil {
		symptom = "cannot be used, because its BackendTLSPolicy is not accepted"
	} else if ok && b.Missing {
		symptom = "does not exist, or cannot be used"
	}
	name := backendOf(k).String()
	k.Kind = record.KindEndpoints
	served, _ = t.state.InEffect(t.fleet, k)
	endpoints, _ := served.Value.(*record.Endpoints)
	return cmp.Or(endpoints.Trouble(), name+" "+symptom)
}

// isFixedResponse reports whether a setting is a RouteFilter that gives a fixed response.
func isFixedResponse(s record.Setting) bool {
	return filterkind.KindOfRouteFilterField(s.Field).Access == filterkind.Responds
}
