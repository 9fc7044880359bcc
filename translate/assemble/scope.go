package assemble

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A route that asks for default Gateways (GEP-3793) is treated as if it named each of them.

// byDefault returns the implicit parentRef of a route that asks for default Gateways of this Gateway's scope. It
// returns none for other routes, and for a route that names the Gateway explicitly.
func (g *gateway) byDefault(r *record.Route) []record.Parent {
	if r.Scope == "" || r.Scope != g.record.Scope {
		return nil
	}
	own := record.Parent{Group: gatewayv1.GroupName, Kind: "Gateway", Namespace: g.key.Namespace, Name: g.key.Name}
	named := func(p record.Parent) bool {
		p.Local = false
		return p == own
	}
	if slices.ContainsFunc(r.Parents, named) {
		return nil
	}
	return []record.Parent{own}
}

// defaultGateway returns the condition of a Gateway that accepts routes that do not name it.
func defaultGateway(g *record.Gateway) []metav1.Condition {
	if g.Scope == "" {
		return nil
	}
	return []metav1.Condition{condition("DefaultGateway", true, "DefaultGateway", "Gateway has default scope "+g.Scope,
		g.Object.Generation)}
}

// scope returns the scope of a route or a Gateway: that of the current content, or else that of the previous one.
func (e *entry) scope() (out string) {
	for _, d := range []*decoded{e.cur, e.prev, e.back} {
		if d == nil || d.err != nil || out != "" {
			continue
		}
		switch r := d.value.(type) {
		case *record.Route:
			out = r.Scope
		case *record.Gateway:
			out = r.Scope
		}
	}
	return out
}

// scoped holds the records of a cluster that have a scope: its default Gateways, and the routes that ask for them.
type scoped struct{ gateways, routes set }

func (s *State) indexScope(e *entry) {
	if e.scope() == "" {
		return
	}
	all := s.scopes[e.key.Cluster]
	if all == nil {
		all = &scoped{set{}, set{}}
		s.scopes[e.key.Cluster] = all
	}
	all.members(e.key)[e.key] = struct{}{}
}

func (s *State) unindexScope(e *entry) {
	if all := s.scopes[e.key.Cluster]; all != nil {
		delete(all.members(e.key), e.key)
	}
}

func (all *scoped) members(k record.Key) set {
	if k.Kind == record.KindGateway {
		return all.gateways
	}
	return all.routes
}

// defaultsFor returns the Gateways that may accept a content of a route by default.
func (s *State) defaultsFor(k record.Key, d *decoded) []record.Key {
	all := s.scopes[k.Cluster]
	if d == nil || d.err != nil || all == nil || d.value.(*record.Route).Scope == "" {
		return nil
	}
	var out []record.Key
	for g := range all.gateways {
		out = append(out, g)
	}
	return out
}
