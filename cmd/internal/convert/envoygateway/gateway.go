// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// parent is a Gateway or a ListenerSet.
type parent struct {
	convert.Object
	spec      Map
	name      string  // name of the copy
	gateway   *parent // a Gateway points to itself; nil for a ListenerSet whose Gateway is not in the input
	listeners []*listener
	members   []*parent // for a Gateway: the Gateway, its ListenerSets and its guests
	class     *class    // for a Gateway
	validated []Map     // for a Gateway: what its ClientTrafficPolicies add to tls.frontend.perPort
	// With mergeGateways, the copy of a guest is a ListenerSet of the copy of its host. Its policies stay its own.
	host   *parent
	guests []*parent
	// pushesDown is set on a Gateway whose SecurityPolicies move to the routes, because some route replaces them.
	pushesDown bool
}

// listener is a listener of a parent.
type listener struct {
	of                             *parent
	name, protocol, port, hostname string
	terminates                     bool // it has the protocol TLS, and does not pass it through
	routes                         []*route
	denial                         string
	// blind is why the addresses of its clients are not known, "" if they are.
	blind string
}

// scopes returns what a policy may target to apply to the listener, the most specific first.
func (l *listener) scopes() []ref {
	own := refTo(l.of.Object)
	if l.of.gateway == l.of || l.of.gateway == nil {
		return []ref{own.at(l.name), own}
	}
	return []ref{own.at(l.name), own, refTo(l.of.gateway.Object)}
}

// findParents returns the Gateways of Envoy Gateway, and then their ListenerSets.
func (c *converter) findParents() (parents []*parent) {
	mayBeOwn := c.hasOwnKinds()
	for _, kind := range []string{"Gateway", "ListenerSet"} {
		for _, o := range c.in.All(convert.GatewayGroup, kind) {
			p := &parent{Object: o}
			p.spec, _ = o.Object["spec"].(Map)
			if kind == "Gateway" {
				class, known := c.in.Get(convert.GatewayGroup, "GatewayClass", "", text(p.spec["gatewayClassName"]))
				if !strings.HasPrefix(text(nested(class, "spec", "controllerName")), group+"/") &&
					(known || !mayBeOwn) {
					continue
				}
				p.gateway = p
			} else if g := referent(p.spec["parentRef"], "Gateway", o.GetNamespace()); c.parents[g] != nil {
				p.gateway = c.parents[g]
			} else if c.isKnown(g) || !mayBeOwn {
				continue
			}
			c.addParent(p)
			parents = append(parents, p)
		}
	}
	return parents
}

func (c *converter) isKnown(r ref) bool {
	_, known := c.in.Get(convert.GatewayGroup, r.kind, r.namespace, r.name)
	return known
}

func (c *converter) addParent(p *parent) {
	p.name = c.unusedName(p.GetKind(), p.GetNamespace(), p.GetName(), suffix)
	for _, l := range mapsIn(p.spec["listeners"]) {
		p.listeners = append(p.listeners, &listener{of: p, name: text(l["name"]), protocol: text(l["protocol"]),
			port: text(l["port"]), hostname: text(l["hostname"]),
			terminates: l["protocol"] == "TLS" && valueAt(l, "tls", "mode") != "Passthrough"})
	}
	if p.gateway != nil {
		p.gateway.members = append(p.gateway.members, p)
	}
	c.parents[refTo(p.Object)], c.names[refTo(p.Object).String()] = p, true
}

// kind returns the kind of the copy.
func (p *parent) kind() string {
	if p.host != nil {
		return "ListenerSet"
	}
	return p.GetKind()
}

// target returns a policy's reference to the copy, or to one of its listeners.
func (p *parent) target(section string) Map { return convert.Target(p.kind(), p.name, section) }

// allListeners returns the listeners that the Envoys of a Gateway serve.
func (p *parent) allListeners() (all []*listener) {
	for _, member := range p.members {
		all = append(all, member.listeners...)
	}
	return all
}

// writeParents adds the classes, and the copies of Gateways and ListenerSets with their policies.
func (c *converter) writeParents(parents []*parent) {
	for _, p := range parents {
		if p.gateway == p {
			p.class = c.classOf(p)
		}
	}
	c.mergeGateways(parents)
	fleets := map[*parent]Map{}
	for _, p := range parents {
		if p.gateway == p && p.host == nil {
			p.class.allow(p.requests())
			fleets[p] = c.clientSettings(p)
		}
	}
	for _, p := range parents {
		c.writeParent(p, fleets[p])
	}
}

// requests returns the fields addresses and infrastructure of a Gateway's copy.
func (p *parent) requests() Map {
	var addresses []any
	if p.class.address != "" {
		addresses = append(addresses, Map{"value": p.class.address})
	}
	for _, member := range p.members {
		for _, address := range mapsIn(member.spec["addresses"]) {
			if !slices.ContainsFunc(addresses, func(a any) bool { return valueAt(a, "value") == address["value"] }) {
				addresses = append(addresses, address)
			}
		}
	}
	own, _ := p.spec["infrastructure"].(Map)
	labels, _ := own["labels"].(Map)
	labels = merged(labels, p.class.serviceLabels)
	if len(labels) == 0 {
		labels = nil
	}
	infrastructure := merged(own, nil)
	infrastructure["parametersRef"], infrastructure["labels"] = nil, labels
	out := Map{"infrastructure": orNil(infrastructure)}
	if addresses != nil {
		out["addresses"] = addresses
	}
	return out
}

// writeParent adds the copy of a parent. fleet has what the ClientTrafficPolicies of a Gateway became.
func (c *converter) writeParent(p *parent, fleet Map) {
	n, copied := c.out.About(p.Object), convert.Copy(p.Object)
	copied.SetName(p.name)
	spec, _ := copied.Object["spec"].(Map)
	if spec == nil {
		n.NotConverted("spec", "it has none")
		return
	}
	denial := c.denied[refTo(p.Object)]
	if p.Doubt != "" {
		n.NotConverted("", p.Doubt)
		denial = p.String() + " may be different in the cluster"
	}
	if p.class != nil {
		c.writeClass(p.class)
		denial = cmp.Or(denial, p.class.denial,
			c.denied[ref{kind: "GatewayClass", name: text(spec["gatewayClassName"])}])
	}
	switch {
	case p.host != nil:
		copied.SetAPIVersion(convert.GatewayAPI)
		copied.SetKind(p.kind())
		copied.Object["spec"] = c.guestSpec(p)
	case p.class != nil:
		c.completeGateway(p, spec, fleet)
	default:
		denial = cmp.Or(denial, c.repoint(n, spec["parentRef"], p.GetNamespace()))
	}
	n.Add(copied)
	c.protect(p, denial)
	if t := c.traffic[refTo(p.Object)]; t != nil && p.gateway == p && len(t.spec) > 0 {
		for _, section := range p.sections() {
			c.writeTraffic(t.notes, p.GetNamespace(), convert.Name(t.object.GetName(), section), t.spec,
				p.target(section))
		}
	}
	if p.class != nil && p.host == nil && p.class.tracing != nil {
		c.writeTracing(p.class.tracing, p, p.serviceName())
	}
}

// serviceName returns the name that Envoy Gateway gives the spans of a Gateway by default.
func (p *parent) serviceName() string {
	if p.class.merges.isSet() {
		return text(p.spec["gatewayClassName"])
	}
	return p.GetName() + "." + p.GetNamespace()
}

// repoint makes a reference to a parent name its copy. If the parent is unknown, it returns why requests are denied.
func (c *converter) repoint(n *convert.Notes, reference any, namespace string) (denial string) {
	m, _ := reference.(Map)
	target := referent(m, "Gateway", namespace).at("")
	if p := c.parents[target]; p != nil {
		m["name"] = p.name
		if p.host != nil {
			m["kind"] = p.kind()
		}
		return ""
	}
	if m != nil {
		m["name"] = convert.Name(target.name, suffix)
	}
	n.NotConverted("", target.String()+" is not in the input. Convert a Gateway, its policies and its routes together")
	return "the policies of " + target.String() + " are unknown"
}

// completeGateway applies the class and the ClientTrafficPolicies to the spec of a Gateway's copy.
func (c *converter) completeGateway(g *parent, spec, fleet Map) {
	n := c.out.About(g.Object)
	spec["gatewayClassName"] = g.class.name
	if valueAt(spec, "infrastructure", "annotations") != nil || spec["addresses"] != nil {
		n.Different("", "an address or a DNS name that it requests is taken while the old Gateway exists")
	}
	maps.Copy(spec, g.requests())
	if len(fleet) > 0 {
		name := c.unusedName("EnvoyFleet", g.GetNamespace(), g.name)
		c.add(n, convert.Fleetgate, "EnvoyFleet", g.GetNamespace(), name, fleet)
		infrastructure, _ := spec["infrastructure"].(Map)
		spec["infrastructure"] = merged(infrastructure,
			Map{"parametersRef": Map{"group": convert.FleetgateGroup, "kind": "EnvoyFleet", "name": name}})
	}
	if g.validated != nil {
		tls, _ := spec["tls"].(Map)
		own := slices.DeleteFunc(mapsIn(valueAt(tls, "frontend", "perPort")), func(entry Map) bool {
			return g.validates(text(entry["port"]))
		})
		spec["tls"] = merged(tls, Map{"frontend": Map{"default": Map{}, "perPort": append(own, g.validated...)}})
	}
	if g.guests != nil {
		spec["allowedListeners"] = allowedGuests(g)
	}
	compact(spec)
}

func (l *listener) isHTTP() bool { return l.protocol == "HTTP" || l.protocol == "HTTPS" }
