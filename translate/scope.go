package translate

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Default Gateways (GEP-3793): a route that requests a scope attaches to every Gateway with that scope, as if it named
// them all. Assembly decides which Gateways these are. The compiler needs them only for redirects, whose target depends
// on the listener's port.

// defaultFact is a Gateway that accepts routes that do not name it.
type defaultFact struct{ namespace, name string }

// defaultOf returns the defaultFact of a Gateway, or nil if the object is not a default Gateway.
func defaultOf(e event.Event, fact any) any {
	if f, ok := fact.(*gatewayFact); ok && f.spec.DefaultScope == gatewayv1.GatewayDefaultScopeAll {
		return &defaultFact{e.Namespace, e.Name}
	}
	return nil
}

// scopeOf validates a scope, and returns "" for none.
func scopeOf(field string, scope gatewayv1.GatewayDefaultScope) (string, error) {
	switch scope {
	case "", gatewayv1.GatewayDefaultScopeNone:
		return "", nil
	case gatewayv1.GatewayDefaultScopeAll:
		return string(scope), nil
	}
	return "", fmt.Errorf("%s %s is not supported: use All or None", field, scope)
}

// scope returns the scope of the default Gateways that a route requests.
func (f *routeFact) scope() (string, []record.Problem) {
	var scope gatewayv1.GatewayDefaultScope
	switch {
	case f.http != nil:
		scope = f.http.UseDefaultGateways
	case f.grpc != nil:
		scope = f.grpc.UseDefaultGateways
	case f.tls != nil:
		scope = f.tls.UseDefaultGateways
	case f.tcp != nil:
		scope = f.tcp.UseDefaultGateways
	case f.udp != nil:
		scope = f.udp.UseDefaultGateways
	}
	out, err := scopeOf("useDefaultGateways", scope)
	if err != nil {
		return "", []record.Problem{accepted("UnsupportedValue", err.Error())}
	}
	return out, nil
}

// defaults returns the default Gateways with a scope as parents. It leaves out those that are known to be refused,
// whose ports could otherwise make the redirects of other namespaces exceed the size limit.
func (v *view) defaults(scope string) []record.Parent {
	if scope == "" {
		return nil
	}
	var out []record.Parent
	listed, unknown := v.privilegedNamespaces()
	for _, d := range set[defaultFact](v, input{inputDefaults, "", ""}) {
		if listed != nil && v.c.cfg.Allows(format.ListedNamespaces) && !slices.Contains(listed, d.namespace) &&
			!slices.Contains(unknown, v.class(d.namespace, d.name)) {
			continue
		}
		out = append(out, record.Parent{Group: gatewayv1.GroupName, Kind: "Gateway", Namespace: d.namespace,
			Name: d.name})
	}
	return out
}

// A default Gateway gets the routes of the whole cluster, with the credentials of their policies, but without the
// policies of the Gateway that they were meant for. So its namespace must be in allowed.namespaces. The lists of all
// classes count together, because the author of a Gateway could otherwise choose a class that has no list.

const (
	conditionDefault    = "DefaultGateway"
	reasonUnlistedScope = "AnyDefaultGateway"
)

// restrictScope removes the scope of a default Gateway whose namespace is not allowed to have one, and reports why. It
// only adds a notice if no class has a list, or if the upgrade is not finished. last is the previous record, and may be
// nil.
func (v *view) restrictScope(g, last *record.Gateway) {
	namespace := g.Object.Namespace
	listed, unknown := v.privilegedNamespaces()
	refused := listed != nil
	switch {
	case slices.Contains(listed, namespace):
		return
	case slices.Contains(unknown, g.Class): // The list is unknown, so keep the last state.
		refused = last == nil || last.Scope == "" || last.Class != g.Class
	case unknown != nil: // The missing list may be the only one.
		refused = refused || last == nil || last.Scope == ""
	}
	cure := fmt.Sprintf(": remove defaultScope, or have %s added to spec.allowed.namespaces in the EnvoyFleet of a "+
		"GatewayClass", namespace)
	p := record.Problem{Condition: record.ConditionSettingsLimited, Reason: record.ReasonNamespaceNotListed, Rule: -1}
	switch {
	case !refused:
		p.Reason, p.Message = reasonUnlistedScope, "it is a default Gateway, and any namespace can create one that "+
			"gets the same routes and their credentials"+cure
	case !v.c.cfg.Allows(format.ListedNamespaces):
		p.Message = "it will be no default Gateway once the upgrade is finished" + cure
	default:
		g.Scope, p.Condition, p.Message = "", conditionDefault, "it gets only the routes that name it"+cure
	}
	g.Problems = append(slices.DeleteFunc(g.Problems, isAboutScope), p)
}

func isAboutScope(p record.Problem) bool {
	return p.Reason == record.ReasonNamespaceNotListed || p.Reason == reasonUnlistedScope
}

// privilegedNamespaces returns the entries of allowed.namespaces of all our classes, even if their other parameters are
// invalid. unknown has the classes whose EnvoyFleet is missing or cannot be read.
func (v *view) privilegedNamespaces() (listed, unknown []string) {
	for _, class := range set[classFact](v, input{inputClasses, "", ""}) {
		if !v.ours(class.controller) {
			continue
		}
		spec, err := v.fleet(class.parameters)
		if err != nil || spec.Unreadable != nil {
			unknown = append(unknown, class.object.Name)
		}
		listed = append(listed, value(spec.Allowed).Namespaces...)
	}
	return listed, unknown
}
