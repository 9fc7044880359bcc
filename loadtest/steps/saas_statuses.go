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

// statusWatcher watches the statuses of all ListenerSets and HTTPRoutes. For Contour, it watches HTTPProxies instead.
type statusWatcher struct {
	listenerSets, routes cache.Store
	httpProxies          cache.Store  // nil unless the tenants are HTTPProxies
	writes               atomic.Int64 // the number of updates to the watched objects
}

func watchStatuses(ctx context.Context, author *load.Client) *statusWatcher {
	s := &statusWatcher{}
	api, count := author.API.GatewayV1().RESTClient(), func(_, _ any) { s.writes.Add(1) }
	if author.Target.HTTPProxies {
		all := author.HTTPProxies()
		s.httpProxies = startInformer(ctx, &cache.ListWatch{WatchFuncWithContext: all.Watch,
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				return all.List(ctx, o)
			}}, &unstructured.Unstructured{}, count)
		return s
	}
	s.listenerSets = startInformer(ctx, cache.NewListWatchFromClient(api, "listenersets", "", fields.Everything()),
		&gatewayv1.ListenerSet{}, count)
	s.routes = startInformer(ctx, cache.NewListWatchFromClient(api, "httproutes", "", fields.Everything()),
		&gatewayv1.HTTPRoute{}, count)
	return s
}

// startInformer returns a store that is kept up to date until ctx is cancelled. It calls updated for each update of an
// object.
func startInformer(ctx context.Context, source cache.ListerWatcher, kind runtime.Object,
	updated func(before, after any)) cache.Store {
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: source, ObjectType: kind,
		Handler: cache.ResourceEventHandlerFuncs{UpdateFunc: updated}})
	go informer.RunWithContext(ctx)
	return store
}

// listenerSetConditions returns the conditions of a tenant's ListenerSet.
func (s *statusWatcher) listenerSetConditions(t tenant) []metav1.Condition {
	if o, found, _ := s.listenerSets.GetByKey(t.route.Namespace + "/" + t.route.ListenerSet); found {
		return o.(*gatewayv1.ListenerSet).Status.Conditions
	}
	return nil
}

// routeConditions returns the conditions of a tenant's route.
func (s *statusWatcher) routeConditions(t tenant) []metav1.Condition {
	if o, found, _ := s.routes.GetByKey(t.route.Namespace + "/" + t.route.Name); found {
		for _, parent := range o.(*gatewayv1.HTTPRoute).Status.Parents {
			return parent.Conditions
		}
	}
	return nil
}

// httpProxyConditions returns the conditions of a tenant's HTTPProxy, without conditions from an earlier generation.
func (s *statusWatcher) httpProxyConditions(t tenant) []metav1.Condition {
	var proxy struct {
		Metadata metav1.ObjectMeta `json:"metadata"`
		Status   struct {
			Conditions []metav1.Condition `json:"conditions"`
		} `json:"status"`
	}
	o, found, _ := s.httpProxies.GetByKey(t.route.Namespace + "/" + t.route.Name)
	if !found || runtime.DefaultUnstructuredConverter.FromUnstructured(o.(*unstructured.Unstructured).Object,
		&proxy) != nil {
		return nil
	}
	return slices.DeleteFunc(proxy.Status.Conditions, func(c metav1.Condition) bool {
		return c.ObservedGeneration != proxy.Metadata.Generation
	})
}

// describeMissing returns "" once the subject has written any status for a tenant's ListenerSet, and a message until
// then. The default conditions do not count, because they have no observed generation.
func (s *statusWatcher) describeMissing(t tenant) string {
	conditions := s.listenerSetConditions
	if s.httpProxies != nil {
		conditions = s.httpProxyConditions
	}
	for _, c := range conditions(t) {
		if c.ObservedGeneration > 0 {
			return ""
		}
	}
	return "the tenant in " + t.route.Namespace + " has no status"
}

// describeOutdated returns "" if a tenant's statuses say that it is served as desired. Otherwise it describes what is
// missing.
func (s *statusWatcher) describeOutdated(t tenant) string {
	if s.httpProxies != nil { // Policies are part of the HTTPProxy, so its generation may be higher than t.generation.
		c := meta.FindStatusCondition(s.httpProxyConditions(t), "Valid")
		if c == nil || c.Status != metav1.ConditionTrue || c.ObservedGeneration < t.generation {
			return fmt.Sprintf("the HTTPProxy in %s is not valid yet: %v", t.route.Namespace, c)
		}
		return ""
	}
	if !meta.IsStatusConditionTrue(s.listenerSetConditions(t), string(gatewayv1.ListenerSetConditionProgrammed)) {
		return fmt.Sprintf("the ListenerSet in %s is not programmed: %v", t.route.Namespace, s.listenerSetConditions(t))
	}
	c := meta.FindStatusCondition(s.routeConditions(t), string(gatewayv1.RouteConditionAccepted))
	if c == nil || c.Status != metav1.ConditionTrue || c.ObservedGeneration != t.generation {
		return fmt.Sprintf("generation %d of the route in %s is not accepted: %v", t.generation, t.route.Namespace, c)
	}
	return ""
}

// countOutdated returns the number of tenants whose statuses are not yet up to date.
func (s *statusWatcher) countOutdated(tenants []tenant) (n int) {
	for _, t := range tenants {
		if s.describeOutdated(t) != "" {
			n++
		}
	}
	return n
}
