package translate

import (
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// backendKindFuncs holds the functions that handle one kind of backend. Package backendref lists the kinds.
type backendKindFuncs struct {
	// check validates a permitted reference, and returns its problem or nil. port is nil if the reference has no port.
	check func(v *view, to referent, port *gatewayv1.PortNumber, consumer string) *record.Problem
	// cluster compiles the Envoy cluster, and marks the record Missing if the backend cannot be used. It may add
	// settings to the elements of policies.
	cluster func(v *view, k record.Key, policies []record.Attached) compiled
	// endpoints compiles the load assignment.
	endpoints func(v *view, k record.Key) compiled
	// keptEndpoints is called instead of the endpoints function while Compiler.KeepBackends is on. stored holds the
	// committed endpoints record. If ok is false, the caller uses the endpoints function after all.
	keptEndpoints func(v *view, k record.Key, stored record.Endpoints) (_ compiled, ok bool)
	// status compiles the policy record that carries the object's status. It is nil if the kind has no status.
	status func(v *view, namespace, name string) record.Policy
}

var backendKinds = map[string]backendKindFuncs{
	backendref.Service.Name: {checkService, compileService, compileServiceEndpoints, keptServiceEndpoints, nil},
	backendref.XBackend.Name: {checkXBackend, compileXBackend, compileXEndpoints, keptXEndpoints,
		compileXBackendPolicy},
	backendref.ServiceImport.Name: {checkImport, compileImport, compileImportEndpoints, keptImportEndpoints, nil},
	record.InferencePool:          {checkPool, compilePool, compilePoolEndpoints, keptPoolEndpoints, compilePoolStatus},
	record.InferencePoolImport:    {checkPoolImport, compileImport, compileImportEndpoints, keptImportEndpoints, nil},
}

// codeOfBackend returns the functions that handle a backend's kind. For a kind that only a later release knows, it
// returns the functions for Services. They then find no Service, because the name that they look up includes the
// unknown kind (see serviceOfKey).
func codeOfBackend(k record.Key) backendKindFuncs {
	if code, ok := backendKinds[backendObject(k).kind]; ok {
		return code
	}
	return backendKinds[backendref.Service.Name]
}

// kindOfBackend returns the description of a backend's kind.
func kindOfBackend(k record.Key) *backendref.Kind { return backendref.Named(nameOfBackend(k).Kind) }

// mayTarget reports whether t is a backend that the given kind of policy may target.
func mayTarget(policy string, t attach.Target) bool {
	kind, _ := backendref.Find(t.Group, t.Kind)
	return kind.Policies[policy] == backendref.Yes
}

// resolveBackend validates a reference to a backend. It checks the permission first, so that a forbidden reference does
// not reveal whether its target exists.
func resolveBackend(v *view, from record.Object, ref gatewayv1.BackendObjectReference, consumer string) (record.Key,
	*record.Problem) {
	named := backendref.Service.Name
	if ref.Kind != nil {
		named = string(*ref.Kind)
	}
	kind, ok := backendref.Find(string(value(ref.Group)), named)
	if !ok {
		return record.Key{}, new(unresolved("InvalidKind", fmt.Sprintf("backend %s has an unsupported kind: %s", ref.Name,
			remedyForKind(named))))
	}
	if kind.CrossNamespace == backendref.No && ref.Namespace != nil && string(*ref.Namespace) != from.Namespace {
		return record.Key{}, new(unresolved("RefNotPermitted", fmt.Sprintf("%s %s of namespace %s can only be used in "+
			"that namespace, even with a ReferenceGrant: create one in namespace %s", kind.Name, ref.Name,
			*ref.Namespace, from.Namespace)))
	}
	to, problem := v.refer(from, kind.Name, ref.Namespace, ref.Name, string(gatewayv1.RouteReasonBackendNotFound))
	if problem == nil {
		problem = backendKinds[kind.Name].check(v, to, ref.Port, consumer)
	}
	if problem != nil {
		return record.Key{}, problem
	}
	return to.key(record.KindBackend, backendName(kind, to.name, int32(value(ref.Port)), consumer).String()), nil
}

// remedyForKind says what to write in place of a kind of backend that is unknown, or has the wrong group.
func remedyForKind(name string) string {
	if kind := backendref.Named(name); kind.Group != "" {
		return fmt.Sprintf("for the kind %s, write group: %s", name, kind.Group)
	}
	return "use a core Service, an XBackend, a ServiceImport or an InferencePool"
}

// compileCluster compiles the Envoy cluster of a backend. It marks the backend as missing if its kind does not support
// the requested use.
func compileCluster(v *view, k record.Key, policies []record.Attached) compiled {
	out, name := codeOfBackend(k).cluster(v, k, policies), nameOfBackend(k)
	why := backendref.Named(name.Kind).WhyUnusable[name.Use()]
	if why == "" || out.value.(record.Backend).Missing {
		return out
	}
	p := unresolved(string(gatewayv1.RouteReasonUnsupportedProtocol),
		fmt.Sprintf("%s %s/%s %s", name.Kind, k.Namespace, name.Object, why))
	cause := record.Cause{Kind: name.Kind, Namespace: k.Namespace, Name: name.Object, Part: useParts[name.Use()]}
	return compiled{value: record.Backend{Name: record.ClusterName(k), Missing: true,
		Problem: new(p.CausedBy(record.CodeReferentInvalid, cause))}}
}
