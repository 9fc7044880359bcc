package translate

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A Gateway's access restrictions depend on its parameters, which define how clients are identified and how paths are
// interpreted. So a Gateway with invalid or missing parameters keeps all of its last valid parameters, just as it keeps
// its pods and its Service. The Gateway's record stores these parameters, so they survive a restart or a move of the
// shard.

// replaceInvalid fills out with the settings that apply in place of invalid parameters. It returns a problem if the
// Gateway may then detect client addresses differently than its author intends.
func (v *view) replaceInvalid(g *gatewayFact, out *record.Infrastructure) []record.Problem {
	class, own, complete := v.readableParameters(g)
	var last *record.Infrastructure
	if before := v.lastGateway(g); before != nil {
		last = new(value(before.Infrastructure))
	}
	doubt := accepted(record.ReasonAddressesUnknown, "until then, policies that depend on the addresses of clients "+
		"deny all requests")
	switch {
	case last != nil && (!last.Invalid || last.Parameters != ""):
		last.Labels, last.Annotations, last.Addresses = out.Labels, out.Annotations, out.Addresses
		last.Parameters = cmp.Or(last.Parameters, "{}")
		last.UnverifiedTLS = false // Invalid parameters must not preserve a permission that the class has withdrawn.
		last.Parameters = v.withRestrictionsOfClass(g, last.Parameters)
		*out = *last
		doubt = accepted(record.ReasonAddressesAssumed, "until then, the last valid parameters say how to find the "+
			"addresses of clients")
	case last != nil && !v.c.cfg.Allows(format.ClientAddresses):
		out.Edge = last.Edge
	default:
		out.Edge = edge(v.mergeValidFields(class, own))
	}
	// This field restricts access, so it applies even if other fields are invalid.
	written := v1alpha1.Merge(class, own).ProcessorNamespaces
	if written != nil && (complete || out.ProcessorNamespaces == nil) && v.c.cfg.Allows(format.TenantServers) {
		out.ProcessorNamespaces = written
	}
	out.Invalid = true
	if complete && sameClientIPDetection(out.Edge, v1alpha1.Merge(class, own)) {
		return nil
	}
	return []record.Problem{doubt}
}

// readableParameters returns the EnvoyFleet specs of a Gateway's class and of the Gateway itself, even if they are
// invalid. complete is false if either EnvoyFleet is referenced but cannot be read.
func (v *view) readableParameters(g *gatewayFact) (class, own v1alpha1.EnvoyFleetSpec, complete bool) {
	complete = true
	read := func(ref *parametersRef) v1alpha1.EnvoyFleetSpec {
		f, err := v.fleet(ref)
		complete = complete && err == nil && f.Unreadable == nil
		return f
	}
	class, own = read(v.parametersOfClass(g)), read(gatewayParameters(g))
	return class, own, complete
}

// lastGateway returns the Gateway's previous record, or nil if that record has no information about the parameters.
func (v *view) lastGateway(g *gatewayFact) *record.Gateway {
	if v.c.cfg.Committed == nil {
		return nil
	}
	k := v.key(record.KindGateway, g.object.Namespace, g.object.Name)
	payload := v.c.cfg.Committed(k)
	if r := v.c.results[k]; r != nil && r.good.Payload != nil { // This newer record may not be committed yet.
		payload = r.good.Payload
	}
	var last record.Gateway
	lacksClass := func(p record.Problem) bool { return p.Reason == "Pending" }
	if record.Unmarshal(payload, &last) != nil || last.Object.UID != g.object.UID || len(last.Listeners) == 0 ||
		slices.ContainsFunc(last.Problems, lacksClass) {
		return nil
	}
	return &last
}

// mergeValidFields merges the valid fields of the class's spec and the Gateway's own spec. It skips any field that
// would make the result invalid. It visits the fields in reverse order, so that of conflicting tls and http3 fields,
// tls is the one that is kept.
func (v *view) mergeValidFields(class, own v1alpha1.EnvoyFleetSpec) (out v1alpha1.EnvoyFleetSpec) {
	for i := reflect.TypeOf(out).NumField() - 1; i >= 0; i-- {
		for _, from := range []v1alpha1.EnvoyFleetSpec{class, own} {
			next, field := out, reflect.ValueOf(from).Field(i)
			reflect.ValueOf(&next).Elem().Field(i).Set(field)
			if !field.IsZero() && next.Validate() == nil && v.checkLevel(next) == nil {
				out = next
			}
		}
	}
	return out
}

// sameClientIPDetection reports whether e detects client addresses in the way that the spec asks for.
func sameClientIPDetection(e *record.Edge, s v1alpha1.EnvoyFleetSpec) bool {
	s = v1alpha1.EnvoyFleetSpec{ClientIPDetection: s.ClientIPDetection, ProxyProtocol: s.ProxyProtocol}
	return s.Validate() == nil && e.FindsClientsAs(edge(s))
}
