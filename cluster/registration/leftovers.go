// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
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

// leftovers returns a point for each thing that an uninstall has left in the cluster, with the command that removes it.
// Only what blocks a deletion fails.
func (p *Person) leftovers(ctx context.Context, namespace string, installed bool) []Point {
	points := p.stuckRights(ctx, namespace)
	if installed {
		return points
	}
	return slices.Concat(points, p.heldClasses(ctx), p.grantedRights(ctx, namespace), p.keptData(ctx, namespace))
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
			points = append(points, unreadable("leftover", err))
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

// unlessServed qualifies a leftover in a cluster without replicas, which may be a member of an installation elsewhere.
const unlessServed = "if no installation serves this cluster any more: "

// heldClasses finds the GatewayClasses that cannot be deleted without a replica.
func (p *Person) heldClasses(ctx context.Context) (points []Point) {
	classes, err := p.ownClasses(ctx)
	if err != nil {
		return []Point{unreadable("leftover", err)}
	}
	for _, class := range classes {
		if !slices.Contains(class.GetFinalizers(), gatewayv1.GatewayClassFinalizerGatewaysExist) {
			continue
		}
		name, fix := "GatewayClass "+class.GetName(),
			unlessServed+p.removeFinalizer(&class, gatewayv1.GatewayClassFinalizerGatewaysExist)
		point := Point{What: "leftover", OK: true, Detail: name + " has Fleetgate's finalizer; " + fix}
		if class.GetDeletionTimestamp() != nil {
			point = Point{What: "leftover", Detail: name + " is being deleted, and has Fleetgate's finalizer", Remedy: fix}
		}
		points = append(points, point)
	}
	return points
}

// grantedRights finds the bindings that give an account of Fleetgate permissions in the cluster.
func (p *Person) grantedRights(ctx context.Context, namespace string) (points []Point) {
	for _, resource := range []string{"clusterrolebindings", "rolebindings"} {
		all, err := p.client.Resource(rbacv1.SchemeGroupVersion.WithResource(resource)).List(ctx, metav1.ListOptions{})
		if err != nil {
			return append(points, unreadable("leftover", err))
		}
		names := map[string][]string{} // by namespace
		for _, b := range all.Items {
			if of := accountNamespace(&b); (of == namespace || of == Namespace) && b.GetDeletionTimestamp() == nil &&
				strings.HasPrefix(b.GetName(), account) {
				names[b.GetNamespace()] = append(names[b.GetNamespace()], b.GetName())
			}
		}
		for _, in := range slices.Sorted(maps.Keys(names)) {
			points = append(points, Point{What: "leftover", OK: true, Detail: "Fleetgate has permissions here; " +
				unlessServed + p.kubectl(in, "delete "+resource+" "+strings.Join(names[in], " "))})
		}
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
		"installation. Its member clusters still grant it permissions: run this command with the context of each"}}
}
