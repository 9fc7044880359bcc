// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// finalizerCleanupBindingName names the ClusterRoleBinding in deploy/release-rbac.yaml, which lets the replicas remove
// their finalizers during an uninstall. installation.Lifecycle adds cleanupFinalizer to that binding, so that the
// binding stays until the replicas are done.
const (
	finalizerCleanupBindingName = "fleetgate-release"
	cleanupFinalizer            = "fleetgate.io/holds-gatewayclasses"
)

var gatewayClasses = schema.GroupVersionResource{Group: gatewayv1.GroupName, Version: "v1", Resource: "gatewayclasses"}

// leftoverWording holds the wording for reporting Fleetgate's objects in a cluster that has no installation.
type leftoverWording struct {
	checkName     string // the value for Point.What
	commandPrefix string // the text before the command that removes the objects
}

var (
	uninstallLeftovers = leftoverWording{"leftover", "unless you install it again: "}
	// A member cluster cannot tell whether its installation still exists.
	memberLeftovers = leftoverWording{"member", "an installation in another cluster needs that, and " +
		"fleetgate cluster remove removes it. Only if that installation was uninstalled: "}
)

// findLeftovers returns a check result (Point) for each object that an uninstall left behind, with the command that
// removes the object. A check fails only if its object certainly blocks a deletion. The boolean argument says that
// Fleetgate's StatefulSet is known to be gone.
func (p *Person) findLeftovers(ctx context.Context, namespace string, uninstalled bool) []Point {
	points := p.findStuckRBAC(ctx, namespace)
	if !uninstalled {
		return points
	}
	bindings, err := p.fleetgateBindings(ctx)
	if err != nil {
		return append(points, failedSearchResult(uninstallLeftovers.checkName, err))
	}
	of := leftoverWordingFor(bindings)
	return slices.Concat(points, p.findClassesWithFinalizer(ctx, of), p.leftoverBindingResults(bindings, of),
		p.findKeptData(ctx, namespace))
}

// failedSearchResult returns the check result for a search for leftover objects that failed. The check still passes if
// the user merely lacks the permission to search.
func failedSearchResult(what string, err error) Point {
	point := readErrorResult(what, err)
	if apierrors.IsForbidden(err) {
		return Point{What: what, OK: true, Detail: "not checked: " + point.Detail}
	}
	return point
}

// leftoverWordingFor decides from Fleetgate's RBAC bindings whether a cluster is a member cluster or once ran the
// control plane, and returns the matching wording.
//
// An uninstall leaves at most two bindings: the one that Helm keeps, and the one with which replicas renew their token.
// Any other binding indicates a member cluster. The exception is installationBindingName, which stays if only the
// installation's namespace was deleted.
func leftoverWordingFor(bindings []unstructured.Unstructured) leftoverWording {
	of := uninstallLeftovers
	for _, b := range bindings {
		switch b.GetName() {
		case installationBindingName:
			return uninstallLeftovers
		case finalizerCleanupBindingName, "fleetgate-token":
		default:
			of = memberLeftovers
		}
	}
	return of
}

// kubectlCommand returns a kubectl command line for the user's context.
func (p *Person) kubectlCommand(namespace, arguments string) string {
	command := "kubectl"
	if p.Context != "" {
		command += " --context " + p.Context
	}
	if namespace != "" {
		command += " -n " + namespace
	}
	return command + " " + arguments
}

// removeFinalizerCommand returns a kubectl command that removes one finalizer from an object, and keeps its other
// finalizers.
func (p *Person) removeFinalizerCommand(o *unstructured.Unstructured, finalizer string) string {
	others, _ := json.Marshal(slices.DeleteFunc(o.GetFinalizers(), func(f string) bool { return f == finalizer }))
	return p.kubectlCommand(o.GetNamespace(), fmt.Sprintf(`patch %s %s --type merge -p '{"metadata":{"finalizers":%s}}'`,
		strings.ToLower(o.GetKind()), o.GetName(), others))
}

// findStuckRBAC reports Fleetgate's ServiceAccount and the ClusterRoleBinding finalizerCleanupBindingName if their
// deletion waits for a replica to remove a finalizer.
func (p *Person) findStuckRBAC(ctx context.Context, namespace string) (points []Point) {
	binding, err := p.client.Resource(rbacv1.SchemeGroupVersion.WithResource("clusterrolebindings")).Get(ctx,
		finalizerCleanupBindingName, metav1.GetOptions{})
	var found []*unstructured.Unstructured
	if err == nil { // After an uninstall, only this binding tells where the installation was.
		found, namespace = append(found, binding), cmp.Or(accountNamespace(binding), namespace)
	}
	serviceAccounts := p.client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "serviceaccounts"})
	own, other := serviceAccounts.Namespace(namespace).Get(ctx, account, metav1.GetOptions{})
	if other == nil {
		found = append(found, own)
	}
	for _, err := range []error{err, other} {
		if err != nil && !apierrors.IsNotFound(err) {
			points = append(points, failedSearchResult("leftover", err))
		}
	}
	for _, o := range found {
		if o.GetDeletionTimestamp() != nil && slices.Contains(o.GetFinalizers(), cleanupFinalizer) {
			points = append(points, Point{What: "leftover", Remedy: p.removeFinalizerCommand(o, cleanupFinalizer),
				Detail: fmt.Sprintf("%s %s is being deleted, and waits for a replica to remove its finalizer; "+
					"new replicas cannot start until it is gone", o.GetKind(), o.GetName())})
		}
	}
	return points
}

// accountNamespace returns the namespace of the Fleetgate service account among a binding's subjects, or "" if there is
// none.
func accountNamespace(binding *unstructured.Unstructured) string {
	subjects, _ := binding.Object["subjects"].([]any)
	for _, s := range subjects {
		subject, _ := s.(map[string]any)
		name, _ := subject["name"].(string)
		if subject["kind"] == rbacv1.ServiceAccountKind && (name == account || strings.HasPrefix(name, account+"-")) {
			namespace, _ := subject["namespace"].(string)
			return namespace
		}
	}
	return ""
}

// fleetgateGatewayClasses returns the GatewayClasses whose controller name is in the fleetgate.io domain, as the
// default name is.
func (p *Person) fleetgateGatewayClasses(ctx context.Context) ([]unstructured.Unstructured, error) {
	classes, err := p.client.Resource(gatewayClasses).List(ctx, metav1.ListOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(classes.Items, func(c unstructured.Unstructured) bool {
		return !strings.HasPrefix(controllerOf(&c), "fleetgate.io/")
	}), nil
}

func controllerOf(class *unstructured.Unstructured) string {
	name, _, _ := unstructured.NestedString(class.Object, "spec", "controllerName")
	return name
}

// findClassesWithFinalizer reports the GatewayClasses that have a finalizer which only a replica removes.
func (p *Person) findClassesWithFinalizer(ctx context.Context, of leftoverWording) (points []Point) {
	classes, err := p.fleetgateGatewayClasses(ctx)
	if err != nil {
		return []Point{failedSearchResult(of.checkName, err)}
	}
	for _, class := range classes {
		if !slices.Contains(class.GetFinalizers(), gatewayv1.GatewayClassFinalizerGatewaysExist) {
			continue
		}
		name, fix := "GatewayClass "+class.GetName(),
			p.removeFinalizerCommand(&class, gatewayv1.GatewayClassFinalizerGatewaysExist)
		point := Point{What: of.checkName, OK: true, Detail: name + " has Fleetgate's finalizer; " + of.commandPrefix + fix}
		if class.GetDeletionTimestamp() != nil && of == uninstallLeftovers {
			point = Point{What: of.checkName, Detail: name + " is being deleted, and has Fleetgate's finalizer", Remedy: fix}
		}
		points = append(points, point)
	}
	return points
}

// fleetgateBindings returns the RoleBindings and ClusterRoleBindings that Fleetgate's manifests create for its service
// accounts.
func (p *Person) fleetgateBindings(ctx context.Context) (own []unstructured.Unstructured, err error) {
	for _, resource := range []string{"clusterrolebindings", "rolebindings"} {
		all, err := p.client.Resource(rbacv1.SchemeGroupVersion.WithResource(resource)).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, err
		}
		own = append(own, slices.DeleteFunc(all.Items, func(b unstructured.Unstructured) bool {
			return accountNamespace(&b) == "" || b.GetDeletionTimestamp() != nil ||
				!ownBindingNamePattern.MatchString(b.GetName())
		})...)
	}
	return own, nil
}

// ownBindingNamePattern matches the names of Fleetgate's RBAC bindings. It is strict, because the names are printed in
// shell commands, and anyone who may create a RoleBinding could choose a name that is unsafe there.
var ownBindingNamePattern = regexp.MustCompile(`^fleetgate[-a-z0-9.]*$`)

// leftoverBindingResults returns the check results that report leftover RBAC bindings: one for all ClusterRoleBindings,
// and one for the RoleBindings of each namespace.
func (p *Person) leftoverBindingResults(bindings []unstructured.Unstructured, of leftoverWording) (points []Point) {
	names := map[string][]string{} // by namespace
	for _, b := range bindings {
		names[b.GetNamespace()] = append(names[b.GetNamespace()], b.GetName())
	}
	for _, in := range slices.Sorted(maps.Keys(names)) {
		resource, where := "rolebindings", "namespace "+in
		if in == "" {
			resource, where = "clusterrolebindings", "this cluster"
		}
		points = append(points, Point{What: of.checkName, OK: true, Detail: "Fleetgate has permissions in " + where + "; " +
			of.commandPrefix + p.kubectlCommand(in, "delete "+resource+" "+strings.Join(names[in], " "))})
	}
	return points
}

// findKeptData returns a check result if the namespace still has the keys and data of a Fleetgate installation that was
// removed, and nil otherwise.
func (p *Person) findKeptData(ctx context.Context, namespace string) []Point {
	configMaps := p.client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "configmaps"})
	if _, err := configMaps.Namespace(namespace).Get(ctx, "fleetgate-group", metav1.GetOptions{}); err != nil {
		return nil
	}
	return []Point{{What: "leftover", OK: true, Detail: "namespace " + namespace + " has the data of an earlier " +
		"installation. Member clusters that were not removed still grant it permissions: check each of them too"}}
}
