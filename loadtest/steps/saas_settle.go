// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// statuses follows all ListenerSets and routes.
type statuses struct {
	sets, routes cache.Store
	writes       atomic.Int64 // changes of any of them
}

func followStatuses(ctx context.Context, author *load.Client) *statuses {
	s := &statuses{}
	api, count := author.API.GatewayV1().RESTClient(), func(_, _ any) { s.writes.Add(1) }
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

// unnoticed returns "" once the subject has written any status for the tenant's ListenerSet, whose default conditions
// have no generation.
func (s *statuses) unnoticed(t tenant) string {
	for _, c := range s.ofSet(t) {
		if c.ObservedGeneration > 0 {
			return ""
		}
	}
	return "the ListenerSet in " + t.route.Namespace + " has no status"
}

// outdated returns "" if the statuses of a tenant say that it is served as desired, and otherwise what they lack.
func (s *statuses) outdated(t tenant) string {
	if !meta.IsStatusConditionTrue(s.ofSet(t), string(gatewayv1.ListenerSetConditionProgrammed)) {
		return fmt.Sprintf("the ListenerSet in %s is not programmed: %v", t.route.Namespace, s.ofSet(t))
	}
	c := meta.FindStatusCondition(s.ofRoute(t), string(gatewayv1.RouteConditionAccepted))
	if c == nil || c.Status != metav1.ConditionTrue || c.ObservedGeneration != t.generation {
		return fmt.Sprintf("generation %d of the route in %s is not accepted: %v", t.generation, t.route.Namespace, c)
	}
	return ""
}

// settle waits until the statuses of tenants are up to date, and the subject is quiet.
func (p *platform) settle(ctx context.Context, tenants ...tenant) error {
	return p.settleOn(ctx, func() string {
		for ; len(tenants) > 0; tenants = tenants[1:] {
			if missing := p.statuses.outdated(tenants[0]); missing != "" {
				return missing
			}
		}
		return ""
	})
}

// settleOn waits until missing returns "", and the subject is quiet.
func (p *platform) settleOn(ctx context.Context, missing func() string) error {
	if err := poll(ctx, p.plan.Patience, closely, func() (string, error) { return missing(), nil }); err != nil {
		return err
	}
	return untilQuiet(ctx, p.bench, p.plan.Patience, p.statuses.writes.Load)
}

// A subject is quiet if its control plane and its proxies together use at most quietCores during one quietTime.
const (
	quietCores = 0.15
	quietTime  = 200 * time.Millisecond
)

// untilQuiet waits until a local subject is quiet, and the number that writes returns stays the same meanwhile.
func untilQuiet(ctx context.Context, b *study.Bench, limit time.Duration, writes func() int64) error {
	m, err := newMeter(ctx, b)
	if err != nil {
		return err
	}
	return poll(ctx, limit, func(time.Duration) time.Duration { return 0 }, func() (string, error) {
		before := writes()
		sleep(ctx, quietTime)
		used, elapsed, err := m.read(ctx)
		cores := (used[study.ControlPlane].CPU + used[study.Proxy].CPU).Seconds() / elapsed.Seconds()
		if written := writes() - before; cores > quietCores || written > 0 {
			return fmt.Sprintf("it still uses %.2f cores and wrote %d statuses in %v", cores, written, quietTime), err
		}
		return "", err
	})
}
