// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"context"
	"fmt"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// installationBindingName names a ClusterRoleBinding that exists only where Fleetgate is installed. Its subject reveals
// the installation's namespace. Searching all namespaces instead could find a fake installation that an unprivileged
// user has created, which would then receive other users' tokens.
const installationBindingName = "fleetgate-hold"

// InstalledIn returns the namespace in which Fleetgate is installed in this cluster. It returns the constant Namespace
// if Fleetgate is not installed there or the user lacks the permission to check.
func (p *Person) InstalledIn(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	o, err := p.client.Resource(rbacv1.SchemeGroupVersion.WithResource("clusterrolebindings")).Get(ctx,
		installationBindingName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return Namespace, nil
	}
	var binding rbacv1.ClusterRoleBinding
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &binding)
	}
	if err != nil {
		return "", fmt.Errorf("reading ClusterRoleBinding %s: %w", installationBindingName, kubeclient.SanitizeError(err))
	}
	for _, s := range binding.Subjects {
		if s.Kind == rbacv1.ServiceAccountKind && s.Name == account {
			return s.Namespace, nil
		}
	}
	return Namespace, nil
}

// statefulSetNamespace returns the namespace of one of Fleetgate's StatefulSets. Only the control plane's StatefulSet
// can be outside Fleetgate's default namespace.
func (p *Person) statefulSetNamespace(ctx context.Context, statefulSet string) (string, error) {
	if statefulSet != account {
		return Namespace, nil
	}
	return p.InstalledIn(ctx)
}

// objects returns the objects that this cluster needs as a member cluster. If Fleetgate is installed in this cluster
// outside the default namespace, it returns only the RBAC objects for renewing a token. The other objects have the same
// names as the installation's objects, and applying them would revoke the installation's permissions.
func (p *Person) objects(ctx context.Context, of scope.Scope) ([]*unstructured.Unstructured, error) {
	namespace, err := p.InstalledIn(ctx)
	if err != nil {
		return nil, err
	}
	if namespace == Namespace {
		return objects(of)
	}
	token, err := fill("member/token-rbac.yaml", nil)
	if err != nil {
		return nil, err
	}
	return parse(strings.Split(Relocate(token, namespace), "\n---\n"))
}

// Relocate moves the objects of built-in manifests, and the subjects of their bindings, to another namespace.
func Relocate(manifests, namespace string) string {
	if namespace == Namespace {
		return manifests
	}
	return strings.ReplaceAll(manifests, " namespace: "+Namespace+"\n", " namespace: "+quote(namespace)+"\n")
}
