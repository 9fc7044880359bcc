package registration

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/scope"
)

// ManifestsFor is like Manifests, but grants the permissions to an existing service account of another tool instead of
// creating Fleetgate's own. serviceAccount has the form NAMESPACE/NAME. The admission policy and the FlowSchema then
// apply to that account too.
func ManifestsFor(of scope.Scope, serviceAccount string) ([]byte, error) {
	namespace, name, _ := strings.Cut(serviceAccount, "/")
	if len(validation.IsDNS1123Label(namespace))+len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, fmt.Errorf("%q is not a service account: write it as NAMESPACE/NAME", serviceAccount)
	}
	all, err := objects(of)
	if err != nil {
		return nil, err
	}
	var out []byte
	for _, o := range slices.DeleteFunc(all, isOnlyForOwnAccount) {
		text, err := yaml.Marshal(withAccount(o.Object, namespace, name))
		if err != nil {
			return nil, fmt.Errorf("encoding %s: %w", describeObject(o), err)
		}
		out = slices.Concat(out, []byte("---\n"), text)
	}
	return out, nil
}

// isOnlyForOwnAccount reports whether an object is needed only for Fleetgate's own service account.
func isOnlyForOwnAccount(o *unstructured.Unstructured) bool {
	return o.GetKind() == "Namespace" || o.GetKind() == "ServiceAccount" || o.GetName() == "fleetgate-token"
}

// withAccount replaces every reference to Fleetgate's service account in v, an unstructured value, with the given
// account.
func withAccount(v any, namespace, name string) any {
	switch v := v.(type) {
	case string:
		const user = "'system:serviceaccount:%s:%s'"
		return strings.ReplaceAll(v, fmt.Sprintf(user, Namespace, account), fmt.Sprintf(user, namespace, name))
	case []any:
		for i := range v {
			v[i] = withAccount(v[i], namespace, name)
		}
	case map[string]any:
		if v["namespace"] == Namespace && v["name"] == account {
			v["namespace"], v["name"] = namespace, name
		}
		for key := range v {
			v[key] = withAccount(v[key], namespace, name)
		}
	}
	return v
}
