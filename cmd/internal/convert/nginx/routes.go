package nginx

import (
	"maps"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// draft is the rules of some hostnames, which may need several routes.
type draft struct {
	kind, suffix string
	parents      []Map
	hostnames    []string // nil = all others
	rules        [][]Map  // the rules of each route
	unpublished  bool     // external-dns must skip it, since another route has the host's target
	forwards     bool     // the Ingress's TrafficPolicy concerns it
}

// drafts joins the hosts of an Ingress that have the same parents and rules.
type drafts struct {
	all   []*draft
	byKey map[string]*draft
}

func (d *drafts) add(host string, one draft) {
	if len(one.rules) == 0 {
		return
	}
	key := fingerprint([]any{one, host == ""})
	if d.byKey[key] == nil || len(d.byKey[key].hostnames) == maxHostnames {
		d.byKey[key], d.all = &one, append(d.all, &one)
	}
	if host != "" {
		d.byKey[key].hostnames = append(d.byKey[key].hostnames, host)
	}
}

func (ing *ingress) routeKind() string {
	if ing.grpc {
		return "GRPCRoute"
	}
	return "HTTPRoute"
}

func (c *conversion) writeIngress(ing *ingress) {
	if len(ing.servers) == 0 {
		return
	}
	for _, s := range ing.servers {
		s.checkPassthrough(ing)
	}
	if len(ing.denials) > 0 {
		ing.denyName = c.name("AccessPolicy", ing.namespace, ing.name, "review")
		if !slices.ContainsFunc(ing.servers, func(s *server) bool { return s.passthrough == ing }) ||
			slices.ContainsFunc(ing.servers, func(s *server) bool { return s.passthrough == nil }) {
			ing.notes.Deny(ing.namespace, ing.denyName, ing.whyDenied())
		}
	}
	ing.writeListenerSets()
	d := &drafts{byKey: map[string]*draft{}}
	for _, s := range ing.servers {
		c.draftHost(ing, s, d)
	}
	c.writeRoutes(ing, d.all)
	ing.notes.Exact("spec.rules")
	ing.reportTools()
}

// draftHost drafts the routes of an Ingress for one host. If both schemes get the same, one route serves them.
func (c *conversion) draftHost(ing *ingress, s *server, d *drafts) {
	http := draft{parents: s.gateway.plainParents(ing)}
	if s.http != nil {
		http.parents = []Map{s.http.parent(ing)}
	}
	var served, plain []rule
	for _, l := range s.locationsOf[ing] {
		if s.passthrough == nil && s.https != nil {
			served = append(served, c.rulesOf(s, l, nil, true)...)
		}
		plain = append(plain, c.plainRules(s, l)...)
	}
	switch {
	case s.passthrough == ing:
		c.draftPassthrough(ing, s, d)
		fallthrough
	case s.https == nil || s.passthrough != nil:
		d.addRules(s.host, http, plain)
	case s.http != nil || !slices.EqualFunc(served, plain, sameRule):
		d.addRules(s.host, draft{parents: []Map{s.https.parent(ing)}, unpublished: s.http != nil}, served)
		d.addRules(s.host, draft{parents: http.parents, suffix: "http"}, plain)
	default:
		d.addRules(s.host, draft{parents: append(http.parents, s.https.parent(ing))}, served)
	}
}

// plainRules returns the rules of a location for the listeners without TLS.
func (c *conversion) plainRules(s *server, l *location) (out []rule) {
	filters := s.toHTTPS(l)
	if filters == nil {
		return c.rulesOf(s, l, nil, false)
	}
	if c.controller.learnsScheme() && s.passthrough == nil && s.clients.secret == "" {
		out = c.rulesOf(s, l, headerIs("X-Forwarded-Proto", "https"), false)
	}
	filters = answerWith(filters, s.responseEdits(l, false))
	return append(out, rule{at: l, action: Map{"filters": c.filters(l.ingress, filters)}})
}

func sameRule(a, b rule) bool {
	return a.at == b.at && a.method == b.method && reflect.DeepEqual(a.headers, b.headers) &&
		reflect.DeepEqual(a.action, b.action)
}

// addRules puts the rules that forward gRPC into a GRPCRoute, and all others into an HTTPRoute.
func (d *drafts) addRules(host string, one draft, rules []rule) {
	byKind, forwards := map[string][]rule{}, map[string]bool{}
	for _, r := range rules {
		kind := "HTTPRoute"
		if r.action["backendRefs"] != nil {
			kind = r.at.ingress.routeKind()
			forwards[kind] = true
		}
		byKind[kind] = append(byKind[kind], r)
	}
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		one.kind, one.rules, one.forwards = kind, pack(kind, byKind[kind]), forwards[kind]
		d.add(host, one)
	}
}

// checkPassthrough denies a passthrough on a host with restrictions. They apply if the controller lacks the flag for
// passthrough, and a stream cannot have them.
func (s *server) checkPassthrough(ing *ingress) {
	if s.passthrough != ing {
		return
	}
	if ing.controller.blocklists != nil {
		ing.deny("ssl-passthrough", "an L4 route cannot enforce the Gateway's rules for block-user-agents or "+
			"block-referers. Convert this Ingress without these keys, to a Gateway of its own")
	}
	for _, other := range s.ingresses {
		if len(other.denials) > 0 || len(other.access.logins) > 0 || s.clients.secret != "" || s.answersBySnippet() ||
			other != ing && other.access.addresses != nil {
			ing.deny("ssl-passthrough", other.object.String()+" restricts the host, but an L4 route has no "+
				"authentication and no paths. Remove one or the other")
			return
		}
	}
}

func (c *conversion) draftPassthrough(ing *ingress, s *server, d *drafts) {
	backend := s.byKey[locationKey{path: "/"}].backend
	_, port := c.service(ing.namespace, backend)
	if port.Port == 0 && backend.Port.Number == 0 {
		ing.lose("Service "+backend.Name, "routes name ports by number. Add the Service to the input")
		return
	}
	if port.Port == 0 {
		port.Port = backend.Port.Number
	}
	d.add(s.host, draft{kind: "TLSRoute", parents: []Map{s.https.parent(ing)}, unpublished: s.http != nil,
		rules: [][]Map{{{"backendRefs": []Map{{"name": backend.Name, "port": port.Port}}}}}})
}

// maxTargets is the limit of a policy.
const maxTargets = 16

func (c *conversion) writeRoutes(ing *ingress, all []*draft) {
	var forwarding []Map
	for _, d := range all {
		for _, rules := range d.rules {
			name := c.name(d.kind, ing.namespace, ing.name, d.suffix)
			spec := Map{"parentRefs": d.parents, "rules": rules}
			if d.hostnames != nil {
				spec["hostnames"] = d.hostnames
			}
			if d.kind == "TLSRoute" {
				c.guardStream(ing, convert.Target(d.kind, name, ""))
			}
			if d.forwards {
				forwarding = append(forwarding, convert.Target(d.kind, name, ""))
			}
			route := convert.New(convert.GatewayAPI, d.kind, ing.namespace, name, spec)
			if d.unpublished {
				route.SetAnnotations(ing.skippedByDNS())
			}
			ing.add(route, ownersOf(d)...)
		}
	}
	for targets := range slices.Chunk(forwarding, maxTargets) {
		if spec := maps.Clone(ing.traffic.policy); len(spec) > 0 {
			spec["targetRefs"] = targets
			ing.add(convert.New(convert.Fleetgate, "TrafficPolicy", ing.namespace,
				c.name("TrafficPolicy", ing.namespace, ing.name), spec))
		}
	}
}

// ownersOf returns the tools whose annotations are copied to a route. Extra routes get only those of external-dns, so
// that dashboards list an application once.
func ownersOf(d *draft) []owner {
	if d.suffix != "" {
		return []owner{externalDNS}
	}
	return []owner{externalDNS, anybody}
}

// guardStream adds the AccessPolicy of a TLSRoute, which comes first in the output: no rule can name it.
func (c *conversion) guardStream(ing *ingress, route Map) {
	switch {
	case len(ing.denials) > 0:
		ing.notes.Deny(ing.namespace, c.name("AccessPolicy", ing.namespace, ing.name, "review-tls"), ing.whyDenied(),
			route)
	case ing.access.addresses != nil:
		c.policy(ing, "tls", Map{"targetRefs": []Map{route}, "addresses": ing.access.addresses})
		ing.differs("ssl-passthrough", "the address ranges apply to the stream, which they do not in nginx")
	}
}
