package translate

import (
	"maps"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
)

// view gives a unit access to facts. It records every read, whether the fact was found or not, so that the unit is
// compiled again when the fact changes.
type view struct {
	c          *Compiler
	reads      smallset.Set[input]
	incomplete bool     // something that the unit did not find may exist
	lateReport bool     // the same, but only a reporting policy needs it
	forbidden  []string // namespaces that do not grant one of its references

	guards   map[*attach.Policy]guarded
	access   string // identifies the AccessPolicies of the unit's object, "" = it has none
	compiled Put    // the output of the unit
	// assumed has, by name, the settings of AccessPolicies that count as enforced despite their problems; see Foresee.
	assumed map[string][]record.Setting
}

func (v *view) read(in input) any {
	if ByName(in.kind) && in.namespace != "" && !isName(in.name) {
		return nil // an API server would refuse the request for it, and it would stay unknown
	}
	v.reads.Add(in)
	f, ok := v.c.find(in)
	if !ok {
		v.missing(in.kind, in.namespace, in.name)
	}
	return f
}

// aspect reads the part of an object that a unit needs. The unit is compiled again only when that part changes.
func (v *view) aspect(aspect, kind, namespace, name string) any {
	v.reads.Add(input{aspect, namespace, name})
	f, ok := v.c.find(input{kind, namespace, name})
	if !ok {
		v.missing(kind, namespace, name)
	}
	return f
}

// fact returns the fact of an object, or nil if there is none.
func fact[T any](v *view, kind, namespace, name string) *T {
	f, _ := v.read(input{kind, namespace, name}).(*T)
	return f
}

// controller returns the controller of a GatewayClass, or "" if the class does not exist.
func (v *view) controller(class string) string {
	return controllerOf(v.aspect(inputController, "GatewayClass", "", class))
}

// class returns the class of a Gateway, or "" if the Gateway does not exist.
func (v *view) class(namespace, name string) string {
	return classOf(v.aspect(inputClass, "Gateway", namespace, name))
}

// isTerminating reports whether a namespace is being deleted. Kubernetes deletes its objects in any order, so objects
// that an AccessPolicy can protect are no longer served from then on.
func (v *view) isTerminating(namespace string) bool {
	v.reads.Add(input{inputTerminating, "", namespace})
	return isTerminating(v.c.facts[input{"Namespace", "", namespace}])
}

func (v *view) ours(controller string) bool {
	return slices.Contains(v.c.cfg.ControllerNames, controller)
}

// ports returns the (scheme, port) pairs of a Gateway or a ListenerSet.
func (v *view) ports(kind, namespace, name string) []schemePort {
	return portsOf(v.aspect(kind+inputPorts, kind, namespace, name))
}

// slices returns the EndpointSlices of a Service, sorted by name.
func (v *view) slices(namespace, service string) []*sliceFact {
	in := input{inputSlices, namespace, service}
	v.c.borrowSlices(in)
	return set[sliceFact](v, in)
}

// slicesFollow reports whether a controller will create EndpointSlices for a Service that has none.
func (v *view) slicesFollow(namespace, service string) bool {
	f := fact[serviceFact](v, "Service", namespace, service)
	return v.c.cfg.SlicesFollow && f != nil && f.selects && !f.external
}

func set[T any](v *view, in input) []*T {
	v.reads.Add(in)
	members := v.c.sets[in]
	if len(members) == 0 {
		v.missingInSet(in)
	}
	out := make([]*T, 0, len(members))
	for _, name := range slices.Sorted(maps.Keys(members)) {
		out = append(out, members[name].(*T))
	}
	return out
}

// granted reports whether a ReferenceGrant allows a reference across namespaces.
func (v *view) granted(fromKind, fromNamespace, toKind, toNamespace, toName string) bool {
	if fromNamespace == toNamespace {
		return true
	}
	for _, name := range []string{"", toName} {
		in := input{inputGrants, toNamespace, grantedUse(fromNamespace, name)}
		v.reads.Add(in)
		for _, g := range v.c.sets[in] {
			if g.(*grantFact).allows(fromKind, fromNamespace, toKind, toName) {
				return true
			}
		}
	}
	if v.c.mayBeIn(input{inputGrants, toNamespace, ""}) {
		v.incomplete = true
	} else {
		v.forbidden = append(v.forbidden, toNamespace)
	}
	return false
}

func (g *grantFact) allows(fromKind, fromNamespace, toKind, toName string) bool {
	group, toGroup := gatewayv1.Group(kinds.Named(fromKind).Group), gatewayv1.Group(kinds.Named(toKind).Group)
	from := slices.ContainsFunc(g.from, func(f gatewayv1.ReferenceGrantFrom) bool {
		return f.Group == group && string(f.Kind) == fromKind && string(f.Namespace) == fromNamespace
	})
	return from && slices.ContainsFunc(g.to, func(t gatewayv1.ReferenceGrantTo) bool {
		return t.Group == toGroup && string(t.Kind) == toKind && (t.Name == nil || *t.Name == "" ||
			string(*t.Name) == toName)
	})
}

// schemePort is the scheme and port of a listener, on which redirects depend.
type schemePort struct {
	scheme string
	port   int32
}

var schemes = map[gatewayv1.ProtocolType]string{gatewayv1.HTTPProtocolType: "http",
	gatewayv1.HTTPSProtocolType: "https"}

func portsOf(f any) []schemePort {
	var out []schemePort
	for _, l := range listenersIn(f) {
		p := schemePort{schemes[l.Protocol], int32(l.Port)}
		if p.scheme != "" && !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	return out
}

// listenersIn returns the listeners of a Gateway or a ListenerSet, whose entries have the same fields.
func listenersIn(f any) []gatewayv1.Listener {
	switch f := f.(type) {
	case *gatewayFact:
		return f.spec.Listeners
	case *listenerSetFact:
		out := make([]gatewayv1.Listener, len(f.spec.Listeners))
		for i, e := range f.spec.Listeners {
			out[i] = gatewayv1.Listener(e)
		}
		return out
	}
	return nil
}

func classOf(f any) string {
	if g, ok := f.(*gatewayFact); ok && g != nil {
		return string(g.spec.GatewayClassName)
	}
	return ""
}

func controllerOf(f any) string {
	if c, ok := f.(*classFact); ok && c != nil {
		return c.controller
	}
	return ""
}

// key returns the key of a record in this cluster. Names from references go through refer instead.
func (v *view) key(kind record.Kind, namespace, name string) record.Key {
	return record.Key{Cluster: v.c.cfg.Cluster, Namespace: namespace, Kind: kind, Name: name}
}
