// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/loadtest/load"
)

// statuses follows all ListenerSets and routes, or the HTTPProxies that stand for both.
type statuses struct {
	sets, routes cache.Store
	proxies      cache.Store  // nil unless the tenants are HTTPProxies
	writes       atomic.Int64 // changes of any of them
}

func followStatuses(ctx context.Context, author *load.Client) *statuses {
	s := &statuses{}
	api, count := author.API.GatewayV1().RESTClient(), func(_, _ any) { s.writes.Add(1) }
	if author.Target.HTTPProxies {
		all := author.HTTPProxies()
		s.proxies = follow(ctx, &cache.ListWatch{WatchFuncWithContext: all.Watch,
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return all.List(ctx, o)
			}}, &unstructured.Unstructured{}, count)
		return s
	}
	s.sets = follow(ctx, cache.NewListWatchFromClient(api, "listenersets", "", fields.Everything()),
		&gatewayv1.ListenerSet{}, count)
	s.routes = follow(ctx, cache.NewListWatchFromClient(api, "httproutes", "", fields.Everything()),
		&gatewayv1.HTTPRoute{}, count)
	return s
}

// follow keeps a store up to date, and calls updated for each change of an object, until ctx is cancelled.
func follow(ctx context.Context, source cache.ListerWatcher, kind runtime.Object,
	updated func(before, after any)) cache.Store {
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: source, ObjectType: kind,
		Handler: cache.ResourceEventHandlerFuncs{UpdateFunc: updated}})
	go informer.RunWithContext(ctx)
	return store
}

// ofSet returns the conditions of a tenant's ListenerSet.
func (s *statuses) ofSet(t tenant) []metav1.Condition {
	if o, found, _ := s.sets.GetByKey(t.route.Namespace + "/" + t.route.ListenerSet); found {
		return o.(*gatewayv1.ListenerSet).Status.Conditions
	}
	return nil
}

// ofRoute returns the conditions of a tenant's route.
func (s *statuses) ofRoute(t tenant) []metav1.Condition {
	if o, found, _ := s.routes.GetByKey(t.route.Namespace + "/" + t.route.Name); found {
		for _, parent := range o.(*gatewayv1.HTTPRoute).Status.Parents {
			return parent.Conditions
		}
	}
	return nil
}

// ofProxy returns the conditions of a tenant's HTTPProxy, unless they are about an earlier generation.
func (s *statuses) ofProxy(t tenant) []metav1.Condition {
	var proxy struct {
		Metadata metav1.ObjectMeta `json:"metadata"`
		Status   struct {
			Conditions []metav1.Condition `json:"conditions"`
		} `json:"status"`
	}
	o, found, _ := s.proxies.GetByKey(t.route.Namespace + "/" + t.route.Name)
	if !found || runtime.DefaultUnstructuredConverter.FromUnstructured(o.(*unstructured.Unstructured).Object,
		&proxy) != nil {
		return nil
	}
	return slices.DeleteFunc(proxy.Status.Conditions, func(c metav1.Condition) bool {
		return c.ObservedGeneration != proxy.Metadata.Generation
	})
}

// unnoticed returns "" once the subject has written any status for the tenant's ListenerSet, whose default conditions
// have no generation.
func (s *statuses) unnoticed(t tenant) string {
	conditions := s.ofSet
	if s.proxies != nil {
		conditions = s.ofProxy
	}
	for _, c := range conditions(t) {
		if c.ObservedGeneration > 0 {
			return ""
		}
	}
	return "the tenant in " + t.route.Namespace + " has no status"
}

// outdated returns "" if the statuses of a tenant say that it is served as desired, and otherwise what they lack.
func (s *statuses) outdated(t tenant) string {
	if s.proxies != nil { // a policy is part of the HTTPProxy, so its generation may be ahead of the route's
		c := meta.FindStatusCondition(s.ofProxy(t), "Valid")
		if c == nil || c.Status != metav1.ConditionTrue || c.ObservedGeneration < t.generation {
			return fmt.Sprintf("the HTTPProxy in %s is not valid yet: %v", t.route.Namespace, c)
		}
		return ""
	}
	if !meta.IsStatusConditionTrue(s.ofSet(t), string(gatewayv1.ListenerSetConditionProgrammed)) {
		return fmt.Sprintf("the ListenerSet in %s is not programmed: %v", t.route.Namespace, s.ofSet(t))
	}
	c := meta.FindStatusCondition(s.ofRoute(t), string(gatewayv1.RouteConditionAccepted))
	if c == nil || c.Status != metav1.ConditionTrue || c.ObservedGeneration != t.generation {
		return fmt.Sprintf("generation %d of the route in %s is not accepted: %v", t.generation, t.route.Namespace, c)
	}
	return ""
}

// countOutdated returns how many tenants have statuses that do not say yet that they are served as desired.
func (s *statuses) countOutdated(tenants []tenant) (n int) {
	for _, t := range tenants {
		if s.outdated(t) != "" {
			n++
		}
	}
	return n
}
