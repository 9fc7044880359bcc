package translation

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// Policies and RouteFilters read data from Secrets and ConfigMaps. If the manifests lack such an object, its
// placeholder (stand-in) therefore needs well-formed data.

// dataKindByField maps the name of each field that refers to data to the kind of object that holds the data.
var dataKindByField = map[string]string{"secretRef": "Secret", "clientIDRef": "Secret",
	"configMapRef": "ConfigMap", "caConfigMapRef": "ConfigMap"}

// dataRef describes the value that a reference expects in a Secret or a ConfigMap.
type dataRef struct {
	key         string // the key of the value; "" means any key
	parentField string // the field that encloses the reference, such as "basic"
	field       string // the field of the reference, such as "secretRef"; "" if it does not refer to data
}

// dataReferencesIn returns the references to Secret or ConfigMap data in an unstructured value. The parameter named
// field is the name of the field that holds the value, and holder is the name of the enclosing field.
func dataReferencesIn(value any, holder, field, namespace string) (out []reference) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			out = append(out, dataReferencesIn(item, holder, field, namespace)...)
		}
	case map[string]any:
		if kind := dataKindByField[field]; kind != "" {
			name, _ := value["name"].(string)
			key, _ := value["key"].(string)
			return []reference{{Ref: member.Ref{Kind: kind, Namespace: namespace, Name: name}, role: roleDependency,
				data: dataRef{key, holder, field}}}
		}
		for _, name := range slices.Sorted(maps.Keys(value)) {
			out = append(out, dataReferencesIn(value[name], field, name, namespace)...)
		}
	}
	return out
}

// standInValue returns a well-formed dummy value for the reference. The value is public, and must never be used as a
// real credential. The argument is the result of standInKeyPair.
func (d dataRef) standInValue(pair map[string][]byte) string {
	switch {
	case d.field == "caConfigMapRef":
		return string(pair["ca.crt"])
	case d.field == "clientIDRef":
		return "stand-in-id"
	case d.parentField == "basic":
		return "stand-in:{SHA}AAAAAAAAAAAAAAAAAAAAAAAAAAA="
	case d.parentField == "keys": // The dummy public key is the base point of the P-256 curve.
		return `{"keys": [{"kty": "EC", "crv": "P-256", "x": "axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY",` +
			` "y": "T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"}]}`
	}
	return "stand-in"
}

// addStandInData adds the value that a reference expects to the placeholder for the referenced Secret or ConfigMap. It
// creates the placeholder if necessary.
func (in *inputs) addStandInData(r reference, pair map[string][]byte) {
	if r.Kind == "Secret" {
		in.putStandIn(&corev1.Secret{Type: corev1.SecretTypeOpaque}, r.Ref)
	} else {
		in.putStandIn(&corev1.ConfigMap{Data: map[string]string{}}, r.Ref)
	}
	usual := ""
	if r.data.parentField == "oidc" { // The client ID and the client secret may be in the same Secret.
		usual = map[string]string{"clientIDRef": "client-id", "secretRef": "client-secret"}[r.data.field]
	}
	key, value := cmp.Or(r.data.key, usual, "stand-in"), r.data.standInValue(pair)
	switch o := in.standIns[r.Ref].(type) {
	case *corev1.Secret:
		data := map[string][]byte{key: []byte(value)}
		maps.Copy(data, o.Data) // Fill a new map, since other stand-ins may share the old one.
		o.Data = data
	case *corev1.ConfigMap:
		o.Data[key] = value
	}
}
