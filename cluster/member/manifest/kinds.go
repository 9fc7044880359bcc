package manifest

import (
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/api/validation/path"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/member"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/suggest"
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
var Kinds = []*Kind{
	builtin("Namespace", "", "v1", func() member.Object { return &corev1.Namespace{} }).named(
		validation.NameIsDNSLabel).clusterScoped(),
	own(v1alpha1.Kind, v1alpha1.Resource, func() member.Object { return &v1alpha1.EnvoyFleet{} }),
	crd("GatewayClass", "gatewayclasses", func() member.Object { return &gatewayv1.GatewayClass{} }).clusterScoped(),
	crd("ReferenceGrant", "referencegrants", func() member.Object { return &gatewayv1.ReferenceGrant{} }),
	builtin("ConfigMap", "", "v1", func() member.Object { return &corev1.ConfigMap{} }).checked(checkConfigMap),
	builtin("ClusterTrustBundle", certificatesv1.GroupName, "v1",
		func() member.Object { return &certificatesv1.ClusterTrustBundle{} }).named(
		path.ValidatePathSegmentName).clusterScoped().alsoIn("v1beta1"),
	builtin("Secret", "", "v1", func() member.Object { return &corev1.Secret{} }).completed(completeSecret).checked(
		checkSecret),
	builtin("Service", "", "v1", func() member.Object { return &corev1.Service{} }).named(
		validation.NameIsDNS1035Label).completed(completeService).checked(checkService),
	builtin("EndpointSlice", discoveryv1.GroupName, "v1", func() member.Object { return &discoveryv1.EndpointSlice{} }).
		completed(completeEndpointSlice).checked(checkEndpointSlice),
	crd("BackendTLSPolicy", "backendtlspolicies", func() member.Object { return &gatewayv1.BackendTLSPolicy{} }),
	experimental("XBackend", "xbackends", func() member.Object { return &gatewayxv1alpha1.XBackend{} }),
	experimental("XBackendTrafficPolicy", "xbackendtrafficpolicies",
		func() member.Object { return &gatewayxv1alpha1.XBackendTrafficPolicy{} }),
	experimental("XTelemetryPolicy", "xtelemetrypolicies",
		func() member.Object { return &gatewayxv1alpha1.XTelemetryPolicy{} }),
	own(policyv1.KindAccess, "accesspolicies", func() member.Object { return &policyv1.AccessPolicy{} }),
	own(policyv1.KindTraffic, "trafficpolicies", func() member.Object { return &policyv1.TrafficPolicy{} }),
	own(policyv1.KindRouteFilter, "routefilters", func() member.Object { return &policyv1.RouteFilter{} }),
	serviceExport(),
	crd("Gateway", "gateways", func() member.Object { return &gatewayv1.Gateway{} }),
	crd("ListenerSet", "listenersets", func() member.Object { return &gatewayv1.ListenerSet{} }),
	crd("HTTPRoute", "httproutes", func() member.Object { return &gatewayv1.HTTPRoute{} }),
	crd("GRPCRoute", "grpcroutes", func() member.Object { return &gatewayv1.GRPCRoute{} }),
	crd("TLSRoute", "tlsroutes", func() member.Object { return &gatewayv1.TLSRoute{} }),
	crd("TCPRoute", "tcproutes", func() member.Object { return &gatewayv1.TCPRoute{} }),
	crd("UDPRoute", "udproutes", func() member.Object { return &gatewayv1.UDPRoute{} }),
	builtin("Deployment", appsv1.GroupName, "v1", func() member.Object { return &appsv1.Deployment{} }).
		completed(completeDeployment).checked(checkDeployment),
	builtin("Pod", "", "v1", func() member.Object { return &corev1.Pod{} }).checked(checkPod),
}

// kindRank maps a kind to its position in the order of delivery.
var kindRank = func() map[string]int {
	rank := make(map[string]int, len(Kinds))
	for i, k := range Kinds {
		rank[k.Name] = i
	}
	return rank
}()

func builtin(name, group, version string, new func() member.Object) *Kind {
	return &Kind{Name: name, group: group, version: version, Namespaced: true, make: new,
		nameRule: validation.NameIsDNSSubdomain}
}

func crd(name, file string, new func() member.Object) *Kind {
	k := builtin(name, gatewayv1.GroupName, "v1", new)
	file = gatewayv1.GroupName + "_" + file + ".yaml"
	k.crds = []string{"crds/" + file, "experimental/" + file}
	return k
}

// experimental returns a kind of the Gateway API's experimental channel.
func experimental(name, file string, new func() member.Object) *Kind {
	k := builtin(name, gatewayxv1alpha1.GroupName, "v1alpha1", new)
	k.crds = []string{"experimental/" + gatewayxv1alpha1.GroupName + "_" + file + ".yaml"}
	return k
}

func serviceExport() *Kind {
	k := builtin(mcsv1beta1.ServiceExportKindName, mcsv1beta1.GroupName, mcsv1beta1.GroupVersion.Version,
		func() member.Object { return &mcsv1beta1.ServiceExport{} })
	k.crds = []string{"experimental/" + mcsv1beta1.GroupName + "_" + mcsv1beta1.ServiceExportPluralName + ".yaml"}
	return k
}

// own returns a kind that Fleetgate defines.
func own(name, file string, new func() member.Object) *Kind {
	k := builtin(name, v1alpha1.Group, v1alpha1.Version, new)
	k.crds = []string{"crds/" + v1alpha1.Group + "_" + file + ".yaml"}
	return k
}

func (k *Kind) clusterScoped() *Kind                            { k.Namespaced = false; return k }
func (k *Kind) named(rule validation.ValidateNameFunc) *Kind    { k.nameRule = rule; return k }
func (k *Kind) completed(complete func(member.Object)) *Kind    { k.complete = complete; return k }
func (k *Kind) checked(check func(member.Object) []fault) *Kind { k.check = check; return k }
func (k *Kind) alsoIn(version string) *Kind                     { k.older = version; return k }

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
