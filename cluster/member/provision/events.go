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

var events = schema.GroupVersionResource{Version: "v1", Resource: "events"}

// telling selects the events that say what no status does: why a Service has no load balancer, and why a DaemonSet
// has no pods. Events have no labels, so those about the objects of others are among them.
var telling = []string{"involvedObject.kind=Service", "involvedObject.kind=DaemonSet,reason=FailedCreate"}

const (
	// Events have a budget of their own, so that a flood of them cannot stop provisioning.
	maxEvents, maxEventBytes = 20_000, 64 << 20
	// eventsWait is how long a new writer waits for them. Until it has them, it reports no trouble that only they show.
	eventsWait = 3 * time.Second
)

// withEvents is a view of fleets that also has the events about their objects, if they can be read.
type withEvents struct {
	fleets
	events fleets // by the name of the object that they are about
}

// Of implements fleet.View.
func (v withEvents) Of(namespace, gateway string) []fleet.Object {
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

// followEvents adds events to a view. It returns when they are complete, have been refused, or take too long.
func (c *Client) followEvents(ctx context.Context, of fleets) withEvents {
	view, budget := withEvents{fleets: of}, kubeclient.NewBudget(maxEvents, maxEventBytes)
	waiting, giveUp := context.WithTimeout(ctx, eventsWait)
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
		for _, selector := range telling {
			p := &provisioned{namespace: namespace, of: involved, synced: make(chan struct{}), budget: budget,
				report: report, changed: of.notifyNamed}
			p.Indexer = cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{belongsTo: p.indexed})
			go c.link.Reflect(ctx, events.Resource, c.eventsListWatch(budget, namespace, selector, report), p)
			view.events = append(view.events, p)
		}
	}
	_ = view.events.wait(waiting) // fleets are provisioned without events too
	return view
}

func (c *Client) eventsListWatch(budget *kubeclient.Budget, namespace, selector string,
	report func(error)) cache.ListerWatcher {
	return kubeclient.ListWatch(budget.Reserve(), func(o *metav1.ListOptions) { o.FieldSelector = selector }, report,
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			return c.list(ctx, events, namespace, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			return c.client.Resource(events).Namespace(namespace).Watch(ctx, o)
		})
}

// involved returns the object that an event is about.
func involved(event *unstructured.Unstructured) (namespace, name string) {
	name, _, _ = unstructured.NestedString(event.Object, "involvedObject", "name")
	return event.GetNamespace(), name
}

// notifyNamed reports a change of the Gateways that have an object of a name.
func (f fleets) notifyNamed(namespace, name string) {
	for _, p := range f {
		if o, there, _ := p.GetByKey(namespace + "/" + name); there {
			p.notify(o)
		}
	}
}
