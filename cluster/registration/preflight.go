// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"context"
	"fmt"
	"strings"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/gateway-api/pkg/consts"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// The supported versions of Kubernetes and the Gateway API.
var (
	oldestKubernetes = version.MajorMinor(1, 30)
	oldestGatewayAPI = version.MajorMinor(1, 4)
	newestGatewayAPI = version.MustParseGeneric(consts.BundleVersion)
	// oldestWorkingGatewayAPI is not supported, but its Gateways and routes are served. OpenShift 4.19 has it.
	oldestWorkingGatewayAPI = version.MajorMinor(1, 2)
)

// Preflight checks whether the user can install this release in a namespace, or upgrade the installation there. It
// changes nothing. storageClass is the StorageClass for the replicas' volumes, or "" for the default class.
func (p *Person) Preflight(ctx context.Context, namespace, storageClass string) (points []Point, installed bool) {
	ctx, cancel := context.WithTimeout(ctx, 3*kubeclient.RequestTimeout)
	defer cancel()
	answer, err := probe(ctx, p.config)
	if err != nil {
		return []Point{{What: "API server", Detail: fmt.Sprintf("%s: %v", p.config.Host, kubeclient.SanitizeError(err)),
			Remedy: "choose a context with which kubectl works"}}, false
	}
	points = []Point{{What: "API server", OK: true, Detail: p.config.Host}, checkKubernetes(answer.version),
		{What: "clock", OK: answer.skew.Abs() <= maxSkew, Remedy: "synchronize the clocks, by NTP",
			Detail: fmt.Sprintf("differs from this machine's by %s", answer.skew.Abs().Round(time.Second))},
		checkGatewayAPI(gatewayAPI(ctx, p.client))}
	set, err := p.client.Resource(statefulSets).Namespace(namespace).Get(ctx, account, metav1.GetOptions{})
	installed = err == nil
	switch {
	case installed:
		points = append(points, checkStatefulSet(set))
	case apierrors.IsNotFound(err):
		points = append(points, Point{What: "installation", OK: true, Detail: "none in namespace " + namespace},
			p.checkStorage(ctx, storageClass))
		points = append(points, p.checkNodes(ctx)...)
	default:
		points = append(points, readErrorResult("installation", err))
	}
	points = append(points, p.findLeftovers(ctx, namespace, apierrors.IsNotFound(err))...)
	for _, right := range installerRights(namespace) {
		point := checkRight(ctx, p.client, right)
		point.Remedy = remedyUseAdmin
		points = append(points, point)
	}
	return points, installed
}

const remedyUseAdmin = "use the context of an administrator of the cluster"

func readErrorResult(what string, err error) Point {
	return Point{What: what, Detail: kubeclient.SanitizeError(err).Error(), Remedy: remedyUseAdmin}
}

func checkKubernetes(text string) Point {
	v, err := version.ParseGeneric(text)
	return Point{What: "Kubernetes", OK: err == nil && v.AtLeast(oldestKubernetes), Detail: text,
		Remedy: fmt.Sprintf("upgrade the cluster to %s or later", oldestKubernetes)}
}

// checkGatewayAPI checks the cluster's release of the Gateway API. Its arguments are the results of gatewayAPI. A
// release that works without being supported is a warning, because a platform may not let its users change the CRDs.
func checkGatewayAPI(release string, err error) Point {
	if err != nil {
		return readErrorResult("Gateway API", err)
	}
	if release == "" {
		return Point{What: "Gateway API", Detail: "not installed", Remedy: installCRDs}
	}
	point := Point{What: "Gateway API", Detail: release,
		Remedy: fmt.Sprintf("install a release from v%s to v%s", oldestGatewayAPI, newestGatewayAPI)}
	v, err := version.ParseGeneric(strings.Fields(release)[0])
	point.OK = err == nil && v.Major() == newestGatewayAPI.Major() && v.AtLeast(oldestWorkingGatewayAPI)
	switch {
	case !point.OK:
		return point
	case v.LessThan(oldestGatewayAPI):
		point.Detail += " is older than supported: Gateways and routes work, but later kinds, such as " +
			"BackendTLSPolicy v1, are missing"
	case v.Minor() > newestGatewayAPI.Minor():
		point.Detail += " is newer than supported: the fields that it adds are ignored"
	default:
		return point
	}
	point.Warning, point.Remedy = true, point.Remedy+", unless your platform manages these CRDs"
	return point
}

// checkStatefulSet checks that all pods are ready, because a rolling update replaces no pod while another is not ready.
func checkStatefulSet(set *unstructured.Unstructured) Point {
	want, _, _ := unstructured.NestedInt64(set.Object, "spec", "replicas")
	ready, _, _ := unstructured.NestedInt64(set.Object, "status", "readyReplicas")
	return Point{What: "installation", OK: ready >= want,
		Detail: fmt.Sprintf("%d of %d pods are ready in namespace %s, with the image %s", ready, want,
			set.GetNamespace(), kubeclient.SanitizeText(imageOf(set))),
		Remedy: "find out why: kubectl -n " + set.GetNamespace() + " describe pods"}
}

func (p *Person) checkStorage(ctx context.Context, name string) Point {
	class, err := p.findStorageClass(ctx, name)
	if err != nil {
		return readErrorResult("storage", err)
	}
	point := Point{What: "storage", OK: class != nil, Detail: describeMissingClass(name),
		Remedy: "name one that exists in the chart's storage.className, and in --storage-class"}
	if point.OK {
		point.Detail = "StorageClass " + class.GetName()
	}
	return point
}

// findStorageClass returns the class with a name, or the default class for "". It returns nil if there is none.
func (p *Person) findStorageClass(ctx context.Context, name string) (*unstructured.Unstructured, error) {
	classes, err := p.client.Resource(schema.GroupVersionResource{Group: "storage.k8s.io", Version: "v1",
		Resource: "storageclasses"}).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for _, c := range classes.Items {
		if c.GetName() == name ||
			name == "" && c.GetAnnotations()["storageclass.kubernetes.io/is-default-class"] == "true" {
			return &c, nil
		}
	}
	return nil, nil
}

func describeMissingClass(name string) string {
	if name == "" {
		return "there is no default StorageClass"
	}
	return "there is no StorageClass " + name
}

// installerRights returns the permissions that a user needs to apply the objects of an installation.
func installerRights(namespace string) []Right {
	right := func(in []string, group string, resources ...string) Right {
		return Right{Namespaces: in, PolicyRule: rbacv1.PolicyRule{APIGroups: []string{group}, Resources: resources,
			Verbs: []string{"create", "patch"}}}
	}
	own := []string{namespace}
	return []Right{
		right(nil, "", "namespaces"),
		right(nil, "apiextensions.k8s.io", "customresourcedefinitions"),
		right(nil, rbacv1.GroupName, "clusterroles", "clusterrolebindings"),
		right(nil, "admissionregistration.k8s.io", "validatingadmissionpolicies", "validatingadmissionpolicybindings"),
		right(nil, "flowcontrol.apiserver.k8s.io", "flowschemas", "prioritylevelconfigurations"),
		right(own, "", "serviceaccounts", "services"),
		right(own, rbacv1.GroupName, "roles", "rolebindings"),
		right(own, "apps", "statefulsets"),
		right(own, "policy", "poddisruptionbudgets"),
		right(own, "networking.k8s.io", "networkpolicies"),
	}
}
