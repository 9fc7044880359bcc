package provision

import (
	"context"
	"fmt"
	"slices"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// reviewed evaluates a TokenReview. An API server that does not support audiences returns none, so its answer does not
// prove that the token was issued for Fleetgate.
func reviewed(review map[string]any, audience string) (enroll.Pod, error) {
	if ok, _, _ := unstructured.NestedBool(review, "status", "authenticated"); !ok {
		why, _, _ := unstructured.NestedString(review, "status", "error")
		return enroll.Pod{}, fmt.Errorf("%w: the API server rejects the token (%s)", enroll.ErrDenied,
			kubeclient.SanitizeText(why))
	}
	audiences, _, _ := unstructured.NestedStringSlice(review, "status", "audiences")
	if !slices.Contains(audiences, audience) {
		return enroll.Pod{}, fmt.Errorf("%w: the token is not for audience %s", enroll.ErrDenied, audience)
	}
	name, _, _ := unstructured.NestedString(review, "status", "user", "username")
	account, ok := strings.CutPrefix(name, "system:serviceaccount:")
	namespace, account, found := strings.Cut(account, ":")
	if !ok || !found {
		return enroll.Pod{}, fmt.Errorf("%w: %q is not a service account", enroll.ErrDenied, kubeclient.SanitizeText(name))
	}
	uids, _, _ := unstructured.NestedStringSlice(review, "status", "user", "extra",
		"authentication.kubernetes.io/pod-uid")
	if len(uids) != 1 {
		return enroll.Pod{}, fmt.Errorf("%w: the token is not bound to a pod", enroll.ErrDenied)
	}
	out := enroll.Pod{Namespace: namespace, ServiceAccount: account, UID: uids[0]}
	if names, _, _ := unstructured.NestedStringSlice(review, "status", "user", "extra",
		"authentication.kubernetes.io/pod-name"); len(names) == 1 {
		out.Name = names[0]
	}
	return out, nil
}

var tokenReviews = authenticationv1.SchemeGroupVersion.WithResource("tokenreviews")

// owners lists the kinds between a fleet's pod and its Gateway in the chain of owner references.
var owners = map[string]schema.GroupVersionResource{
	"ReplicaSet":            {Group: "apps", Version: "v1", Resource: "replicasets"},
	v1alpha1.KindDeployment: {Group: "apps", Version: "v1", Resource: "deployments"},
	v1alpha1.KindDaemonSet:  {Group: "apps", Version: "v1", Resource: "daemonsets"},
}

// GatewayOf follows the controllers of a pod up to its Gateway, and returns "" if it belongs to none. The service
// account does not prove this: anyone who may create pods in a namespace can run them under the service account of a
// fleet there. But only Fleetgate creates the fleet's Deployment and DaemonSet.
func (c *Client) GatewayOf(ctx context.Context, pod enroll.Pod) (string, error) {
	if pod.Name == "" || !c.scope.RunsFleets(pod.Namespace) { // API servers before 1.21 do not report the name
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	resource, name, uid := pods, pod.Name, types.UID(pod.UID)
	for range len(owners) + 1 {
		o, err := c.metadata.Resource(resource).Namespace(pod.Namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return "", nil
		}
		if err != nil {
			return "", fmt.Errorf("looking up the owner of pod %s/%s (see deploy/fleets-rbac.yaml): %w", pod.Namespace,
				pod.Name, kubeclient.SanitizeError(err))
		}
		by := metav1.GetControllerOf(o)
		if o.UID != uid || by == nil {
			return "", nil
		}
		if by.Kind == "Gateway" && strings.HasPrefix(by.APIVersion, gatewayv1.GroupName+"/") {
			return by.Name, nil
		}
		next, known := owners[by.Kind]
		if !known || by.APIVersion != next.GroupVersion().String() {
			return "", nil
		}
		resource, name, uid = next, by.Name, by.UID
	}
	return "", nil
}

// Pods returns the UIDs of all pods that run fleets.
func (c *Client) Pods(ctx context.Context) (map[string]bool, error) {
	if err := c.checkIdentity(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	out := map[string]bool{}
	for _, namespace := range c.namespaces() {
		list, err := c.metadata.Resource(pods).Namespace(namespace).List(ctx,
			metav1.ListOptions{LabelSelector: fleet.Selector})
		if c.namespaceGone(ctx, namespace, err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("listing the pods of fleets: %w", kubeclient.SanitizeError(err))
		}
		for _, p := range list.Items {
			out[string(p.UID)] = true
		}
	}
	return out, nil
}

// HasReadyEndpoint reports whether the name of a Service leads to a ready pod. It is false if there is no such Service.
func (c *Client) HasReadyEndpoint(ctx context.Context, namespace, service string) (bool, error) {
	if err := c.checkIdentity(ctx); err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	list, err := c.client.Resource(discoveryv1.SchemeGroupVersion.WithResource("endpointslices")).Namespace(namespace).
		List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service})
	var found discoveryv1.EndpointSliceList
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(list.UnstructuredContent(), &found)
	}
	isReady := func(e discoveryv1.Endpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready }
	return slices.ContainsFunc(found.Items, func(s discoveryv1.EndpointSlice) bool {
		return slices.ContainsFunc(s.Endpoints, isReady)
	}), kubeclient.SanitizeError(err)
}

// Review returns the pod that a token belongs to. The error is enroll.ErrDenied if the API server rejects the token, or
// did not issue it for Fleetgate.
func (c *Client) Review(ctx context.Context, token string) (enroll.Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	audience := fleet.Audience(c.name)
	review := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
		"spec": map[string]any{"token": token, "audiences": []any{audience}},
	}}
	got, err := c.client.Resource(tokenReviews).Create(ctx, review, metav1.CreateOptions{})
	if err != nil {
		return enroll.Pod{}, fmt.Errorf("creating a TokenReview: %w", kubeclient.SanitizeError(err))
	}
	return reviewed(got.Object, audience)
}
