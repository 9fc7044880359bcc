// SPDX-License-Identifier: Apache-2.0

package registration

import (
	"context"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// CheckClass checks that a cluster has a GatewayClass with one of the given controller names. Without such a class,
// Fleetgate serves no Gateway in the cluster.
func CheckClass(ctx context.Context, to *rest.Config, controllers []string) Point {
	const what = "GatewayClass"
	client, err := dynamic.NewForConfig(to)
	if err != nil {
		return Point{What: what, Detail: err.Error(), Remedy: applyAgain}
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	classes, err := client.Resource(gatewayClasses).List(ctx, metav1.ListOptions{})
	if apierrors.IsNotFound(err) {
		return Point{What: what, Detail: "this kind does not exist", Remedy: installCRDs}
	}
	if err != nil {
		return Point{What: what, Detail: kubeclient.SanitizeError(err).Error(), Remedy: RemedyUpgrade}
	}
	var names []string
	for _, class := range classes.Items {
		if slices.Contains(controllers, controllerOf(&class)) {
			names = append(names, class.GetName())
		}
	}
	if len(names) == 0 {
		return Point{What: what, Detail: "none has the controllerName " + strings.Join(controllers, " or ") +
			", so no Gateway is served there", Remedy: "create one, as in deploy/examples/kubernetes/class.yaml"}
	}
	return Point{What: what, OK: true, Detail: kubeclient.SanitizeText(strings.Join(names, ", "))}
}
