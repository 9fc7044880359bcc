package convert

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// API groups and versions of the output.
const (
	GatewayGroup   = "gateway.networking.k8s.io"
	GatewayAPI     = GatewayGroup + "/v1"
	FleetgateGroup = "fleetgate.io"
	FleetgateAPI   = FleetgateGroup + "/v1alpha1"
)

// Map is a JSON object within a manifest. In the output, its values may be anything that marshals to JSON.
type Map = map[string]any

// New returns an object for the output.
func New(apiVersion, kind, namespace, name string, spec any) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: Map{"apiVersion": apiVersion, "kind": kind, "spec": spec}}
	u.SetNamespace(namespace)
	u.SetName(name)
	return u
}

// Copy returns a copy of an input object without the fields that an API server or a deployment tool has added.
func Copy(o Object) *unstructured.Unstructured {
	u := o.DeepCopy()
	delete(u.Object, "status")
	delete(u.Object, "metadata")
	u.SetNamespace(o.GetNamespace())
	u.SetName(o.GetName())
	u.SetLabels(WithoutOwnerKeys(o.GetLabels()))
	u.SetAnnotations(WithoutOwnerKeys(o.GetAnnotations()))
	return u
}

// deploymentToolKeyPrefixes are the prefixes of the labels and annotations by which deployment tools recognize their
// objects. If a converted object kept these keys, the tool might prune it as one of its own.
var deploymentToolKeyPrefixes = []string{"kubectl.kubernetes.io/", "meta.helm.sh/", "helm.sh/",
	"app.kubernetes.io/managed-by",
	"argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance", "app.kubernetes.io/instance",
	"kustomize.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/name", "objectset.rio.cattle.io/", "kapp.k14s.io/"}

// WithoutOwnerKeys returns labels or annotations without the keys of deployment tools, or nil if no key is left.
func WithoutOwnerKeys(all map[string]string) map[string]string {
	out := maps.Clone(all)
	maps.DeleteFunc(out, func(key, _ string) bool {
		return slices.ContainsFunc(deploymentToolKeyPrefixes,
			func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
	if len(out) == 0 {
		return nil
	}
	return out
}

var invalidNameChars = regexp.MustCompile(`[^a-z0-9]+`)

// Name joins parts into a DNS label. If the label is too long, its end is replaced by a hash of all the parts.
func Name(parts ...string) string {
	const longest, hashed = 63, 8
	whole := strings.Join(parts, "-")
	name := strings.Trim(invalidNameChars.ReplaceAllString(strings.ToLower(whole), "-"), "-")
	if len(name) > longest {
		name = strings.TrimRight(name[:longest-hashed-1], "-") + "-" + manifest.Hash([]byte(whole))[:hashed]
	}
	return name
}

// Target returns a policy targetRef for a Gateway API object. section may be "".
func Target(kind, name, section string) Map {
	ref := Map{"group": GatewayGroup, "kind": kind, "name": name}
	if section != "" {
		ref["sectionName"] = section
	}
	return ref
}

// ExtensionRef returns the filter by which a rule refers to an AccessPolicy or a RouteFilter. The rule responds with
// 500 while that object is missing.
func ExtensionRef(kind, name string) Map {
	return Map{"type": "ExtensionRef", "extensionRef": Map{"group": FleetgateGroup, "kind": kind, "name": name}}
}
