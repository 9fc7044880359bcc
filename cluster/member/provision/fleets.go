package provision

import (
	"context"
	"fmt"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// fleets is a view of all objects that are provisioned in a cluster, by kind.
type fleets []*provisioned

// provisioned holds the provisioned objects of one kind, of all namespaces or of one. It is a store that a reflector
// fills, and that reports each change. An informer would do the same, but may wait a minute before it retries after the
// API server was unreachable.
type provisioned struct {
	cache.Indexer
	namespace string                                                    // "" = all
	of        func(*unstructured.Unstructured) (namespace, name string) // the object's Gateway or XBackend
	changed   func(namespace, name string)
	once      sync.Once
	synced    chan struct{}
	budget    *kubeclient.Budget
	report    func(error) // gets the outcome of Replace
}

var _ cache.ReflectorStore = (*provisioned)(nil)

// Follow implements fleet.Cluster.
func (c *Client) Follow(ctx context.Context, changed func(namespace, gateway string)) (fleet.View, error) {
	var view fleets
	for _, r := range followed() {
		view = append(view, c.follow(ctx, r, fleet.Selector, gatewayOf, changed)...)
	}
	if err := view.wait(ctx); err != nil {
		return nil, fmt.Errorf("following the objects of fleets: %w", err)
	}
	return c.followEvents(ctx, view), nil
}

// follow keeps views of the objects of a kind that match a label selector, one for each of namespaces, until ctx ends.
func (c *Client) follow(ctx context.Context, r schema.GroupVersionResource, selector string,
	of func(*unstructured.Unstructured) (string, string), changed func(namespace, name string)) (all fleets) {
	for _, namespace := range c.namespaces() {
		p := &provisioned{namespace: namespace, of: of, changed: changed, synced: make(chan struct{}), budget: c.budget,
			report: func(err error) { c.note(strings.TrimPrefix(namespace+"/"+r.Resource, "/")+" in memory", err) }}
		p.Indexer = cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{belongsTo: p.indexed})
		go c.link.Reflect(ctx, r.Resource, c.listWatch(r, namespace, selector), p)
		all = append(all, p)
	}
	return all
}

// wait blocks until all views are complete or ctx ends.
func (f fleets) wait(ctx context.Context) error {
	for _, p := range f {
		if err := p.wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

// wait blocks until the view is complete or ctx ends.
func (p *provisioned) wait(ctx context.Context) error {
	select {
	case <-p.synced:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func followed() []schema.GroupVersionResource {
	out := []schema.GroupVersionResource{pods}
	for _, k := range fleet.Kinds {
		out = append(out, k.GroupVersion().WithResource(k.Resource))
	}
	return out
}

func (c *Client) listWatch(r schema.GroupVersionResource, namespace, selector string) cache.ListerWatcher {
	client := c.client.Resource(r).Namespace(namespace)
	what := strings.TrimPrefix(namespace+"/"+r.Resource, "/")
	return kubeclient.ListWatch(c.budget.Reserve(),
		func(o *metav1.ListOptions) { o.LabelSelector = selector },
		func(err error) { c.note(what, err) },
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			if err := c.checkIdentity(ctx); err != nil {
				return nil, err
			}
			return c.list(ctx, r, namespace, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			if err := c.checkIdentity(ctx); err != nil {
				return nil, err
			}
			if err := c.checkRevision(ctx, r, namespace, o.ResourceVersion); err != nil {
				return nil, err
			}
			return client.Watch(ctx, o)
		})
}

func gatewayOf(u *unstructured.Unstructured) (namespace, name string) {
	return fleet.Object(u.Object).GatewayOf()
}

func (p *provisioned) indexed(o any) ([]string, error) {
	u, ok := o.(*unstructured.Unstructured)
	if !ok {
		return nil, nil
	}
	namespace, name := p.of(u)
	return []string{namespace + "/" + name}, nil
}

func (p *provisioned) notify(o any) {
	if u, ok := o.(*unstructured.Unstructured); ok {
		p.changed(p.of(u))
	}
}

func trimFleet(o any) any {
	if u, ok := o.(*unstructured.Unstructured); ok {
		u.SetManagedFields(nil)
	}
	return o
}

// Add implements cache.ReflectorStore.
func (p *provisioned) Add(o any) error { return p.Update(o) }

// Update implements cache.ReflectorStore.
func (p *provisioned) Update(o any) error {
	if err := p.keep(trimFleet(o)); err != nil {
		return err
	}
	err := p.Indexer.Update(o)
	p.notify(o)
	return err
}

// keep reserves room for an object in the cluster's budget.
func (p *provisioned) keep(o any) error {
	u, ok := o.(*unstructured.Unstructured)
	if !ok {
		return nil
	}
	return p.budget.Keep(p, u)
}

func (p *provisioned) drop(o any) {
	if u, ok := o.(*unstructured.Unstructured); ok {
		p.budget.Drop(p, u.GetNamespace(), u.GetName())
	}
}

// Delete implements cache.ReflectorStore.
func (p *provisioned) Delete(o any) error {
	p.drop(o)
	err := p.Indexer.Delete(o)
	p.notify(o)
	return err
}

// Replace implements cache.ReflectorStore. If the list exceeds the budget, the view stays as it is: without some of the
// objects, they would seem to be deleted.
func (p *provisioned) Replace(list []any, version string) error {
	before := p.List()
	err := p.exchange(before, list)
	p.report(err)
	if err != nil {
		return err
	}
	err = p.Indexer.Replace(list, version)
	for _, o := range append(before, list...) {
		p.notify(o)
	}
	p.once.Do(func() { close(p.synced) })
	return err
}

// exchange reserves room for new objects in place of old ones. If the new ones do not fit, the old ones keep their
// room.
func (p *provisioned) exchange(old, next []any) error {
	for _, o := range old {
		p.drop(o)
	}
	for i, o := range next {
		if err := p.keep(trimFleet(o)); err != nil {
			for _, o := range next[:i] {
				p.drop(o)
			}
			for _, o := range old {
				_ = p.keep(o) // they had room before
			}
			return err
		}
	}
	return nil
}

// belonging returns the objects of a Gateway or XBackend.
func (p *provisioned) belonging(namespace, name string) []*unstructured.Unstructured {
	objects, err := p.ByIndex(belongsTo, namespace+"/"+name)
	if err != nil { // cannot happen: follow creates the index
		return nil
	}
	var out []*unstructured.Unstructured
	for _, o := range objects {
		if u, ok := o.(*unstructured.Unstructured); ok {
			out = append(out, u)
		}
	}
	return out
}

// Of implements fleet.View.
func (f fleets) Of(namespace, gateway string) []fleet.Object {
	var out []fleet.Object
	for _, p := range f {
		for _, u := range p.belonging(namespace, gateway) {
			out = append(out, u.Object)
		}
	}
	return out
}

// Gateways implements fleet.View.
func (f fleets) Gateways() [][2]string {
	seen := map[[2]string]bool{}
	var out [][2]string
	for _, p := range f {
		for _, o := range p.List() {
			u, ok := o.(*unstructured.Unstructured)
			if !ok {
				continue
			}
			namespace, name := gatewayOf(u)
			if id := [2]string{namespace, name}; !seen[id] {
				seen[id] = true
				out = append(out, id)
			}
		}
	}
	return out
}
