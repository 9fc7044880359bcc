// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// route is a route that Envoy Gateway serves.
type route struct {
	convert.Object
	spec        Map
	attachments []attachment
}

// attachment is a listener that a parentRef selects.
type attachment struct {
	parentRefIndex int       // index into the route's parentRefs
	listener       *listener // nil if the parent is not in the input, or has no such listener
	parentUnknown  bool      // the parent is not in the input
}

func (r *route) listeners() (out []*listener) {
	for _, a := range r.attachments {
		if a.listener != nil {
			out = append(out, a.listener)
		}
	}
	return out
}

// ruleNames returns the name of each rule, with "" for an unnamed rule.
func (r *route) ruleNames() (names []string) {
	for _, rule := range mapsIn(r.spec["rules"]) {
		names = append(names, scalarText(rule["name"]))
	}
	return names
}

// policyTargets returns all targets through which a policy can apply to the route's rules on a listener.
func (r *route) policyTargets(l *listener) []objectRef {
	all := append(l.policyTargets(), refTo(r.Object))
	for _, name := range r.ruleNames() {
		all = append(all, refTo(r.Object).withSection(name))
	}
	return all
}

func (r *route) isL4() bool { return r.GetKind() != "HTTPRoute" && r.GetKind() != "GRPCRoute" }

func (c *converter) findRoutes() {
	for _, kind := range routeKinds {
		for _, o := range c.in.All(convert.GatewayGroup, kind) {
			r := &route{Object: o}
			r.spec, _ = o.Object["spec"].(Map)
			for i, reference := range mapsIn(r.spec["parentRefs"]) {
				r.attachments = append(r.attachments, c.findAttachments(r, i, reference)...)
			}
			for _, l := range r.listeners() {
				l.routes = append(l.routes, r)
			}
			if r.attachments != nil {
				c.routes, c.knownTargets[refTo(o).String()] = append(c.routes, r), true
			}
		}
	}
}

func (c *converter) findAttachments(r *route, index int, reference Map) (out []attachment) {
	target := parseRef(reference, "Gateway", r.GetNamespace())
	p := c.parents[target.withSection("")]
	if target.kind == "XListenerSet" {
		c.out.NotesFor(r.Object).NotConverted("spec.parentRefs", target.String()+" is of an experimental "+
			"kind that has been replaced. Make it a ListenerSet, and convert again")
		return nil
	}
	if p == nil && (c.isInInput(target) || target.kind != "Gateway" && target.kind != "ListenerSet") {
		c.out.NotesFor(r.Object).Different("spec.parentRefs", "it is not copied for "+target.String()+
			", which Envoy Gateway does not serve")
		return nil
	}
	if p == nil && r.Source == "" { // The input is a whole cluster, so the parent does not exist.
		c.out.NotesFor(r.Object).NoEffect("spec.parentRefs", target.String()+" does not exist")
		return nil
	}
	for _, l := range cmp.Or(p, &parent{}).listeners {
		if cmp.Or(target.section, l.name) == l.name && cmp.Or(scalarText(reference["port"]), l.port) == l.port &&
			r.canAttachTo(l) {
			out = append(out, attachment{parentRefIndex: index, listener: l})
		}
	}
	if out == nil {
		return []attachment{{parentRefIndex: index, parentUnknown: p == nil}}
	}
	return out
}

// isTCPBehindTLS reports whether the route is a TCPRoute, and the listener terminates TLS. Envoy Gateway attaches such
// a route, but Fleetgate needs a TLSRoute.
func (r *route) isTCPBehindTLS(l *listener) bool { return r.GetKind() == "TCPRoute" && l.terminatesTLS }

// canAttachTo reports whether a listener's protocol and hostname are compatible with the route in Envoy Gateway.
func (r *route) canAttachTo(l *listener) bool {
	protocols := map[string][]string{"TLSRoute": {"TLS"}, "TCPRoute": {"TCP"}, "UDPRoute": {"UDP"}}[r.GetKind()]
	switch {
	case !r.isL4():
		protocols = []string{"HTTP", "HTTPS"}
	case r.isTCPBehindTLS(l):
		return true
	}
	hostnames, _ := r.spec["hostnames"].([]any)
	return slices.Contains(protocols, l.protocol) && (l.hostname == "" || len(hostnames) == 0 ||
		slices.ContainsFunc(hostnames, func(name any) bool {
			return explain.MatchesDomain(l.hostname, scalarText(name)) || explain.MatchesDomain(scalarText(name), l.hostname)
		}))
}

// writeRoute adds the converted route to the output. If the policies of its listeners affect the route differently, it
// adds one copy of the route for each distinct routePlan.
func (c *converter) writeRoute(r *route) {
	var plans []*routePlan
	byKey := map[string]*routePlan{}
	for _, a := range r.attachments {
		for _, p := range c.plansFor(r, a.listener) {
			// A parent that is missing from the input gets its own copy of the route, so that the route denies
			// requests only on that parent.
			if k := fmt.Sprint(a.parentUnknown, p.key()); byKey[k] == nil {
				byKey[k], plans = p, append(plans, p)
			} else {
				p = byKey[k]
			}
			p.attachments = append(p.attachments, a)
		}
	}
	n := c.out.NotesFor(r.Object)
	for _, l := range r.listeners() {
		if r.isTCPBehindTLS(l) {
			n.NotConverted("spec.parentRefs", "listener "+l.name+" of "+l.parent.String()+" terminates TLS, and "+
				"takes no TCPRoute in Fleetgate. Write a TLSRoute with the hostnames that its clients ask for")
		}
	}
	if len(plans) > 1 {
		n.Different("spec.parentRefs", fmt.Sprintf("its listeners or hosts have different policies or competing "+
			"routes, so there are %d copies", len(plans)))
	}
	for _, p := range plans {
		c.writeRouteCopy(n, r, p)
	}
}

func (c *converter) writeRouteCopy(n *convert.Notes, r *route, p *routePlan) {
	copied := convert.Copy(r.Object)
	name := c.reserveName(r.GetKind(), r.GetNamespace(), r.GetName(), copyNameSuffix)
	copied.SetName(name)
	copied.SetAPIVersion(convert.GatewayAPI)
	copied.SetLabels(labels.Merge(copied.GetLabels(), labels.Set{convertedFromLabel: "envoy-gateway"}))
	spec := copied.Object["spec"].(Map) // The spec exists, because the route has parentRefs.
	var denial string
	spec["parentRefs"], denial = c.convertParentRefs(n, r, p.attachments)
	if r.Uncertainty != "" {
		n.NotConverted("", r.Uncertainty)
		denial = r.String() + " may be different in the cluster"
	}
	if r.GetKind() == "TLSRoute" && spec["hostnames"] == nil {
		inheritHostnames(n, spec, p.attachments)
	}
	if p.share.Hostnames != nil {
		spec["hostnames"] = p.share.Hostnames
	}
	w := ruleWriter{converter: c, notes: n, route: r, share: p.share, outputRouteName: name,
		sharedNames: map[string]string{}}
	if spec["rules"] == nil && !r.isL4() {
		spec["rules"] = []any{Map{}}
	}
	parts := w.splitRules(p)
	var rules [][]Map // the output rules for each input rule
	for i, rule := range mapsIn(spec["rules"]) {
		rules = append(rules, nil)
		if served := p.share.servedPart(i, rule); served != nil {
			rules[i] = w.convertRule(i, served, p.rules[i], parts[i], denial)
		}
	}
	if rules != nil {
		spec["rules"] = slices.Concat(rules...)
	}
	n.Add(copied)
	if !r.isL4() {
		w.writeTrafficPolicies(p, rules)
	}
}

// writeTrafficPolicies adds the TrafficPolicies for a converted route and for its rules.
func (w ruleWriter) writeTrafficPolicies(p *routePlan, rules [][]Map) {
	kind, namespace := w.route.GetKind(), w.route.GetNamespace()
	if own := trafficOverrides(p.gatewayTrafficSpec, p.routeTrafficSpec); len(own) > 0 {
		w.writeTrafficPolicy(w.notes, namespace, w.outputRouteName, own, convert.Target(kind, w.outputRouteName, ""))
	}
	for i, parts := range rules {
		for _, rule := range parts {
			if own, name := trafficOverrides(p.routeTrafficSpec, p.rules[i].trafficSpec),
				scalarText(rule["name"]); len(own) > 0 {
				w.writeTrafficPolicy(w.notes, namespace, w.outputRouteName+"-"+name, own,
					convert.Target(kind, w.outputRouteName, name))
			}
		}
	}
}

// inheritHostnames gives a TLSRoute that has no hostnames the hostnames of its listeners. The input may be v1alpha2,
// where hostnames are optional, but the output is v1, which requires them.
func inheritHostnames(n *convert.Notes, spec Map, attachments []attachment) {
	var hostnames []string
	for _, a := range attachments {
		if a.listener == nil || a.listener.hostname == "" {
			n.NotConverted("spec.hostnames", "a TLSRoute needs hostnames. List the hostnames that its clients ask for")
			return
		}
		hostnames = append(hostnames, a.listener.hostname)
	}
	spec["hostnames"] = sortedSet(hostnames)
}

// convertParentRefs returns the output route's parentRefs for the given attachments. If a parent is not in the input,
// it also returns a reason to deny the route's requests.
func (c *converter) convertParentRefs(n *convert.Notes, r *route, attachments []attachment) (out []Map, denial string) {
	count := func(all []attachment, index int) int {
		return len(slices.DeleteFunc(slices.Clone(all), func(a attachment) bool { return a.parentRefIndex != index }))
	}
	for i, a := range attachments {
		reference := mergeMaps(mapsIn(r.spec["parentRefs"])[a.parentRefIndex], nil)
		if count(attachments, a.parentRefIndex) < count(r.attachments, a.parentRefIndex) {
			reference["sectionName"] = a.listener.name
		} else if i > 0 && attachments[i-1].parentRefIndex == a.parentRefIndex {
			continue
		}
		denial = cmp.Or(c.retargetParentRef(n, reference, r.GetNamespace()), denial)
		out = append(out, reference)
	}
	return out, denial
}

func atoi(digits string) int {
	n, _ := strconv.Atoi(digits) // An error yields 0, which the schema rejects.
	return n
}
