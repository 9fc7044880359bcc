package registration

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Upgrade lists the changes that bring a member cluster in line with the installation's manifests.
type Upgrade struct {
	Changes []string // one description for each object to create or update
	Notes   []string // the objects that are left unchanged, each with the reason
	objects []*unstructured.Unstructured
}

// referencesRoleName names the ClusterRole that allows reading referenced objects, such as Secrets, and also its
// ClusterRoleBinding. Users may replace that binding with RoleBindings in some namespaces.
const referencesRoleName = "fleetgate-references"

// PlanManifests adds to the upgrade plan each object of Manifests that is missing or different in the cluster. It does
// not change the cluster.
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
		if err := p.planObject(ctx, u, o); err != nil {
			return err
		}
	}
	return nil
}

// PlanEdge adds to the upgrade plan the edge replicas' objects that differ from their manifests. It reports whether the
// cluster has edge replicas. If the cluster has none, PlanEdge adds nothing.
func (p *Person) PlanEdge(ctx context.Context, u *Upgrade, manifests string) (bool, error) {
	if image, err := p.Image(ctx, edgeSet); err != nil || image == "" {
		return false, err
	}
	all, err := parseEdge(manifests)
	if err != nil {
		return true, err
	}
	for _, o := range all {
		if err := p.planObject(ctx, u, o); err != nil {
			return true, err
		}
	}
	return true, nil
}

// dryRunTimeout is an API server's own default limit for a request. A busy server takes many seconds to validate a
// large CRD.
const dryRunTimeout = time.Minute

// planObject adds an object to the upgrade plan if applying it would change the cluster. It finds that out with a
// server-side dry run, because only the API server knows the defaults.
func (p *Person) planObject(ctx context.Context, u *Upgrade, o *unstructured.Unstructured) error {
	ctx, cancel := context.WithTimeout(ctx, dryRunTimeout)
	defer cancel()
	old, err := p.at(o).Get(ctx, o.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return p.planCreation(ctx, u, o)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", describeObject(o), kubeclient.SanitizeError(err))
	}
	switch o.GetKind() {
	case "CustomResourceDefinition":
		if len(missingFields(o, old)) > 0 && len(missingFields(old, o)) == 0 {
			u.Notes = append(u.Notes, describeObject(o)+" is newer than this command, and stays as it is")
			return nil
		}
	case "StatefulSet":
		keepOperatorSettings(o, old)
	}
	next, err := p.patch(ctx, o.DeepCopy(), old, metav1.DryRunAll)
	if err != nil {
		return fmt.Errorf("trying to update %s: %w", describeObject(o), kubeclient.SanitizeError(err))
	}
	if sameContent(old, next) {
		return nil
	}
	change := "update " + describeObject(o)
	if from, to := imageOf(old), imageOf(next); from != to {
		change += kubeclient.SanitizeText(fmt.Sprintf(" from image %s to %s", from, to))
	}
	u.Changes, u.objects = append(u.Changes, change), append(u.objects, o)
	return nil
}

// planCreation adds the creation of a missing object to the upgrade plan. If the object should not or cannot be
// created, it adds a note instead.
func (p *Person) planCreation(ctx context.Context, u *Upgrade, o *unstructured.Unstructured) (err error) {
	var why string // the note to add if the request below returns NotFound
	switch namespace := o.GetNamespace(); {
	case o.GetKind() == "ClusterRoleBinding" && o.GetName() == referencesRoleName &&
		!slices.Contains(u.Changes, "create ClusterRole "+referencesRoleName):
		u.Notes = append(u.Notes, describeObject(o)+" was deleted, and is not created again: it allows reading all Secrets")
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
		u.Changes, u.objects = append(u.Changes, "create "+describeObject(o)), append(u.objects, o)
	case !apierrors.IsNotFound(err):
		return fmt.Errorf("trying to create %s: %w", describeObject(o), kubeclient.SanitizeError(err))
	case !slices.Contains(u.Notes, why):
		u.Notes = append(u.Notes, why)
	}
	return nil
}

func describeObject(o *unstructured.Unstructured) string {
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

// keepOperatorSettings copies the settings that an operator may have adjusted from the existing StatefulSet to its new
// manifest: the replica count, volumes, affinity and resources. Fields that the manifest does not set are kept anyway.
func keepOperatorSettings(next, old *unstructured.Unstructured) {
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

// containerOf returns Fleetgate's container in a StatefulSet, or an empty map if there is none.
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
	namespace, err := p.statefulSetNamespace(ctx, statefulSet)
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

// EdgeImage returns the image in the manifests of edge replicas. It is the image of the installation that generated the
// manifests.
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
			return fmt.Errorf("applying %s: %w", describeObject(o), kubeclient.SanitizeError(err))
		}
	}
	return nil
}

// EdgeProgress describes the progress of an update of the edge replicas. It returns "" if all of them are up to date
// and ready.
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
