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
	Fleetgate      = FleetgateGroup + "/v1alpha1"
)

// Map is a part of an object. In the output, its values may be anything that can be written as JSON.
type Map = map[string]any

// New returns an object for the output.
func New(apiVersion, kind, namespace, name string, spec any) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: Map{"apiVersion": apiVersion, "kind": kind, "spec": spec}}
	u.SetNamespace(namespace)
	u.SetName(name)
	return u
}

// Copy returns an object of the input without what an API server or a deployment tool has added.
func Copy(o Object) *unstructured.Unstructured {
	u := o.DeepCopy()
	delete(u.Object, "status")
	delete(u.Object, "metadata")
	u.SetNamespace(o.GetNamespace())
	u.SetName(o.GetName())
	u.SetLabels(WithoutOwners(o.GetLabels()))
	u.SetAnnotations(WithoutOwners(o.GetAnnotations()))
	return u
}

// ownerMarks are prefixes of the labels and annotations by which tools recognize their objects. A tool may delete a
// copy that has them.
var ownerMarks = []string{"kubectl.kubernetes.io/", "meta.helm.sh/", "helm.sh/", "app.kubernetes.io/managed-by",
	"argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance", "app.kubernetes.io/instance",
	"kustomize.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/name", "objectset.rio.cattle.io/", "kapp.k14s.io/"}

// WithoutOwners returns labels or annotations without the marks of deployment tools, or nil if none is left.
func WithoutOwners(all map[string]string) map[string]string {
	out := maps.Clone(all)
	maps.DeleteFunc(out, func(key, _ string) bool {
		return slices.ContainsFunc(ownerMarks, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
	})
	if len(out) == 0 {
		return nil
	}
	return out
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// Name joins parts to a DNS label. If that is too long, its end is replaced by a hash.
func Name(parts ...string) string {
	const longest, hashed = 63, 8
	whole := strings.Join(parts, "-")
	name := strings.Trim(notInName.ReplaceAllString(strings.ToLower(whole), "-"), "-")
	if len(name) > longest {
		name = strings.TrimRight(name[:longest-hashed-1], "-") + "-" + manifest.Hash([]byte(whole))[:hashed]
	}
	return name
}

// Target returns a policy's reference to an object of the Gateway API. section may be "".
func Target(kind, name, section string) Map {
	ref := Map{"group": GatewayGroup, "kind": kind, "name": name}
	if section != "" {
		ref["sectionName"] = section
	}
	return ref
}

// ExtensionRef returns the filter with which a rule names an AccessPolicy or a RouteFilter. The rule answers 500 while
// that is missing.
func ExtensionRef(kind, name string) Map {
	return Map{"type": "ExtensionRef", "extensionRef": Map{"group": FleetgateGroup, "kind": kind, "name": name}}
}
