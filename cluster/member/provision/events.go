package provision

import (
	"context"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

var eventsResource = schema.GroupVersionResource{Version: "v1", Resource: "events"}

// eventSelectors select the Events that report problems which no status shows: why a Service has no load balancer, and
// why a DaemonSet has no pods. Events have no labels, so the selectors also match Events about objects that Fleetgate
// does not own.
var eventSelectors = []string{"involvedObject.kind=Service", "involvedObject.kind=DaemonSet,reason=FailedCreate"}

const (
	// Kubernetes Events have their own limits on count and bytes, separate from those for a fleet's objects, so that a
	// flood of Events cannot stop provisioning.
	maxEvents, maxEventBytes = 20_000, 64 << 20
	// eventsSyncTimeout is how long a replica that starts provisioning a cluster waits for the first list of Events.
	// Until the list arrives, it does not report the problems that only Events show.
	eventsSyncTimeout = 3 * time.Second
)

// viewWithEvents is a view of fleets that also includes the Events about their objects, if Events can be read.
type viewWithEvents struct {
	fleets
	events fleets // indexed by the name of the involved object
}

// Of implements fleet.View.
func (v viewWithEvents) Of(namespace, gateway string) []fleet.Object {
	out := v.fleets.Of(namespace, gateway)
	names := map[string]bool{}
	for _, o := range out {
		names[o.Name()] = true
	}
	for name := range names {
		out = append(out, v.events.Of(namespace, name)...)
	}
	return out
}

// followEvents starts watching Kubernetes Events, and returns the given view extended with them. It returns when the
// Events are listed, a request fails, or eventsSyncTimeout expires.
func (c *Client) followEvents(ctx context.Context, of fleets) viewWithEvents {
	view, budget := viewWithEvents{fleets: of}, kubeclient.NewBudget(maxEvents, maxEventBytes)
	waiting, giveUp := context.WithTimeout(ctx, eventsSyncTimeout)
	defer giveUp()
	var once sync.Once
	report := func(err error) {
		if err != nil {
			giveUp()
		}
		if apierrors.IsForbidden(err) {
			once.Do(func() {
				c.log.Info("may not read events, so Gateways do not show why a load balancer fails: run fleetgate " +
					"cluster upgrade, or apply deploy/fleets-rbac.yaml")
			})
		}
	}
	for _, namespace := range c.namespaces() {
		for _, selector := range eventSelectors {
			p := &provisioned{namespace: namespace, of: involvedObjectOf, synced: make(chan struct{}), budget: budget,
				report: report, changed: of.notifyByName}
			p.Indexer = cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{belongsTo: p.indexed})
			go c.link.Reflect(ctx, eventsResource.Resource, c.eventsListWatch(budget, namespace, selector, report), p)
			view.events = append(view.events, p)
		}
	}
	_ = view.events.wait(waiting) // Provisioning continues even without Events.
	return view
}

func (c *Client) eventsListWatch(budget *kubeclient.Budget, namespace, selector string,
	report func(error)) cache.ListerWatcher {
	return kubeclient.ListWatch(budget.Reserve(), func(o *metav1.ListOptions) { o.FieldSelector = selector }, report,
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return c.list(ctx, eventsResource, namespace, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return c.client.Resource(eventsResource).Namespace(namespace).Watch(ctx, o)
		})
}

// involvedObjectOf returns the namespace and name of the object that an Event is about.
func involvedObjectOf(event *unstructured.Unstructured) (namespace, name string) {
	name, _, _ = unstructured.NestedString(event.Object, "involvedObject", "name")
	return event.GetNamespace(), name
}

// notifyByName reports a change for each Gateway whose fleet has an object with the given namespace and name.
func (f fleets) notifyByName(namespace, name string) {
	for _, p := range f {
		if o, there, _ := p.GetByKey(namespace + "/" + name); there {
			p.notify(o)
		}
	}
}
