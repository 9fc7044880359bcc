package assemble

import (
	"bytes"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Some settings cannot do their job beside others. The two may come from a route, its backends, its listener and its
// Gateway, so they meet only here. The route is told, because one route must not mark a policy that many others share.

// meeting is a route on one Gateway.
type meeting struct {
	*attachment
	route    *record.Route
	backends []routeBackend
}

// routeBackend is a backend that a route refers to.
type routeBackend struct {
	*record.Backend
	key    record.Key
	hashed *record.Object                  // the policy that balances it by a key, nil = none
	hash   *routev3.RouteAction_HashPolicy // that key
	ejects *record.Object                  // the policy that detects its outliers, nil = none
}

// meetingOf returns a route with the records that it refers to, on the Gateway of an attachment.
func (s *State) meetingOf(r *record.Route, refs []record.Key, a *attachment) meeting {
	m := meeting{attachment: a, route: r}
	for _, k := range refs {
		if b := liveAs[record.Backend](s.entries[k]); b != nil && !b.Missing {
			m.backends = append(m.backends, a.gateway.routeBackend(k, b))
		}
	}
	return m
}

// limitedSettings returns a notice for each setting that another one limits in a rule of an HTTPRoute or a GRPCRoute.
func (m meeting) limitedSettings() (out []record.Problem) {
	concerned := m.mayLimit()
	hasCORS := func(match record.Match) bool { return bytes.Contains(match.Bytes, []byte(envoy.CORSFilter)) }
	for i, rule := range m.route.Rules {
		if concerned || slices.ContainsFunc(rule.Matches, hasCORS) { // most routes need not be unmarshalled
			out = append(out, m.ofRule(i)...)
		}
	}
	return out
}

func (g *gateway) routeBackend(k record.Key, b *record.Backend) routeBackend {
	out := routeBackend{Backend: b, key: k}
	for _, c := range g.chosenSettings(k, b, false) {
		if c.Field == record.FieldLoadBalancing && envoy.Hashes(c.Cluster) {
			out.hashed, out.hash = new(c.policy), envoy.HashKey(c.Cluster)
		}
		if c.Field == record.FieldOutliers && len(c.Cluster) > 0 {
			out.ejects = new(c.policy)
		}
	}
	return out
}

// mayLimit reports whether the route has a policy or a backend for which its rules must be examined.
func (m meeting) mayLimit() bool {
	upgrades := func(a record.Attached) bool { return hasField(a, "upgrades") }
	return slices.ContainsFunc(m.route.Policies, upgrades) ||
		slices.ContainsFunc(m.bindings, func(b binding) bool { return b.listener.allowsUpgrades(nil) }) ||
		slices.ContainsFunc(m.backends, func(b routeBackend) bool {
			return b.hashed != nil && len(m.backends) > 1 || b.Import != nil && len(m.gateway.record.Policies) > 0 ||
				b.viaClusterIP() || b.ejects != nil && b.WebSockets
		})
}

func hasField(a record.Attached, field string) bool {
	return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field == field })
}

// allowsUpgrades reports whether an action allows more than WebSockets on a listener.
func (l *listener) allowsUpgrades(own *routev3.RouteAction) bool {
	if l.guard == nil {
		return envoy.AllowsUpgrades(own)
	}
	return envoy.AllowsUpgrades(append([]*routev3.RouteAction{own}, l.guard.passed.actions...)...)
}

// ofRule returns the notices of one rule. Its backends may be spread over several Envoy routes.
func (m meeting) ofRule(i int) (out []record.Problem) {
	var clusters []string
	var actions []*routev3.RouteAction
	for _, match := range m.route.Rules[i].Matches {
		var route routev3.Route
		if proto.Unmarshal(match.Bytes, &route) != nil {
			continue
		}
		out = append(out, m.skippedCORS(i, &route)...)
		if action := route.GetRoute(); action != nil && !match.Sort.GRPC {
			out = append(out, m.failingUpgrades(i, action, envoy.ForwardsBody(match.Bytes))...)
			out = append(out, m.endsAsErrors(i, action)...)
		}
		if action := route.GetRoute(); action != nil {
			clusters, actions = append(clusters, envoy.Destinations(action)...), append(actions, action)
		}
	}
	backends := m.named(clusters)
	out = append(out, m.scatteredKeys(i, backends, actions)...)
	for _, b := range backends {
		out = slices.Concat(out, m.defaultsNotTaken(i, b), m.withoutEndpoints(i, b))
	}
	return out
}

// named returns the backends of some clusters, each once.
func (m meeting) named(clusters []string) []routeBackend {
	return filter(m.backends, func(b routeBackend) bool { return slices.Contains(clusters, b.Name) })
}

// skippedCORS reports CORS in a rule that answers by itself and was compiled before format.CORSOfAnswers: Envoy runs it
// only for routes that have a cluster. A rule whose backends are invalid has a condition for that.
func (m meeting) skippedCORS(rule int, route *routev3.Route) []record.Problem {
	responds := func(a record.Attached) bool { return slices.Contains(a.Rules, rule) && hasField(a, "directResponse") }
	answer := "RequestRedirect"
	switch {
	case route.TypedPerFilterConfig[envoy.CORSFilter] == nil:
		return nil
	case route.GetDirectResponse() != nil && slices.ContainsFunc(m.route.Policies, responds):
		answer = "directResponse"
	case route.GetRedirect() == nil:
		return nil
	}
	return []record.Problem{limited(rule, "CORS", nil, "CORS has no effect beside "+answer+
		" until the upgrade is finished: run `fleetgate upgrade finish`")}
}

// failingUpgrades reports what keeps the upgrades that a TrafficPolicy allows from being made. WebSockets are not
// concerned: they skip forwardBody, and HTTP/2 carries them (RFC 8441).
func (m meeting) failingUpgrades(rule int, action *routev3.RouteAction, forwardsBody bool) (out []record.Problem) {
	allowing := filter(m.bindings, func(b binding) bool { return b.listener.allowsUpgrades(action) })
	if len(allowing) == 0 {
		return nil
	}
	add := func(cause record.Cause, why, cure string) {
		p := limited(rule, "upgrades", nil, "upgrades of a TrafficPolicy fail "+why+": "+cure+
			", or set upgrades to [] for this rule")
		p.Cause = cause
		out = append(out, p)
	}
	if forwardsBody || slices.ContainsFunc(allowing, func(b binding) bool { return b.listener.forwardsBody() }) {
		add(record.Cause{}, "behind ExternalAuth with forwardBody", "remove forwardBody")
	}
	for _, b := range m.named(envoy.Destinations(action)) {
		switch envoy.ProtocolOf(b.Bytes) {
		case envoy.HTTP2:
			add(backendCause(b.key, ""), "at "+describe(b.key)+", whose appProtocol or protocol means HTTP/2",
				"use HTTP/1.1 there")
		case envoy.Negotiated:
			add(backendCause(b.key, ""), "at "+describe(b.key)+" if its server chooses HTTP/2",
				"set its protocol to HTTP11")
		}
	}
	return out
}

// endsAsErrors reports outlier detection for backends that are known to get upgraded connections. Envoy takes the end
// of one for a failed connection, and can only count both or neither.
func (m meeting) endsAsErrors(rule int, action *routev3.RouteAction) (out []record.Problem) {
	upgrades := slices.ContainsFunc(m.bindings, func(b binding) bool { return b.listener.allowsUpgrades(action) })
	for _, b := range m.named(envoy.Destinations(action)) {
		if b.ejects != nil && (b.WebSockets || upgrades) && envoy.ProtocolOf(b.Bytes) != envoy.HTTP2 {
			out = append(out, limited(rule, record.FieldOutliers, b.ejects, "outlierDetection of TrafficPolicy "+
				b.ejects.Name+" counts each WebSocket or upgraded connection that "+describe(b.key)+" closes as an "+
				"error: set its consecutiveErrors to 0, and use a healthCheck"))
		}
	}
	return out
}

func (l *listener) forwardsBody() bool {
	return l.Filters != nil &&
		slices.ContainsFunc(l.Filters.Run, func(f record.Filter) bool { return envoy.ForwardsBody(f.Config) })
}

// defaultsNotTaken reports the settings of the Gateway that a ServiceImport does not take. The record of the route has
// the notices for its own policies.
func (m meeting) defaultsNotTaken(rule int, b routeBackend) (out []record.Problem) {
	if b.Import == nil {
		return nil
	}
	for _, a := range m.gateway.record.Policies {
		for _, s := range a.Settings {
			if len(s.Cluster) > 0 && !b.key.Takes(s.Field) {
				out = append(out, record.NotForImport(rule, s.Field, a.Policy))
			}
		}
	}
	return out
}
