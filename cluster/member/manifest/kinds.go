package manifest

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/api/validation/path"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/suggest"
	"github.com/fleetgate/fleetgate/translate/kinds"
)

// Kind is a kind of object that a manifest may declare.
type Kind struct {
	Name       string
	group      string // "" is the core group
	version    string // of the Go type that Parse returns
	Namespaced bool
	older      string   // another version of a built-in kind that has the same fields
	crds       []string // files in deploy, the standard channel's first; none = built into API servers
	make       func() member.Object
	nameRule   validation.ValidateNameFunc
	// complete sets defaults, and check returns what an API server would reject. Only built-in kinds have them: CRDs
	// declare both in their schema.
	complete func(member.Object)
	check    func(member.Object) []fault
}

// APIVersion returns the apiVersion of the objects that Parse returns.
func (k *Kind) APIVersion() string {
	if k.group == "" {
		return k.version
	}
	return k.group + "/" + k.version
}

// Kinds is in the order in which the events of one scan are delivered: referenced kinds come first.
var Kinds = func() (out []*Kind) {
	for _, row := range kinds.All() {
		if row.Name != "CustomResourceDefinition" && row.Name != "ServiceImport" { // only API servers have them
			out = append(out, newKind(row))
		}
	}
	return out
}()

// kindRank maps a kind to its position in the order of delivery.
var kindRank = func() map[string]int {
	rank := make(map[string]int, len(Kinds))
	for i, k := range Kinds {
		rank[k.Name] = i
	}
	return rank
}()

// newKind returns how the manifests of a kind are read.
func newKind(row *kinds.Kind) *Kind {
	k := &Kind{Name: row.Name, group: row.Group, version: row.Versions[0], Namespaced: !row.Is(kinds.ClusterScoped),
		make: row.New, nameRule: validation.NameIsDNSSubdomain}
	switch file := row.Group + "_" + row.Resource + ".yaml"; {
	case !row.Is(kinds.Custom):
		k.setBuiltinRules()
	case row.Group == gatewayv1.GroupName:
		k.crds = []string{"crds/" + file, "experimental/" + file}
	case row.Group == v1alpha1.Group:
		k.crds = []string{"crds/" + file}
	default:
		k.crds = []string{"experimental/" + file}
	}
	return k
}

// setBuiltinRules sets what an API server knows about a kind without a CRD.
func (k *Kind) setBuiltinRules() {
	switch k.Name {
	case "Namespace":
		k.nameRule = validation.NameIsDNSLabel
	case "ConfigMap":
		k.check = checkConfigMap
	case "ClusterTrustBundle":
		k.nameRule, k.older = path.ValidatePathSegmentName, "v1beta1"
	case "Secret":
		k.complete, k.check = completeSecret, checkSecret
	case "Service":
		k.nameRule, k.complete, k.check = validation.NameIsDNS1035Label, completeService, checkService
	case "EndpointSlice":
		k.complete, k.check = completeEndpointSlice, checkEndpointSlice
	case "Deployment":
		k.complete, k.check = completeDeployment, checkDeployment
	case "Pod":
		k.check = checkPod
	}
}

func groupVersion(apiVersion string) (group, version string) {
	if i := strings.IndexByte(apiVersion, '/'); i >= 0 {
		return apiVersion[:i], apiVersion[i+1:]
	}
	return "", apiVersion
}

// KindNamed returns the kind of this name, which must be one of Kinds.
func KindNamed(name string) *Kind { return Kinds[kindRank[name]] }

// kindCalled returns the kind of this name, or nil.
func kindCalled(name string) *Kind {
	if i, ok := kindRank[name]; ok {
		return Kinds[i]
	}
	return nil
}

// findKind returns the Kind of an object, or a fault if its apiVersion or kind is a mistake. It returns neither for a
// kind that belongs to someone else.
func findKind(t typeMeta) (*Kind, *fault) {
	group, version := groupVersion(t.apiVersion)
	k := kindCalled(t.kind)
	switch {
	case k == nil:
		return nil, misspeltKind(t)
	case k.group == group && len(k.crds) == 0 && version != k.version && (k.older == "" || version != k.older):
		return nil, new(notServed(k, version))
	case k.group == group:
		return k, nil
	case group == "inference.networking.x-k8s.io" && strings.HasPrefix(version, "v1alpha"): // InferencePool before v1
		return nil, nil
	case builtinGroup(group) || strings.HasSuffix(group, "k8s.io") || nearOwnGroup(group):
		return nil, &fault{field: "apiVersion",
			message: fmt.Sprintf("kind %s is not in %q. Write apiVersion: %s", k.Name, t.apiVersion, k.APIVersion())}
	default: // such as Istio's Gateway, or Knative's Service
		return nil, nil
	}
}

func notServed(k *Kind, version string) fault {
	return fault{field: "apiVersion",
		message: fmt.Sprintf("%s is not served in version %q. Write apiVersion: %s", k.Name, version, k.APIVersion())}
}

// lookalikes are real kinds that misspeltKind would take for mistakes.
var lookalikes = []string{"Node", "ServiceImport", "XMesh"}

// misspeltKind returns the fault of an unknown kind that is in a group of the Gateway API or of Fleetgate, or that
// resembles a kind of its group. For other kinds it returns nil.
func misspeltKind(t typeMeta) *fault {
	group, own := t.group(), nearOwnGroup(t.group())
	var names []string
	for _, k := range Kinds {
		if k.group == group || own && ownGroup(k.group) {
			names = append(names, k.Name)
		}
	}
	guess := suggest.Nearest(t.kind, names)
	if slices.Contains(lookalikes, t.kind) || guess == "" && !ownGroup(group) {
		return nil
	}
	remedy := fmt.Sprintf("Did you mean %q?", guess)
	if guess == "" {
		remedy = "Use one of " + strings.Join(names, ", ")
	}
	return &fault{field: "kind",
		message: fmt.Sprintf("kind %s of %s is not supported. %s", t.kind, t.apiVersion, remedy)}
}

// ownGroups are the API groups in which every kind concerns Fleetgate.
var ownGroups = []string{gatewayv1.GroupName, gatewayxv1alpha1.GroupName, v1alpha1.Group}

func ownGroup(group string) bool { return slices.Contains(ownGroups, group) }

func nearOwnGroup(group string) bool { return suggest.Nearest(group, ownGroups) != "" }

// builtinGroup reports whether a group is reserved for Kubernetes itself.
func builtinGroup(group string) bool {
	return !strings.Contains(group, ".") || strings.HasSuffix(group, ".k8s.io")
}
