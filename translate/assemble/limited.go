package assemble

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/ruledefaults"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Some settings do not work in combination with other settings. The settings may come from a route, its backends, its
// listener or its Gateway, so only this package sees them together. It reports each such combination as a notice in the
// route's status rather than the policy's, because one route must not affect the status of a policy that many routes
// share.

// routeOnGateway is a route with its backends, as attached to one Gateway.
type routeOnGateway struct {
	*attachment
	route      *record.Route
	matches    [][]compiled.Match // by rule; all notices share them, so that a match is decoded once
	backends   []routeBackend
	asksServer bool
}

// routeBackend is a backend that a route refers to.
type routeBackend struct {
	*record.Backend
	key                 record.Key
	hashBalancingPolicy *record.Object                  // the policy that sets hash-based load balancing, or nil
	hashKey             *routev3.RouteAction_HashPolicy // the part of a request that is hashed to choose an endpoint
	outlierPolicy       *record.Object                  // the policy that sets outlier detection, or nil
	detour              string                          // a cluster whose pods are behind an east-west Gateway, or ""
	ignored             backendref.IgnoredFields
	importsHTTP2        bool
}

// protocol returns the version of HTTP that proxies speak with the backend.
func (b routeBackend) protocol() envoy.Protocol {
	if b.importsHTTP2 {
		return envoy.HTTP2
	}
	return envoy.ProtocolOf(b.Bytes)
}

// meetingOf combines a route, the backends among refs, and the route's attachment to a Gateway.
func (s *State) meetingOf(r *record.Route, refs []record.Key, a *attachment) routeOnGateway {
	m := routeOnGateway{attachment: a, route: r, matches: make([][]compiled.Match, len(r.Rules)),
		asksServer: slices.ContainsFunc(refs, isAuthServer)}
	for i, rule := range r.Rules {
		m.matches[i] = make([]compiled.Match, len(rule.Matches))
		for j, match := range rule.Matches {
			m.matches[i][j] = ReadMatch(match)
		}
	}
	for _, k := range refs {
		if b := liveAs[record.Backend](s.entries[k]); b != nil && !b.Missing {
			one := a.gateway.routeBackend(k, b)
			one.detour, one.ignored = s.firstDetour(k, b), s.ignoredFields(k, b)
			one.importsHTTP2 = b.Import != nil && s.importedProtocol(k, b.Import) == upstream.HTTP2
			m.backends = append(m.backends, one)
		}
	}
	return m
}

// limitedSettings returns a notice for each setting of an HTTPRoute or GRPCRoute rule that lacks its full effect
// because of another setting.
func (m routeOnGateway) limitedSettings() (out []record.Problem) {
	concerned := m.mayHaveLimitedSettings()
	for i := range m.route.Rules {
		if concerned || m.configures(i, envoy.CORSFilter) { // most routes need not be unmarshalled
			out = append(out, m.ruleNotices(i)...)
		}
	}
	return out
}

// configures reports whether a match of a rule configures an HTTP filter.
func (m routeOnGateway) configures(rule int, filter string) bool {
	return slices.ContainsFunc(m.matches[rule], func(match compiled.Match) bool { return match.Configures(filter) })
}

func (g *gateway) routeBackend(k record.Key, b *record.Backend) routeBackend {
	out := routeBackend{Backend: b, key: k}
	for _, c := range g.chosenSettings(k, b, false) {
		if c.Field == record.FieldLoadBalancing && envoy.Hashes(c.Cluster) {
			out.hashBalancingPolicy, out.hashKey = new(c.policy), envoy.HashKey(c.Cluster)
		}
		if c.Field == record.FieldOutliers && len(c.Cluster) > 0 {
			out.outlierPolicy = new(c.policy)
		}
	}
	return out
}

// mayHaveLimitedSettings is a quick check for whether the route has any policy or backend that can lead to a notice. If
// it has none, most of its Envoy routes need not be unmarshalled.
func (m routeOnGateway) mayHaveLimitedSettings() bool {
	upgrades := func(a record.Attached) bool { return hasField(a, "upgrades") }
	return slices.ContainsFunc(m.route.Policies, upgrades) ||
		slices.ContainsFunc(m.bindings, func(b binding) bool {
			return b.listener.allowsUpgrades(nil) || b.listener.ruleDefaults().MayRepeatEffects()
		}) ||
		slices.ContainsFunc(m.backends, func(b routeBackend) bool {
			return b.hashBalancingPolicy != nil && len(m.backends) > 1 || b.Import != nil &&
				len(m.gateway.record.Policies) > 0 ||
				b.usesClusterIP() || b.detour != "" || b.outlierPolicy != nil || b.key.IsPool() || isProcessor(b.key)
		})
}

func hasField(a record.Attached, field string) bool {
	return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field == field })
}

// allowsUpgrades reports whether a route action on this listener allows HTTP upgrades other than WebSocket.
func (l *listener) allowsUpgrades(own *routev3.RouteAction) bool {
	if l.guard == nil {
		return envoy.AllowsUpgrades(own)
	}
	return envoy.AllowsUpgrades(append([]*routev3.RouteAction{own}, l.guard.passed.actions...)...)
}

// ruleDefaults returns the timeouts and the retry that the rules on this listener inherit.
func (l *listener) ruleDefaults() ruledefaults.Defaults {
	if l.guard == nil {
		return ruledefaults.Defaults{}
	}
	return l.guard.passed.defaults
}

// ruleNotices returns the notices of one rule. The rule's backends may be spread over several Envoy routes.
func (m routeOnGateway) ruleNotices(i int) (out []record.Problem) {
	var clusters []string
	var actions []*routev3.RouteAction
	repeats := false
	for j, match := range m.route.Rules[i].Matches {
		route := m.matches[i][j].Route()
		repeats = repeats || slices.ContainsFunc(m.bindings, func(b binding) bool {
			return b.listener.ruleDefaults().RepeatsEffects(route, &m.route.Rules[i], match.Sort.GRPC)
		})
		out = slices.Concat(out, m.skippedCORSNotices(i, route), m.processingNotices(i, route))
		if action := route.GetRoute(); action != nil && !match.Sort.GRPC {
			out = append(out, m.upgradeNotices(i, action, &m.matches[i][j])...)
			out = append(out, m.outlierNotices(i, action)...)
		}
		if action := route.GetRoute(); action != nil {
			clusters, actions = append(clusters, envoy.Destinations(action)...), append(actions, action)
		}
	}
	backends := m.backendsNamed(clusters)
	if repeats && slices.ContainsFunc(backends, func(b routeBackend) bool { return b.Import == nil || !b.key.IsPool() }) {
		out = append(out, limitedSettingNotice(i, ruledefaults.FieldRetry, nil, "the retry of the Gateway's "+
			"TrafficPolicy can send a POST again that a backend has received: give this rule its own retry, or ask the "+
			"Gateway's owner for safeMethodsOnly"))
	}
	out = append(out, m.hashSplitNotices(i, backends, actions)...)
	for _, b := range backends {
		out = slices.Concat(out, m.importNotices(i, b), m.hiddenPodNotices(i, b))
	}
	return out
}

// backendsNamed returns the backends of the named Envoy clusters, without duplicates.
func (m routeOnGateway) backendsNamed(clusters []string) []routeBackend {
	return filter(m.backends, func(b routeBackend) bool { return slices.Contains(clusters, b.Name) })
}

// skippedCORSNotices returns a notice if a rule has CORS, responds without a backend, and was compiled before
// format.CORSOfAnswers. Envoy runs its CORS filter only for routes that have a cluster. A rule with invalid backends
// gets no notice, because it already has a condition.
func (m routeOnGateway) skippedCORSNotices(rule int, route *routev3.Route) []record.Problem {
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
	return []record.Problem{limitedSettingNotice(rule, "CORS", nil, "CORS has no effect beside "+answer+
		" until the upgrade is finished: run `fleetgate upgrade finish`")}
}

// upgradeNotices returns a notice for each setting that breaks the HTTP upgrades which a TrafficPolicy allows.
// WebSockets are not affected: they skip forwardBody, and HTTP/2 can carry them (RFC 8441).
func (m routeOnGateway) upgradeNotices(rule int, action *routev3.RouteAction,
	match *compiled.Match) (out []record.Problem) {
	allowing := filter(m.bindings, func(b binding) bool { return b.listener.allowsUpgrades(action) })
	if len(allowing) == 0 {
		return nil
	}
	add := func(cause record.Cause, why, cure string) {
		p := limitedSettingNotice(rule, "upgrades", nil, "upgrades of a TrafficPolicy fail "+why+": "+cure+
			", or set upgrades to [] for this rule")
		p.Cause = cause
		out = append(out, p)
	}
	if match.ForwardsBody() ||
		slices.ContainsFunc(allowing, func(b binding) bool { return b.listener.forwardsBody() }) {
		add(record.Cause{}, "behind ExternalAuth with forwardBody", "remove forwardBody")
	}
	for _, b := range m.backendsNamed(envoy.Destinations(action)) {
		switch b.protocol() {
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

// outlierNotices returns a notice for each backend that has outlier detection and may get upgraded connections,
// such as WebSockets. Envoy counts the normal end of an upgraded connection as a connection failure, and cannot be told
// to count only real failures.
func (m routeOnGateway) outlierNotices(rule int, action *routev3.RouteAction) (out []record.Problem) {
	upgrades := slices.ContainsFunc(m.bindings, func(b binding) bool { return b.listener.allowsUpgrades(action) })
	for _, b := range m.backendsNamed(envoy.Destinations(action)) {
		declared := b.WebSockets || upgrades
		possible := declared || !b.NoWebSockets && !b.usesClusterIP() && m.gateway.applies(format.EverydayTraffic)
		if b.outlierPolicy == nil || !possible || b.protocol() == envoy.HTTP2 {
			continue
		}
		cure := "set its consecutiveErrors to 0, and use a healthCheck"
		if !declared {
			cure += ". If a Service has no WebSockets, give its port the appProtocol http"
		}
		out = append(out, limitedSettingNotice(rule, record.FieldOutliers, b.outlierPolicy,
			"outlierDetection of TrafficPolicy "+b.outlierPolicy.Name+" counts each WebSocket or upgraded connection "+
				"that "+describe(b.key)+" closes as an error: "+cure))
	}
	return out
}

func (l *listener) forwardsBody() bool {
	return l.Filters != nil &&
		slices.ContainsFunc(l.Filters.Run, func(f record.Filter) bool { return envoy.ForwardsBody(f.Config) })
}

// importNotices returns a notice for each of the Gateway's backend settings that an import or a pool ignores. The
// route's record already has the notices for the route's own policies.
func (m routeOnGateway) importNotices(rule int, b routeBackend) (out []record.Problem) {
	if b.Import == nil && !b.key.IsPool() {
		return nil
	}
	for _, a := range m.gateway.record.Policies {
		for _, s := range a.Settings {
			if len(s.Cluster) > 0 && !b.key.Takes(s.Field) {
				out = append(out, record.NotTakenBy(b.key, rule, s.Field, a.Policy))
			}
			if s.Field == ruledefaults.FieldRetry && b.Import != nil && b.key.IsPool() {
				out = append(out, record.NoRetryOfPool(rule))
			}
		}
	}
	return out
}
