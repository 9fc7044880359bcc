// SPDX-License-Identifier: Apache-2.0

// Package load creates, changes and deletes the Kubernetes objects of a run.
package load

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayclient "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned"
)

// Target describes the Gateway and the backend for which routes are created.
type Target struct {
	Namespace string // of the routes
	Gateway   types.NamespacedName
	Port      int32   // of the Gateway's HTTP listener
	Backend   Backend // in Namespace; answers GET / with 200
	// HTTPProxies makes each tenant an HTTPProxy instead of a ListenerSet and a route. Contour has no ListenerSets.
	HTTPProxies bool
}

// Client creates the objects of one run, and labels each with the run's mark.
type Client struct {
	Target Target
	Mark   Mark
	Core   kubernetes.Interface
	API    gatewayclient.Interface
	Meta   metadata.Interface

	any dynamic.Interface

	mu     sync.Mutex
	routes []Route // the existing routes, in the order of creation
	count  int     // number of objects named so far
}

// NewAuthor returns a Client without client-side rate limits, because how fast the API server accepts writes is part of
// the measurement.
func NewAuthor(config *rest.Config, target Target, mark Mark) (*Client, error) {
	config = rest.CopyConfig(config)
	config.QPS = -1
	core, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	api, err := gatewayclient.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	meta, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	untyped, err := dynamic.NewForConfig(config)
	return &Client{Target: target, Mark: mark, Core: core, API: api, Meta: meta, any: untyped}, err
}

// NewRoute returns a new route to the target's backend, with a unique hostname. It does not create the object.
func (a *Client) NewRoute() Route { return a.NewRouteTo(a.Target.Namespace, a.Target.Backend) }

// NewRouteTo is like NewRoute, for a backend in another namespace.
func (a *Client) NewRouteTo(namespace string, backend Backend) Route {
	n := a.next()
	return Route{
		Namespace: namespace, Name: a.name(n), Host: fmt.Sprintf("r%d.%s.loadtest.example", n, a.Mark.Run),
		Backend: backend,
	}
}

// next returns the next object number of this run.
func (a *Client) next() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.count++
	return a.count
}

func (a *Client) name(n int) string { return fmt.Sprintf("loadtest-%s-%d", a.Mark.Run, n) }

// Routes returns the existing routes, in the order of creation.
func (a *Client) Routes() []Route {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.routes)
}

// Create creates the HTTPRoute for r.
func (a *Client) Create(ctx context.Context, r Route) error {
	o := r.object(a.Target.Gateway)
	a.mark(o)
	if _, err := a.API.GatewayV1().HTTPRoutes(r.Namespace).Create(ctx, o, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating a route: %w", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.routes = append(a.routes, r)
	return nil
}

// Change updates the backend and the version of an existing route.
func (a *Client) Change(ctx context.Context, r Route) error {
	if a.isHTTPProxy(r) {
		return a.patch(ctx, r, httpProxies, fields{"routes": r.proxyRoutes()})
	}
	if err := a.patch(ctx, r, httpRoutes, fields{"rules": r.rules()}); err != nil {
		return fmt.Errorf("changing a route: %w", err)
	}
	return nil
}

// Delete deletes a route.
func (a *Client) Delete(ctx context.Context, r Route) error {
	if err := a.API.GatewayV1().HTTPRoutes(r.Namespace).Delete(ctx, r.Name, metav1.DeleteOptions{}); err != nil {
		return fmt.Errorf("deleting a route: %w", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.routes = slices.DeleteFunc(a.routes,
		func(other Route) bool { return other.Namespace == r.Namespace && other.Name == r.Name })
	return nil
}

func (a *Client) mark(o metav1.Object) {
	labels, annotations := maps.Clone(o.GetLabels()), maps.Clone(o.GetAnnotations())
	if labels == nil {
		labels = map[string]string{}
	}
	if annotations == nil {
		annotations = map[string]string{}
	}
	maps.Copy(labels, a.Mark.labels())
	maps.Copy(annotations, a.Mark.annotations())
	o.SetLabels(labels)
	o.SetAnnotations(annotations)
}

var httpRoutes = schema.GroupVersionResource{Group: gatewayv1.GroupName, Version: "v1", Resource: "httproutes"}

// kinds lists the resources that a run may create in a namespace, in the order in which they are deleted: routes before
// the Services to which they refer.
var kinds = []schema.GroupVersionResource{
	httpRoutes, grpcRoutes, tcpRoutes,
	{Group: gatewayv1.GroupName, Version: "v1", Resource: "listenersets"},
	{Version: "v1", Resource: "services"},
	{Group: "discovery.k8s.io", Version: "v1", Resource: "endpointslices"},
	{Version: "v1", Resource: "secrets"},
	accessPolicies, securityPolicies, backendPolicies,
	{Version: "v1", Resource: "configmaps"},
	{Version: "v1", Resource: "pods"},
}

var namespaces = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}

// Clean deletes all objects of this run, and returns when they no longer exist.
func (a *Client) Clean(ctx context.Context) error {
	if err := a.remove(ctx, a.Mark.Run); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.routes = nil
	return nil
}

// CleanAbandoned deletes the objects that killed runs left behind, and returns the names of those runs. It leaves the
// objects of active runs alone.
func (a *Client) CleanAbandoned(ctx context.Context) ([]string, error) {
	runs := map[string]bool{}
	for _, in := range append([]metadata.ResourceInterface{a.Meta.Resource(namespaces)}, a.all()...) {
		found, err := in.List(ctx, metav1.ListOptions{LabelSelector: RunLabel})
		if absent(err) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("looking for objects of earlier runs: %w", err)
		}
		for _, o := range found.Items {
			if abandoned(o.Annotations, time.Now(), Alive) {
				runs[o.Labels[RunLabel]] = true
			}
		}
	}
	names := slices.Sorted(maps.Keys(runs))
	for _, run := range names {
		if err := a.remove(ctx, run); err != nil {
			return nil, err
		}
	}
	return names, nil
}

func (a *Client) all() []metadata.ResourceInterface {
	var all []metadata.ResourceInterface
	for _, k := range kinds {
		all = append(all, a.Meta.Resource(k).Namespace(a.Target.Namespace))
	}
	return all
}

// absent reports whether an error from List means that no run has objects of this kind: a client that may not list a
// kind may not create it either.
func absent(err error) bool { return apierrors.IsForbidden(err) || apierrors.IsNotFound(err) }

func (a *Client) remove(ctx context.Context, run string) error {
	selector := metav1.ListOptions{LabelSelector: RunLabel + "=" + run}
	var failed error
	for _, in := range append(a.all(), a.Meta.Resource(namespaces)) {
		failed = errors.Join(failed, removeAll(ctx, in, selector))
	}
	if failed != nil {
		return fmt.Errorf(
			"removing the objects of run %s: %w (remove them with kubectl delete httproutes,services -l %s)",
			run, failed, selector.LabelSelector)
	}
	return nil
}

// deleters is the number of concurrent deletions. The API server deletes a collection one object at a time, which takes
// minutes for thousands.
const deleters = 8

// removeAll deletes the objects that match a selector, and returns when the last one no longer exists.
func removeAll(ctx context.Context, in metadata.ResourceInterface, selector metav1.ListOptions) error {
	for {
		left, err := in.List(ctx, selector)
		if absent(err) || err == nil && len(left.Items) == 0 {
			return nil
		} else if err != nil {
			return err
		}
		var work errgroup.Group
		work.SetLimit(deleters)
		for _, o := range left.Items {
			work.Go(func() error {
				err := in.Delete(ctx, o.Name, metav1.DeleteOptions{})
				if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
					// The API server reports a conflict for a namespace that is already being deleted.
					return nil
				}
				return err
			})
		}
		if err := work.Wait(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(200 * time.Millisecond):
		}
	}
}
