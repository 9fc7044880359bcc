// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// claimKey groups the matches between which only age decides. Copies have new ages, so of equal matches the output must
// have only the winner's.
type claimKey struct {
	listener          *listener
	kind, host, match string
}

// claim is one match of a route, on one host of a listener.
type claim struct {
	key         claimKey
	route       *route
	rule, match int
	parsed      routeMatch
	path        string        // as written, because Envoy Gateway ranks /a/ above /a
	isCertain   bool          // the input shows that the listener accepts the route
	access      func() string // returns equal strings for rules that admit the same requests
}

// beats reports whether Envoy Gateway is known to prefer a to b.
func (a claim) beats(b claim) bool {
	own, other := a.route.GetCreationTimestamp().Time, b.route.GetCreationTimestamp().Time
	return a.isCertain && a.path == b.path && !own.IsZero() && !other.IsZero() && cmp.Or(own.Compare(other),
		strings.Compare(a.route.GetNamespace(), b.route.GetNamespace()),
		strings.Compare(a.route.GetName(), b.route.GetName())) < 0
}

// routeShare is what competing routes leave of a route on some hosts. Its zero value is the whole route. Its fields are
// exported so that routePlan.key can marshal them.
type routeShare struct {
	Hostnames []string       // nil for all of the route's hostnames
	Omitted   map[int][]int  // the matches that another route wins, by rule
	Denied    map[int]string // the reasons to deny requests, by rule
}

// servedPart returns a rule without its omitted matches, or nil if no match remains.
func (s routeShare) servedPart(index int, rule Map) Map {
	if s.Omitted[index] == nil {
		return rule
	}
	var kept []any
	for i, match := range mapsIn(rule["matches"]) {
		if !slices.Contains(s.Omitted[index], i) {
			kept = append(kept, match)
		}
	}
	if kept == nil {
		return nil
	}
	return mergeMaps(rule, Map{"matches": kept})
}

func (c *converter) indexClaims() {
	c.claims = map[claimKey][]claim{}
	for _, r := range c.routes {
		for _, l := range r.listeners() {
			for _, host := range r.hostsOn(l) {
				for _, own := range c.claimsOf(r, l, host) {
					c.claims[own.key] = append(c.claims[own.key], own)
				}
			}
		}
	}
}

// hostsOn maps each hostname of the route to its intersection with the listener's hostname. A route without hostnames
// has the key "". l may be nil.
func (r *route) hostsOn(l *listener) map[string]string {
	if l == nil {
		return nil
	}
	names, _ := r.spec["hostnames"].([]any)
	if len(names) == 0 {
		return map[string]string{"": l.hostname}
	}
	hosts := map[string]string{}
	for _, item := range names {
		if name := scalarText(item); l.hostname == "" || explain.MatchesDomain(l.hostname, name) {
			hosts[name] = name
		} else if explain.MatchesDomain(name, l.hostname) {
			hosts[name] = l.hostname
		}
	}
	return hosts
}

// mapsOrDefault returns the rules or matches in a list. An empty list stands for one item with defaults.
func mapsOrDefault(list any) []Map {
	if all := mapsIn(list); all != nil {
		return all
	}
	return []Map{{}}
}

func (c *converter) claimsOf(r *route, l *listener, host string) (all []claim) {
	allowed, known := c.allowsRoute(l, r)
	if known && !allowed {
		return nil
	}
	isCertain := known && r.Uncertainty == "" && !r.isRejectedBy(l)
	for i, rule := range mapsOrDefault(r.spec["rules"]) {
		access := sync.OnceValue(func() string { return c.accessKey(r, l, i, rule) })
		isServed := isCertain && !slices.ContainsFunc(matchesOf(rule), routeMatch.hasInvalidExpression)
		for j, match := range mapsOrDefault(rule["matches"]) {
			grpcMethod, _ := match["method"].(Map)
			m := parseMatch(match)
			key := jsonKey([]any{m.Path, m.Method, len(m.Headers), len(m.Query),
				mergeMaps(Map{"type": "Exact"}, grpcMethod), c.filterValues(r, rule, "matches")})
			all = append(all, claim{key: claimKey{l, r.GetKind(), host, key}, route: r, rule: i, match: j, parsed: m,
				path: cmp.Or(scalarText(valueAt(match, "path", "value")), "/"), isCertain: isServed, access: access})
		}
	}
	return all
}

// isRejectedBy reports whether the route's status says that a listener does not accept all of it.
func (r *route) isRejectedBy(l *listener) bool {
	return slices.ContainsFunc(mapsIn(objectValueAt(r.Object, "status", "parents")), func(status Map) bool {
		ref := parseRef(status["parentRef"], "Gateway", r.GetNamespace())
		if ref.withSection("") != refTo(l.parent.Object) || cmp.Or(ref.section, l.name) != l.name {
			return false
		}
		return slices.ContainsFunc(mapsIn(status["conditions"]), func(c Map) bool {
			return c["type"] == "Accepted" && c["status"] == "False" ||
				c["type"] == "PartiallyInvalid" && c["status"] == "True"
		})
	})
}

// allowsRoute evaluates a listener's allowedRoutes. known is false if that needs a Namespace which the input lacks.
func (c *converter) allowsRoute(l *listener, r *route) (allowed, known bool) {
	kinds := mapsIn(valueAt(l.allowedRoutes, "kinds"))
	if kinds != nil && !slices.ContainsFunc(kinds, func(k Map) bool { return k["kind"] == r.GetKind() }) {
		return false, true
	}
	if from := valueAt(l.allowedRoutes, "namespaces", "from"); from != "Selector" {
		return from == "All" || r.GetNamespace() == l.parent.GetNamespace(), true
	}
	var parsed metav1.LabelSelector
	fields, _ := valueAt(l.allowedRoutes, "namespaces", "selector").(Map)
	namespace, found := c.in.Get("", "Namespace", "", r.GetNamespace())
	if !found || runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &parsed) != nil {
		return false, false
	}
	selector, err := metav1.LabelSelectorAsSelector(&parsed)
	own := labels.Merge(namespace.GetLabels(), labels.Set{"kubernetes.io/metadata.name": r.GetNamespace()})
	return err == nil && selector.Matches(own), err == nil && namespace.Uncertainty == ""
}

// filterValues returns a field of each HTTPRouteFilter of a rule that sets it.
func (c *converter) filterValues(r *route, rule Map, name string) (values []any) {
	for _, filter := range mapsIn(rule["filters"]) {
		ref := parseRef(filter["extensionRef"], "", r.GetNamespace())
		o, _ := c.in.Get(envoyGatewayGroup, ref.kind, ref.namespace, ref.name)
		if value := objectValueAt(o, "spec", name); value != nil {
			values = append(values, value)
		}
	}
	return values
}

// accessKey describes the policies and filters that may refuse the requests of a rule on a listener.
func (c *converter) accessKey(r *route, l *listener, index int, rule Map) string {
	p := c.planFor(r, l).rules[index]
	parts := []any{p.denyReason, p.limits, c.filterValues(r, rule, "directResponse")}
	for _, s := range slices.Concat(p.accessPolicies, p.externalAuth) {
		parts = append(parts, s.object.GetNamespace(), s.root().accessRestrictions())
	}
	for _, filter := range mapsIn(rule["filters"]) {
		if filter["type"] == "ExternalAuth" {
			parts = append(parts, r.GetNamespace(), filter)
		}
	}
	return jsonKey(parts)
}

// shareOn returns what competing routes leave of a route on one host, and reports each match that they win.
func (c *converter) shareOn(r *route, l *listener, host string) (s routeShare, isServed bool) {
	s = routeShare{Omitted: map[int][]int{}, Denied: map[int]string{}}
	claims := c.claimsOf(r, l, host)
	for _, own := range claims {
		rivals := c.claims[own.key]
		takesAll := func(rival claim) bool { return rival.parsed.equal(own.parsed) && rival.beats(own) }
		if i := slices.IndexFunc(rivals, takesAll); i >= 0 {
			s.Omitted[own.rule] = append(s.Omitted[own.rule], own.match)
			own.reportOmitted(c.out.NotesFor(r.Object), rivals[i].route)
			continue
		}
		isServed = true
		i := slices.IndexFunc(rivals, func(rival claim) bool {
			if rival.route == r || rival.access() == own.access() {
				return false
			}
			_, relation := own.parsed.intersect(rival.parsed)
			return relation != disjoint && !own.beats(rival)
		})
		if i >= 0 {
			s.Denied[own.rule] = rivals[i].route.String() + " matches the same requests with other access checks, and " +
				"only age decides between them. Make one more specific, or remove it. For equal matches, --context " +
				"finds the winner"
		}
	}
	if len(s.Omitted)+len(s.Denied) == 0 {
		return routeShare{}, true
	}
	return s, isServed
}

func (a claim) reportOmitted(n *convert.Notes, winner *route) {
	n.Different(fmt.Sprintf("spec.rules[%d]", a.rule), fmt.Sprintf("match %d is left out for host %q of listener %q. "+
		"It gets no requests there, because Envoy Gateway prefers %s by age and name", a.match,
		cmp.Or(a.key.host, "*"), a.key.listener.name, winner))
}

// plansFor returns a plan for each group of hosts on which a route keeps the same matches. l may be nil.
func (c *converter) plansFor(r *route, l *listener) (plans []*routePlan) {
	hosts, byShare := r.hostsOn(l), map[string]*routePlan{}
	if len(hosts) == 0 {
		return []*routePlan{c.planFor(r, l)}
	}
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		share, isServed := c.shareOn(r, l, hosts[name])
		if !isServed {
			continue
		}
		key := jsonKey(share)
		if byShare[key] == nil {
			p := c.planFor(r, l)
			for i, reason := range share.Denied {
				p.rules[i].denyReason = cmp.Or(p.rules[i].denyReason, reason)
			}
			p.share, byShare[key], plans = share, p, append(plans, p)
		}
		byShare[key].share.Hostnames = append(byShare[key].share.Hostnames, name)
	}
	if len(plans) == 1 && len(plans[0].share.Hostnames) == len(hosts) {
		plans[0].share.Hostnames = nil
	}
	if r.ranksLowerOn(l) {
		for _, p := range plans {
			p.share.narrowHostnames(hosts)
		}
	}
	return plans
}

// ranksLowerOn reports whether the route gets a listener's hostname through a wider one, and another route gets it
// through a different one. Envoy Gateway then compares only their matches, but Fleetgate first the declared hostnames.
func (r *route) ranksLowerOn(l *listener) bool {
	declared := func(of *route) (name string, found bool) {
		for own, host := range of.hostsOn(l) {
			if host == l.hostname && (own == host || name != host && len(own) >= len(name)) {
				name, found = own, true
			}
		}
		return name, found
	}
	own, found := declared(r)
	return found && own != l.hostname && !r.isL4() && slices.ContainsFunc(l.routes, func(other *route) bool {
		theirs, found := declared(other)
		return found && theirs != own
	})
}

// narrowHostnames replaces the hostnames by their intersections with that of the listener: see hostsOn.
func (s *routeShare) narrowHostnames(hosts map[string]string) {
	var narrow []string
	for name, host := range hosts {
		if s.Hostnames == nil || slices.Contains(s.Hostnames, name) {
			narrow = append(narrow, host)
		}
	}
	s.Hostnames = sortedSet(narrow)
}
