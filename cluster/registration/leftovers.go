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

// Names in deploy/release-rbac.yaml, and the finalizer that installation.Lifecycle adds.
const (
	releaseBinding   = "fleetgate-release"
	releaseFinalizer = "fleetgate.io/holds-gatewayclasses"
)

var gatewayClasses = schema.GroupVersionResource{Group: gatewayv1.GroupName, Version: "v1", Resource: "gatewayclasses"}

// remains describes objects of Fleetgate in a cluster that has no installation.
type remains struct {
	what     string // Point.What
	provided string // precedes the command that removes them
}

var (
	ofUninstalled = remains{"leftover", "unless you install it again: "}
	// A member cluster cannot tell whether its installation still exists.
	ofMember = remains{"member", "an installation in another cluster needs that, and fleetgate cluster remove " +
		"removes it. Only if that installation was uninstalled: "}
)

// leftovers returns a point for each thing that an uninstall may have left in the cluster, with the command that
// removes it. Only what certainly blocks a deletion fails. uninstalled means that the StatefulSet is known to be gone.
func (p *Person) leftovers(ctx context.Context, namespace string, uninstalled bool) []Point {
	points := p.stuckRights(ctx, namespace)
	if !uninstalled {
		return points
	}
	bindings, err := p.ownBindings(ctx)
	if err != nil {
		return append(points, unsearched(ofUninstalled.what, err))
	}
	of := remainsOf(bindings)
	return slices.Concat(points, p.heldClasses(ctx, of), p.grantedRights(bindings, of), p.keptData(ctx, namespace))
}

// unsearched is the point for a search that failed. A user who lacks the permission for it has no problem.
func unsearched(what string, err error) Point {
	point := unreadable(what, err)
	if apierrors.IsForbidden(err) {
		return Point{What: what, OK: true, Detail: "not checked: " + point.Detail}
	}
	return point
}

// remainsOf tells a member cluster from a former home cluster. An uninstall leaves at most the binding that Helm keeps,
// and the one with which voters renew their token, unless it has deleted only the namespace.
func remainsOf(bindings []unstructured.Unstructured) remains {
	of := ofUninstalled
	for _, b := range bindings {
		switch b.GetName() {
		case installedBinding:
			return ofUninstalled
		case releaseBinding, "fleetgate-token":
		default:
			of = ofMember
		}
	}
	return of
}

// kubectl returns a command line for the person's context.
func (p *Person) kubectl(namespace, arguments string) string {
	command := "kubectl"
	if p.Context != "" {
		command += " --context " + p.Context
	}
	if namespace != "" {
		command += " -n " + namespace
	}
	return command + " " + arguments
}

// removeFinalizer returns the command that removes one finalizer from an object, and keeps the others.
func (p *Person) removeFinalizer(o *unstructured.Unstructured, finalizer string) string {
	others, _ := json.Marshal(slices.DeleteFunc(o.GetFinalizers(), func(f string) bool { return f == finalizer }))
	return p.kubectl(o.GetNamespace(), fmt.Sprintf(`patch %s %s --type merge -p '{"metadata":{"finalizers":%s}}'`,
		strings.ToLower(o.GetKind()), o.GetName(), others))
}

// stuckRights finds the account and the binding whose deletion waits for a replica.
func (p *Person) stuckRights(ctx context.Context, namespace string) (points []Point) {
	binding, err := p.client.Resource(rbacv1.SchemeGroupVersion.WithResource("clusterrolebindings")).Get(ctx,
		releaseBinding, metav1.GetOptions{})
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
			points = append(points, unsearched("leftover", err))
		}
	}
	for _, o := range found {
		if o.GetDeletionTimestamp() != nil && slices.Contains(o.GetFinalizers(), releaseFinalizer) {
			points = append(points, Point{What: "leftover", Remedy: p.removeFinalizer(o, releaseFinalizer),
				Detail: fmt.Sprintf("%s %s is being deleted, and waits for a replica to remove its finalizer; "+
					"new replicas cannot start until it is gone", o.GetKind(), o.GetName())})
		}
	}
	return points
}

// accountNamespace returns the namespace of the account of Fleetgate that a binding names, "" = it names none.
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

// ownClasses returns the GatewayClasses whose controller name is Fleetgate's default, or is in its domain.
func (p *Person) ownClasses(ctx context.Context) ([]unstructured.Unstructured, error) {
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

// heldClasses finds the GatewayClasses that cannot be deleted without a replica.
func (p *Person) heldClasses(ctx context.Context, of remains) (points []Point) {
	classes, err := p.ownClasses(ctx)
	if err != nil {
		return []Point{unsearched(of.what, err)}
	}
	for _, class := range classes {
		if !slices.Contains(class.GetFinalizers(), gatewayv1.GatewayClassFinalizerGatewaysExist) {
			continue
		}
		name, fix := "GatewayClass "+class.GetName(),
			p.removeFinalizer(&class, gatewayv1.GatewayClassFinalizerGatewaysExist)
		point := Point{What: of.what, OK: true, Detail: name + " has Fleetgate's finalizer; " + of.provided + fix}
		if class.GetDeletionTimestamp() != nil && of == ofUninstalled {
			point = Point{What: of.what, Detail: name + " is being deleted, and has Fleetgate's finalizer", Remedy: fix}
		}
		points = append(points, point)
	}
	return points
}

// ownBindings returns the bindings with which Fleetgate's manifests give its accounts permissions.
func (p *Person) ownBindings(ctx context.Context) (own []unstructured.Unstructured, err error) {
	for _, resource := range []string{"clusterrolebindings", "rolebindings"} {
		all, err := p.client.Resource(rbacv1.SchemeGroupVersion.WithResource(resource)).List(ctx, metav1.ListOptions{})
		if err != nil {
			return nil, err
		}
		own = append(own, slices.DeleteFunc(all.Items, func(b unstructured.Unstructured) bool {
			return accountNamespace(&b) == "" || b.GetDeletionTimestamp() != nil || !ownName.MatchString(b.GetName())
		})...)
	}
	return own, nil
}

// ownName matches the names of Fleetgate's bindings. Tenants can give theirs a name that is not safe in a command.
var ownName = regexp.MustCompile(`^fleetgate[-a-z0-9.]*$`)

// grantedRights returns a point for the bindings of the cluster, and one for those of each namespace.
func (p *Person) grantedRights(bindings []unstructured.Unstructured, of remains) (points []Point) {
	names := map[string][]string{} // by namespace
	for _, b := range bindings {
		names[b.GetNamespace()] = append(names[b.GetNamespace()], b.GetName())
	}
	for _, in := range slices.Sorted(maps.Keys(names)) {
		resource, where := "rolebindings", "namespace "+in
		if in == "" {
			resource, where = "clusterrolebindings", "this cluster"
		}
		points = append(points, Point{What: of.what, OK: true, Detail: "Fleetgate has permissions in " + where + "; " +
			of.provided + p.kubectl(in, "delete "+resource+" "+strings.Join(names[in], " "))})
	}
	return points
}

// keptData finds the keys of an installation that was uninstalled.
func (p *Person) keptData(ctx context.Context, namespace string) []Point {
	configMaps := p.client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "configmaps"})
	if _, err := configMaps.Namespace(namespace).Get(ctx, "fleetgate-group", metav1.GetOptions{}); err != nil {
		return nil
	}
	return []Point{{What: "leftover", OK: true, Detail: "namespace " + namespace + " has the data of an earlier " +
		"installation. Member clusters that were not removed still grant it permissions: check each of them too"}}
}
