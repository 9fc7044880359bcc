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
	parentRef int       // the index
	listener  *listener // nil if the parent is not in the input, or has no such listener
	unknown   bool      // the parent is not in the input
}

func (r *route) listeners() (out []*listener) {
	for _, a := range r.attachments {
		if a.listener != nil {
			out = append(out, a.listener)
		}
	}
	return out
}

// ruleNames returns the name of each rule, "" for one without.
func (r *route) ruleNames() (names []string) {
	for _, rule := range mapsIn(r.spec["rules"]) {
		names = append(names, text(rule["name"]))
	}
	return names
}

// scopes returns all that a policy may target to apply to a rule of the route on a listener.
func (r *route) scopes(l *listener) []ref {
	all := append(l.scopes(), refTo(r.Object))
	for _, name := range r.ruleNames() {
		all = append(all, refTo(r.Object).at(name))
	}
	return all
}

func (r *route) isStream() bool { return r.GetKind() != "HTTPRoute" && r.GetKind() != "GRPCRoute" }

func (c *converter) findRoutes() {
	for _, kind := range routeKinds {
		for _, o := range c.in.All(convert.GatewayGroup, kind) {
			r := &route{Object: o}
			r.spec, _ = o.Object["spec"].(Map)
			for i, reference := range mapsIn(r.spec["parentRefs"]) {
				r.attachments = append(r.attachments, c.attachments(r, i, reference)...)
			}
			for _, l := range r.listeners() {
				l.routes = append(l.routes, r)
			}
			if r.attachments != nil {
				c.routes, c.names[refTo(o).String()] = append(c.routes, r), true
			}
		}
	}
}

func (c *converter) attachments(r *route, index int, reference Map) (out []attachment) {
	target := referent(reference, "Gateway", r.GetNamespace())
	p := c.parents[target.at("")]
	if target.kind == "XListenerSet" {
		c.out.About(r.Object).NotConverted("spec.parentRefs", target.String()+" is of an experimental kind that has "+
			"been replaced. Make it a ListenerSet, and convert again")
	}
	if p == nil && (c.isKnown(target) || target.kind != "Gateway" && target.kind != "ListenerSet") {
		return nil // another controller serves it
	}
	if p == nil && r.Source == "" { // a cluster has no other parents
		c.out.About(r.Object).NoEffect("spec.parentRefs", target.String()+" does not exist")
		return nil
	}
	for _, l := range cmp.Or(p, &parent{}).listeners {
		if cmp.Or(target.section, l.name) == l.name && cmp.Or(text(reference["port"]), l.port) == l.port && r.fits(l) {
			out = append(out, attachment{parentRef: index, listener: l})
		}
	}
	if out == nil {
		return []attachment{{parentRef: index, unknown: p == nil}}
	}
	return out
}

// fits reports whether the protocol and the hostname of a listener suit the route.
func (r *route) fits(l *listener) bool {
	protocols := map[string][]string{"TLSRoute": {"TLS"}, "TCPRoute": {"TCP", "TLS"}, "UDPRoute": {"UDP"}}[r.GetKind()]
	if !r.isStream() {
		protocols = []string{"HTTP", "HTTPS"}
	}
	hostnames, _ := r.spec["hostnames"].([]any)
	return slices.Contains(protocols, l.protocol) && (l.hostname == "" || len(hostnames) == 0 ||
		slices.ContainsFunc(hostnames, func(name any) bool {
			return explain.MatchesDomain(l.hostname, text(name)) || explain.MatchesDomain(text(name), l.hostname)
		}))
}

// writeRoute adds a copy of a route. If its listeners have policies that change it in different ways, it adds one for
// each way.
func (c *converter) writeRoute(r *route) {
	var plans []*plan
	byKey := map[string]*plan{}
	for _, a := range r.attachments {
		p := c.planFor(r, a.listener)
		// Only the copy for an unknown parent denies.
		if k := fmt.Sprint(a.unknown, p.key()); byKey[k] == nil {
			byKey[k], plans = p, append(plans, p)
		} else {
			p = byKey[k]
		}
		p.attachments = append(p.attachments, a)
	}
	n := c.out.About(r.Object)
	if len(plans) > 1 {
		n.Different("spec.parentRefs", fmt.Sprintf("its listeners have different policies, so there are %d copies",
			len(plans)))
	}
	for _, p := range plans {
		c.writeCopy(n, r, p)
	}
}

func (c *converter) writeCopy(n *convert.Notes, r *route, p *plan) {
	copied := convert.Copy(r.Object)
	name := c.unusedName(r.GetKind(), r.GetNamespace(), r.GetName(), suffix)
	copied.SetName(name)
	copied.SetAPIVersion(convert.GatewayAPI)
	copied.SetLabels(labels.Merge(copied.GetLabels(), labels.Set{copyLabel: "envoy-gateway"}))
	spec := copied.Object["spec"].(Map) // it has parentRefs
	var denial string
	spec["parentRefs"], denial = c.parentRefs(n, r, p.attachments)
	if r.Doubt != "" {
		n.NotConverted("", r.Doubt)
		denial = r.String() + " may be different in the cluster"
	}
	if r.GetKind() == "TLSRoute" && spec["hostnames"] == nil {
		inheritHostnames(n, spec, p.attachments)
	}
	w := ruleWriter{converter: c, notes: n, route: r, name: name, written: map[string]string{}}
	if spec["rules"] == nil && !r.isStream() {
		spec["rules"] = []any{Map{}}
	}
	parts := w.divideAll(p)
	var rules [][]Map // what each rule becomes
	for i, rule := range mapsIn(spec["rules"]) {
		rules = append(rules, w.write(i, rule, p.rules[i], parts[i], denial))
	}
	if rules != nil {
		spec["rules"] = slices.Concat(rules...)
	}
	n.Add(copied)
	if !r.isStream() {
		w.writeTrafficPolicies(p, rules)
	}
}

// writeTrafficPolicies adds those of a route's copy and of its rules.
func (w ruleWriter) writeTrafficPolicies(p *plan, rules [][]Map) {
	kind, namespace := w.route.GetKind(), w.route.GetNamespace()
	if own := overriding(p.inherited, p.whole); len(own) > 0 {
		w.writeTraffic(w.notes, namespace, w.name, own, convert.Target(kind, w.name, ""))
	}
	for i, parts := range rules {
		for _, rule := range parts {
			if own, name := overriding(p.whole, p.rules[i].traffic), text(rule["name"]); len(own) > 0 {
				w.writeTraffic(w.notes, namespace, w.name+"-"+name, own, convert.Target(kind, w.name, name))
			}
		}
	}
}

// inheritHostnames gives a TLSRoute the hostnames of its listeners. Only the version v1alpha2 allowed none.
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

// parentRefs returns the references to some listeners of a route, and why requests must be denied, if they must.
func (c *converter) parentRefs(n *convert.Notes, r *route, attachments []attachment) (out []Map, denial string) {
	count := func(all []attachment, index int) int {
		return len(slices.DeleteFunc(slices.Clone(all), func(a attachment) bool { return a.parentRef != index }))
	}
	for i, a := range attachments {
		reference := merged(mapsIn(r.spec["parentRefs"])[a.parentRef], nil)
		if count(attachments, a.parentRef) < count(r.attachments, a.parentRef) {
			reference["sectionName"] = a.listener.name
		} else if i > 0 && attachments[i-1].parentRef == a.parentRef {
			continue
		}
		denial = cmp.Or(c.repoint(n, reference, r.GetNamespace()), denial)
		out = append(out, reference)
	}
	return out, denial
}

func number(digits string) int {
	n, _ := strconv.Atoi(digits) // the schema refuses 0
	return n
}
