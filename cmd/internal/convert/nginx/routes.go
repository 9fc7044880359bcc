package nginx

import (
	"maps"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// routeDraft holds the rules for a set of hostnames, before they are written. It becomes several routes if the rules do
// not fit into one.
type routeDraft struct {
	kind, suffix  string
	parents       []Map
	hostnames     []string // nil matches all other hosts
	rulesPerRoute [][]Map  // the rules of each route
	// hiddenFromExternalDNS is set if external-dns must skip these routes, because another route supplies the host's
	// DNS target.
	hiddenFromExternalDNS bool
	hasBackends           bool // some rule forwards requests, so the TrafficPolicy of the Ingress applies
}

// routeDrafts collects the drafts of an Ingress. Hosts with the same parents and rules share a draft.
type routeDrafts struct {
	all   []*routeDraft
	byKey map[string]*routeDraft
}

func (d *routeDrafts) add(host string, one routeDraft) {
	if len(one.rulesPerRoute) == 0 {
		return
	}
	key := fingerprint([]any{one, host == ""})
	if d.byKey[key] == nil || len(d.byKey[key].hostnames) == maxHostnamesPerRoute {
		d.byKey[key], d.all = &one, append(d.all, &one)
	}
	if host != "" {
		d.byKey[key].hostnames = append(d.byKey[key].hostnames, host)
	}
}

func (ing *ingress) routeKind() string {
	if ing.usesGRPCRoute {
		return "GRPCRoute"
	}
	return "HTTPRoute"
}

func (c *conversion) writeIngress(ing *ingress) {
	if len(ing.servers) == 0 {
		return
	}
	for _, s := range ing.servers {
		s.denyRestrictedPassthrough(ing)
	}
	if len(ing.deniedKeys) > 0 {
		ing.denyPolicyName = c.uniqueName("AccessPolicy", ing.namespace, ing.name, "review")
		if !slices.ContainsFunc(ing.servers, func(s *server) bool { return s.passthroughIngress == ing }) ||
			slices.ContainsFunc(ing.servers, func(s *server) bool { return s.passthroughIngress == nil }) {
			ing.notes.Deny(ing.namespace, ing.denyPolicyName, ing.whyDenied())
		}
	}
	c.writeListenerSets(ing)
	d := &routeDrafts{byKey: map[string]*routeDraft{}}
	for _, s := range ing.servers {
		c.draftRoutesForHost(ing, s, d)
	}
	c.writeRoutes(ing, d.all)
	ing.notes.Exact("spec.rules")
	ing.reportToolAnnotations()
}

// draftRoutesForHost drafts the routes of an Ingress for one host. If HTTP and HTTPS have the same rules, one route
// serves both.
func (c *conversion) draftRoutesForHost(ing *ingress, s *server, d *routeDrafts) {
	http := routeDraft{parents: s.gateway.httpParentRefs(ing)}
	if s.httpListener != nil {
		http.parents = []Map{s.httpListener.parentRef(ing)}
	}
	var served, plain []rule
	for _, l := range s.locationsOf[ing] {
		if s.passthroughIngress == nil && s.httpsListener != nil {
			served = append(served, c.rulesOf(s, l, nil, true)...)
		}
		plain = append(plain, c.plaintextRules(s, l)...)
	}
	switch {
	case s.passthroughIngress == ing:
		c.draftPassthrough(ing, s, d)
		fallthrough
	case s.httpsListener == nil || s.passthroughIngress != nil:
		d.addRules(s.host, http, plain)
	case s.httpListener != nil || !slices.EqualFunc(served, plain, sameRule):
		d.addRules(s.host, routeDraft{parents: []Map{s.httpsListener.parentRef(ing)},
			hiddenFromExternalDNS: s.httpListener != nil}, served)
		d.addRules(s.host, routeDraft{parents: http.parents, suffix: "http"}, plain)
	default:
		d.addRules(s.host, routeDraft{parents: append(http.parents, s.httpsListener.parentRef(ing))}, served)
	}
}

// plaintextRules returns the rules of a location for the listeners without TLS.
func (c *conversion) plaintextRules(s *server, l *location) (out []rule) {
	filters := s.httpsRedirect(l)
	if filters == nil {
		return c.rulesOf(s, l, nil, false)
	}
	if c.controller.canInferHTTPS() && s.passthroughIngress == nil && s.clientTLS.caSecret == "" &&
		!s.snippetRedirect(l).ignoresProxy {
		out = c.rulesOf(s, l, headerNameValue("X-Forwarded-Proto", "https"), false)
	}
	filters = withReplyHeaders(filters, s.responseEdits(l, false))
	return append(out, rule{location: l, action: Map{"filters": c.ruleFilters(l.ingress, filters)}})
}

func sameRule(a, b rule) bool {
	return a.location == b.location && a.method == b.method && reflect.DeepEqual(a.headers, b.headers) &&
		reflect.DeepEqual(a.action, b.action)
}

// addRules puts the rules that forward gRPC into a GRPCRoute, and all other rules into an HTTPRoute.
func (d *routeDrafts) addRules(host string, one routeDraft, rules []rule) {
	byKind, forwards := map[string][]rule{}, map[string]bool{}
	for _, r := range rules {
		kind := "HTTPRoute"
		if r.action["backendRefs"] != nil {
			kind = r.location.ingress.routeKind()
			forwards[kind] = true
		}
		byKind[kind] = append(byKind[kind], r)
	}
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		one.kind, one.rulesPerRoute, one.hasBackends = kind, packRules(kind, byKind[kind]), forwards[kind]
		d.add(host, one)
	}
}

// denyRestrictedPassthrough makes the Ingress deny all connections if it uses TLS passthrough on a host with access
// restrictions, which a TLSRoute cannot enforce. The restrictions may be in force today: ingress-nginx enforces them if
// it runs without --enable-ssl-passthrough.
func (s *server) denyRestrictedPassthrough(ing *ingress) {
	if s.passthroughIngress != ing {
		return
	}
	if ing.controller.blocklists != nil {
		ing.deny("ssl-passthrough", "an L4 route cannot enforce the Gateway's rules for block-user-agents or "+
			"block-referers. Convert this Ingress without these keys, to a Gateway of its own")
	}
	for _, other := range s.ingresses {
		if len(other.deniedKeys) > 0 || len(other.access.authMethods) > 0 || s.clientTLS.caSecret != "" ||
			s.hasSnippetReply() || other != ing && other.access.addresses != nil {
			ing.deny("ssl-passthrough", other.object.String()+" restricts the host, but an L4 route has no "+
				"authentication and no paths. Remove one or the other")
			return
		}
	}
}

func (c *conversion) draftPassthrough(ing *ingress, s *server, d *routeDrafts) {
	backend := s.locationsByKey[locationKey{path: "/"}].backend
	_, port := c.lookupService(ing.namespace, backend)
	if port.Port == 0 && backend.Port.Number == 0 {
		ing.markLost("Service "+backend.Name, "routes name ports by number. Add the Service to the input")
		return
	}
	if port.Port == 0 {
		port.Port = backend.Port.Number
	}
	d.add(s.host, routeDraft{kind: "TLSRoute", parents: []Map{s.httpsListener.parentRef(ing)},
		hiddenFromExternalDNS: s.httpListener != nil,
		rulesPerRoute:         [][]Map{{{"backendRefs": []Map{{"name": backend.Name, "port": port.Port}}}}}})
}

// maxPolicyTargets is the most targetRefs that a policy may have.
const maxPolicyTargets = 16

func (c *conversion) writeRoutes(ing *ingress, all []*routeDraft) {
	var forwarding []Map
	for _, d := range all {
		for _, rules := range d.rulesPerRoute {
			name := c.uniqueName(d.kind, ing.namespace, ing.name, d.suffix)
			spec := Map{"parentRefs": d.parents, "rules": rules}
			if d.hostnames != nil {
				spec["hostnames"] = d.hostnames
			}
			if d.kind == "TLSRoute" {
				c.protectTLSRoute(ing, convert.Target(d.kind, name, ""))
			}
			if d.hasBackends {
				forwarding = append(forwarding, convert.Target(d.kind, name, ""))
			}
			route := convert.New(convert.GatewayAPI, d.kind, ing.namespace, name, spec)
			if d.hiddenFromExternalDNS {
				route.SetAnnotations(ing.dnsSkipAnnotations())
			}
			ing.addObject(route, annotationOwnersOf(d)...)
		}
	}
	for targets := range slices.Chunk(forwarding, maxPolicyTargets) {
		if spec := maps.Clone(ing.traffic.policy); len(spec) > 0 {
			spec["targetRefs"] = targets
			ing.addObject(convert.New(convert.FleetgateAPI, "TrafficPolicy", ing.namespace,
				c.uniqueName("TrafficPolicy", ing.namespace, ing.name), spec))
		}
	}
}

// annotationOwnersOf returns the tools whose annotations are copied from the Ingress to a draft's routes. A secondary
// route, which has a name suffix such as "http", gets only the annotations of external-dns. Otherwise, dashboards that
// discover applications by annotation would list the application twice.
func annotationOwnersOf(d *routeDraft) []annotationOwner {
	if d.suffix != "" {
		return []annotationOwner{externalDNS}
	}
	return []annotationOwner{externalDNS, unknownOwner}
}

// protectTLSRoute adds the AccessPolicy for a TLSRoute. It must be called before the route is added to the output, so
// that the policy is applied first. A TLSRoute rule cannot refer to a policy, so the route would be unprotected while
// the policy is missing.
func (c *conversion) protectTLSRoute(ing *ingress, route Map) {
	switch {
	case len(ing.deniedKeys) > 0:
		ing.notes.Deny(ing.namespace, c.uniqueName("AccessPolicy", ing.namespace, ing.name, "review-tls"),
			ing.whyDenied(), route)
	case ing.access.addresses != nil:
		c.addAccessPolicy(ing, "tls", Map{"targetRefs": []Map{route}, "addresses": ing.access.addresses})
		ing.markDifferent("ssl-passthrough", "the address ranges apply to the stream, which they do not in nginx")
	}
}
