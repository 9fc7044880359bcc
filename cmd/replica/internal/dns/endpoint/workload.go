// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

const workloadName, setupAdvice = "external-dns", "run kubectl apply -k deploy/examples/external-dns there"

// setupError is an error that lasts until an operator installs something.
type setupError struct{ error }

// NeedsSetup reports whether an error of a Client lasts until an operator installs something.
func NeedsSetup(err error) bool { return errors.As(err, &setupError{}) }

// RunExternalDNS scales the Deployment of external-dns to one pod or to zero. If that external-dns is not configured to
// ask the leader before it reads the DNSEndpoints, RunExternalDNS still scales it, but returns an error.
func (c *Client) RunExternalDNS(ctx context.Context, run bool) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	var d appsv1.Deployment
	found, err := c.deployments.Get(ctx, workloadName, metav1.GetOptions{})
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(found.Object, &d)
	}
	var replicas int32
	if run {
		replicas = 1
	}
	if err == nil && (d.Spec.Replicas == nil || *d.Spec.Replicas != replicas) {
		_, err = c.deployments.Patch(ctx, workloadName, types.MergePatchType,
			fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas), metav1.PatchOptions{}, "scale")
	}
	switch {
	case apierrors.IsNotFound(err) || apierrors.IsForbidden(err):
		return setupError{fmt.Errorf("%w: %s", err, setupAdvice)}
	case err == nil && !slices.ContainsFunc(d.Spec.Template.Spec.Containers, asksLeaderFirst):
		return setupError{errors.New("its external-dns could write old records back, because its first source is " +
			"not --source=connector: " + setupAdvice)}
	}
	return err
}

// Owner returns the owner ID of external-dns's records, without which external-dns cannot start.
func (c *Client) Owner(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	found, err := c.configMaps.Get(ctx, workloadName, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return "", setupError{fmt.Errorf("%w: see deploy/docs/failover.md", err)}
	}
	if err != nil {
		return "", err
	}
	owner, _, err := unstructured.NestedString(found.Object, "data", "owner")
	return owner, err
}

func asksLeaderFirst(c corev1.Container) bool {
	i := slices.IndexFunc(c.Args, func(arg string) bool { return strings.HasPrefix(arg, "--source=") })
	return i >= 0 && c.Args[i] == "--source=connector"
}
