// SPDX-License-Identifier: Apache-2.0

package endpoint

import (
	"context"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

var dnsEndpointResource = schema.GroupVersionResource{Group: "externaldns.k8s.io", Version: "v1alpha1",
	Resource: "dnsendpoints"}

// Client reads and writes Fleetgate's DNSEndpoints in one namespace. If a write's context has a check from
// kubeclient.WithFence, the write is sent only if that check passes.
type Client struct{ objects, deployments, configMaps dynamic.ResourceInterface }

// NewClient returns a Client. It does not connect yet.
func NewClient(to kubeclient.Cluster, namespace string) (*Client, error) {
	client, err := dynamic.NewForConfig(kubeclient.Prepare(to.Connect, to.Replica))
	if err != nil {
		return nil, fmt.Errorf("connecting to the API server: %w", err)
	}
	return &Client{client.Resource(dnsEndpointResource).Namespace(namespace),
		client.Resource(appsv1.SchemeGroupVersion.WithResource("deployments")).Namespace(namespace),
		client.Resource(corev1.SchemeGroupVersion.WithResource("configmaps")).Namespace(namespace)}, nil
}

// Write creates or replaces the DNSEndpoint of a hostname, or deletes it if o is nil.
func (c *Client) Write(ctx context.Context, hostname string, o *Object) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	if o == nil {
		if err := c.objects.Delete(ctx, Name(hostname), metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
			return addAdviceToError(err)
		}
		return nil
	}
	body, err := encode(o)
	if err != nil {
		return err
	}
	_, err = c.objects.Patch(ctx, Name(hostname), types.ApplyPatchType, body,
		metav1.PatchOptions{FieldManager: "fleetgate", Force: new(true)})
	return addAdviceToError(err)
}

// An Observer receives DNSEndpoints by name. A nil value means that the object was deleted. If the second argument is
// true, the map holds all DNSEndpoints.
type Observer func(objects map[string]*Object, all bool)

// Follow passes all DNSEndpoints to observe, and then each change, until ctx is done. It calls report with the error of
// each API request, or with nil on success.
func (c *Client) Follow(ctx context.Context, observe Observer, report func(error)) {
	list := func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return c.objects.List(ctx, o) }
	kubeclient.Reflect(ctx, dnsEndpointResource.Resource, kubeclient.ListWatch(kubeclient.NewBudget(0, 0).Reserve(),
		func(o *metav1.ListOptions) { o.LabelSelector = managedLabel + "=true" },
		func(err error) { report(addAdviceToError(err)) },
		list, c.objects.Watch), observerStore(observe))
}

func addAdviceToError(err error) error {
	switch {
	case apierrors.IsNotFound(err):
		return setupError{errors.New("the cluster has no CRD dnsendpoints.externaldns.k8s.io: install the CRD of " +
			"external-dns")}
	case apierrors.IsForbidden(err):
		return setupError{fmt.Errorf("%w: check the Role fleetgate-home, and with voters the Role fleetgate-dns", err)}
	}
	return err
}

// observerStore is a cache.ReflectorStore that forwards every change to an Observer, and stores nothing.
type observerStore Observer

func (r observerStore) notify(list []any, all bool, read func(*unstructured.Unstructured) *Object) error {
	out := make(map[string]*Object, len(list))
	for _, o := range list {
		if u, ok := o.(*unstructured.Unstructured); ok {
			out[u.GetName()] = read(u)
		}
	}
	r(out, all)
	return nil
}

// Add implements cache.ReflectorStore.
func (r observerStore) Add(o any) error { return r.notify([]any{o}, false, decode) }

// Update implements cache.ReflectorStore.
func (r observerStore) Update(o any) error { return r.Add(o) }

// Delete implements cache.ReflectorStore.
func (r observerStore) Delete(o any) error {
	return r.notify([]any{o}, false, func(*unstructured.Unstructured) *Object { return nil })
}

// Replace implements cache.ReflectorStore.
func (r observerStore) Replace(list []any, _ string) error { return r.notify(list, true, decode) }

// Resync implements cache.ReflectorStore.
func (observerStore) Resync() error { return nil }
