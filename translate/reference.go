package translate

import (
	"cmp"
	"fmt"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The Gateway API allows any string as the name in a reference. Record keys join names with separators, so a crafted
// name could spell the key of another record, such as the record with a policy's credentials. A reference must
// therefore be validated, which yields a referent, before it becomes a key.

// referent is the target of a reference whose name has been validated and whose use is permitted.
type referent struct{ cluster, namespace, name string }

// key returns the key of a record that is compiled from the object.
func (r referent) key(kind record.Kind, name string) record.Key {
	return record.Key{Cluster: r.cluster, Namespace: r.namespace, Kind: kind, Name: name}
}

// asCause returns a record.Cause that names the referenced object, or a part of it.
func (r referent) asCause(kind, part string) record.Cause {
	return record.Cause{Kind: kind, Namespace: r.namespace, Name: r.name, Part: part}
}

// refer validates a reference and checks that it is permitted. A nil namespace means the namespace of the referring
// object. If the reference has a name that no object can have, the returned problem has the last argument as its
// Reason.
func (v *view) refer(from record.Object, kind string, namespace *gatewayv1.Namespace, name gatewayv1.ObjectName,
	invalidNameReason string) (referent, *record.Problem) {
	to := referent{v.c.cfg.Cluster, cmp.Or(string(value(namespace)), from.Namespace), string(name)}
	if !isName(to.namespace) || !isName(to.name) {
		return referent{}, new(unresolved(invalidNameReason,
			fmt.Sprintf("no %s can have the name %q in namespace %q: correct "+
				"the reference", kind, to.name, to.namespace)))
	}
	if !v.granted(from.Kind, from.Namespace, kind, to.namespace, to.name) {
		p := unresolved("RefNotPermitted", fmt.Sprintf("no ReferenceGrant in namespace %s allows "+
			"%s of %s to use %s %s: create one", to.namespace, pluralOfKind(from.Kind), from.Namespace, kind, to.name))
		return referent{}, new(p.CausedBy(record.CodeNoReferenceGrant, to.asCause(kind, "")))
	}
	return to, nil
}

// isName reports whether text contains only characters that are valid in the names of namespaces and namespaced
// objects.
func isName(text string) bool {
	return strings.Trim(text, ".") != "" && !strings.ContainsFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '-' && r != '.' && r != '_'
	})
}

func pluralOfKind(kind string) string { return strings.Replace(kind+"s", "Policys", "Policies", 1) }
