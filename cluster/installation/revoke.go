// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// bindingDeletionTimeout is how long a replica waits for an uninstall to delete Fleetgate's RBAC bindings once the
// StatefulSet is deleted.
const bindingDeletionTimeout = 10 * time.Second

// installedAnnotation is an annotation that each install of the Helm chart sets on the ClusterRoleBinding that lets
// replicas remove their finalizers; see deleteBindingUnlessReinstalled.
const installedAnnotation = "fleetgate.io/installed"

// keptByHelm reports whether an object has Helm's "keep" resource policy and was installed by Helm, Flux or Argo CD, so
// that it survives an uninstall. The policy alone is not enough, because kubectl ignores it in the output of helm
// template. The result is false for nil, which stands for a missing object.
func keptByHelm(o *unstructured.Unstructured) bool {
	if o == nil {
		return false
	}
	marks := o.GetAnnotations()
	return marks["helm.sh/resource-policy"] == "keep" &&
		(marks["meta.helm.sh/release-name"] != "" || marks["argocd.argoproj.io/tracking-id"] != "")
}

// revokeIfUninstalled deletes the given ClusterRoleBinding, which lets replicas remove their finalizers, once an
// uninstall has deleted the StatefulSet and the other bindings. The given binding stays if the StatefulSet was only
// scaled to zero or is being replaced, because nothing would create the binding again.
func (l *Lifecycle) revokeIfUninstalled(ctx context.Context, binding *unstructured.Unstructured) error {
	ctx, cancel := context.WithTimeout(ctx, bindingDeletionTimeout+kubeclient.RequestTimeout)
	defer cancel()
	for end := time.Now().Add(bindingDeletionTimeout); time.Now().Before(end); {
		if gone, err := isDeleted(ctx, l.client.Resource(statefulSets).Namespace(l.namespace), l.workload); !gone {
			return err
		}
		gone, err := isDeleted(ctx, l.binding(), holdName)
		if err != nil {
			return err
		}
		if gone {
			return l.deleteBindingUnlessReinstalled(ctx, binding)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second / 2):
		}
	}
	return nil
}

// deleteBindingUnlessReinstalled deletes the cleanup binding (the ClusterRoleBinding named by releaseName) unless a new
// install has begun. A new install adopts the cleanup binding, so the UID does not reveal the install. But an install
// first creates the binding named by holdName, and then sets installedAnnotation on the cleanup binding.
//
// So this method removes the annotation, checks that the holdName binding is absent, and deletes the cleanup binding
// only if it has not changed since. A concurrent install is then either detected, or makes the deletion fail, or finds
// the cleanup binding missing and creates it.
func (l *Lifecycle) deleteBindingUnlessReinstalled(ctx context.Context, binding *unstructured.Unstructured) error {
	patch := fmt.Appendf(nil, `{"metadata":{"uid":%q,"annotations":{%q:null}}}`, binding.GetUID(), installedAnnotation)
	unmarked, err := l.binding().Patch(ctx, releaseName, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: fleet.ManagedBy})
	if err == nil {
		if gone, err := isDeleted(ctx, l.binding(), holdName); !gone {
			return err
		}
		err = l.binding().Delete(ctx, releaseName, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{
			UID: new(unmarked.GetUID()), ResourceVersion: new(unmarked.GetResourceVersion())}})
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("deleting ClusterRoleBinding %s: %w", releaseName, err)
	}
	return nil
}

// isDeleted reports whether an object is missing or being deleted.
func isDeleted(ctx context.Context, client dynamic.ResourceInterface, name string) (bool, error) {
	o, err := client.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("checking whether %s is deleted: %w", name, err)
	}
	return o.GetDeletionTimestamp() != nil, nil
}
