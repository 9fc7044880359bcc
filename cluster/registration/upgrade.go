package registration

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Upgrade is what differs between a member cluster and what an installation needs there.
type Upgrade struct {
	Changes []string // one for each object that is created or updated
	Notes   []string // what is left as it is, and why
	objects []*unstructured.Unstructured
}

// referencesRole is the ClusterRole whose binding users may replace with bindings in some namespaces.
const referencesRole = "fleetgate-references"

// PlanManifests adds to u the objects of Manifests that the cluster lacks, or has in another form. It changes nothing.
func (p *Person) PlanManifests(ctx context.Context, u *Upgrade, of scope.Scope) error {
	installed, err := p.Image(ctx, account)
	if err != nil {
		return err
	}
	if installed != "" {
		u.Notes = append(u.Notes, "Fleetgate is installed there, so its permissions and CRDs come with its own manifests")
		return nil
	}
	all, err := objects(of)
	if err != nil {
		return err
	}
	for _, o := range all {
		if err := p.plan(ctx, u, o); err != nil {
			return err
		}
	}
	return nil
}

// PlanEdge adds to u the objects of edge replicas that differ from their manifests. It reports whether the cluster has
// edge replicas. If it has none, it gets none.
func (p *Person) PlanEdge(ctx context.Context, u *Upgrade, manifests string) (bool, error) {
	if image, err := p.Image(ctx, edgeSet); err != nil || image == "" {
		return false, err
	}
	all, err := parseEdge(manifests)
	if err != nil {
		return true, err
	}
	for _, o := range all {
		if err := p.plan(ctx, u, o); err != nil {
			return true, err
		}
	}
	return true, nil
}

// plan adds an object to u if applying it would change the cluster. A dry run of the API server decides that, since
// only it knows the defaults.
func (p *Person) plan(ctx context.Context, u *Upgrade, o *unstructured.Unstructured) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	old, err := p.at(o).Get(ctx, o.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return p.planCreation(ctx, u, o)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", describe(o), kubeclient.SanitizeError(err))
	}
	switch o.GetKind() {
	case "CustomResourceDefinition":
		if len(lackedFields(o, old)) > 0 && len(lackedFields(old, o)) == 0 {
			u.Notes = append(u.Notes, describe(o)+" is newer than this command, and stays as it is")
			return nil
		}
	case "StatefulSet":
		keepSettings(o, old)
	}
	next, err := p.patch(ctx, o.DeepCopy(), old, metav1.DryRunAll)
	if err != nil {
		return fmt.Errorf("trying to update %s: %w", describe(o), kubeclient.SanitizeError(err))
	}
	if sameContent(old, next) {
		return nil
	}
	change := "update " + describe(o)
	if from, to := imageOf(old), imageOf(next); from != to {
		change += kubeclient.SanitizeText(fmt.Sprintf(" from image %s to %s", from, to))
	}
	u.Changes, u.objects = append(u.Changes, change), append(u.objects, o)
	return nil
}

// planCreation adds an object that does not exist to u, unless it is missing for a reason.
func (p *Person) planCreation(ctx context.Context, u *Upgrade, o *unstructured.Unstructured) (err error) {
	var why string // if the request below finds nothing
	switch namespace := o.GetNamespace(); {
	case o.GetKind() == "ClusterRoleBinding" && o.GetName() == referencesRole &&
		!slices.Contains(u.Changes, "create ClusterRole "+referencesRole):
		u.Notes = append(u.Notes, describe(o)+" was deleted, and is not created again: it allows reading all Secrets")
		return nil
	case namespace != "" && namespace != Namespace:
		why = "namespace " + namespace + " does not exist, so it gets no permissions"
		_, err = p.client.Resource(corev1.SchemeGroupVersion.WithResource("namespaces")).Get(ctx, namespace,
			metav1.GetOptions{})
	case namespace == "" && o.GroupVersionKind().Group != rbacv1.GroupName:
		why = "this version of Kubernetes has no " + o.GetKind()
		_, err = p.patch(ctx, o.DeepCopy(), nil, metav1.DryRunAll)
	}
	switch {
	case err == nil:
		u.Changes, u.objects = append(u.Changes, "create "+describe(o)), append(u.objects, o)
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("trying to create %s: %w", describe(o), kubeclient.SanitizeError(err))
	case !slices.Contains(u.Notes, why):
		u.Notes = append(u.Notes, why)
	}
	return nil
}

func describe(o *unstructured.Unstructured) string {
	return o.GetKind() + " " + strings.TrimPrefix(o.GetNamespace()+"/"+o.GetName(), "/")
}

// sameContent reports whether two versions of an object are equal, apart from the API server's bookkeeping.
func sameContent(a, b *unstructured.Unstructured) bool {
	content := func(o *unstructured.Unstructured) map[string]any {
		o = o.DeepCopy()
		o.SetManagedFields(nil)
		o.SetResourceVersion("")
		o.SetGeneration(0)
		delete(o.Object, "status")
		return o.Object
	}
	return reflect.DeepEqual(content(a), content(b))
}

// keepSettings copies what an operator may have adjusted in a StatefulSet to its new manifest: its size, volumes,
// placement and resources. Fields that the manifest does not set are kept anyway.
func keepSettings(next, old *unstructured.Unstructured) {
	keep := func(to, from map[string]any, path ...string) {
		if v, ok, _ := unstructured.NestedFieldNoCopy(from, path...); ok {
			_ = unstructured.SetNestedField(to, v, path...) // the manifest has the parents of these fields
		}
	}
	keep(next.Object, old.Object, "spec", "replicas")
	keep(next.Object, old.Object, "spec", "volumeClaimTemplates")
	keep(next.Object, old.Object, "spec", "template", "spec", "affinity")
	keep(containerOf(next), containerOf(old), "resources")
}

// containerOf returns Fleetgate's container in a StatefulSet, or an empty one if the object has none.
func containerOf(o *unstructured.Unstructured) map[string]any {
	field, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "template", "spec", "containers")
	all, _ := field.([]any)
	for _, c := range all {
		if c, ok := c.(map[string]any); ok && c["name"] == "fleetgate" {
			return c
		}
	}
	return map[string]any{}
}

func imageOf(o *unstructured.Unstructured) string {
	image, _ := containerOf(o)["image"].(string)
	return image
}

var statefulSets = appsv1.SchemeGroupVersion.WithResource("statefulsets")

// Image returns the image of one of Fleetgate's StatefulSets, or "" if the cluster has none of this name.
func (p *Person) Image(ctx context.Context, statefulSet string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	namespace, err := p.namespaceOf(ctx, statefulSet)
	if err != nil {
		return "", err
	}
	o, err := p.client.Resource(statefulSets).Namespace(namespace).Get(ctx, statefulSet, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading StatefulSet %s/%s: %w", namespace, statefulSet, kubeclient.SanitizeError(err))
	}
	return imageOf(o), nil
}

// EdgeImage returns the image in the manifests of edge replicas, which is that of the installation that printed them.
func EdgeImage(manifests string) (string, error) {
	all, err := parseEdge(manifests)
	for _, o := range all {
		if image := imageOf(o); image != "" {
			return image, nil
		}
	}
	return "", err
}

// ApplyUpgrade makes the changes of an Upgrade.
func (p *Person) ApplyUpgrade(ctx context.Context, u Upgrade) error {
	for _, o := range u.objects {
		if err := p.apply(ctx, o); err != nil {
			return fmt.Errorf("applying %s: %w", describe(o), kubeclient.SanitizeError(err))
		}
	}
	return nil
}

// EdgeProgress returns how far the edge replicas are with an update, or "" if all of them are up to date and ready.
func (p *Person) EdgeProgress(ctx context.Context) (string, error) {
	var set appsv1.StatefulSet
	if err := p.read(ctx, statefulSets, edgeSet, &set); err != nil {
		return "", fmt.Errorf("reading the edge replicas: %w", kubeclient.SanitizeError(err))
	}
	want, s := *set.Spec.Replicas, set.Status // the API server gives spec.replicas a default
	switch {
	case s.ObservedGeneration < set.Generation:
		return "Kubernetes has not begun to update the edge replicas", nil
	case s.UpdatedReplicas < want || s.ReadyReplicas < want || s.CurrentRevision != s.UpdateRevision:
		return fmt.Sprintf("of %d edge replicas, %d are updated and %d are ready", want, s.UpdatedReplicas,
			s.ReadyReplicas), nil
	}
	return "", nil
}
