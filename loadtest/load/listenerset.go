// SPDX-License-Identifier: Apache-2.0

package load

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// ListenerSet identifies a ListenerSet in the target's namespace. It has one listener, for all hostnames below Domain.
type ListenerSet struct{ Name, Domain string }

// CreateListenerSet creates a ListenerSet on the port of the Gateway's HTTP listener.
func (a *Client) CreateListenerSet(ctx context.Context) (ListenerSet, error) {
	n := a.next()
	set := ListenerSet{Name: a.name(n), Domain: fmt.Sprintf("l%d.%s.loadtest.example", n, a.Mark.Run)}
	o := a.listenerSet(set.Name, gatewayv1.ListenerEntry{Name: "http", Protocol: gatewayv1.HTTPProtocolType,
		Port: a.Target.Port, Hostname: new(gatewayv1.Hostname("*." + set.Domain))})
	_, err := a.API.GatewayV1().ListenerSets(a.Target.Namespace).Create(ctx, o, metav1.CreateOptions{})
	return set, err
}

// listenerSet returns a ListenerSet of the target's Gateway with one listener.
func (a *Client) listenerSet(name string, listener gatewayv1.ListenerEntry) *gatewayv1.ListenerSet {
	o := &gatewayv1.ListenerSet{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: gatewayv1.ListenerSetSpec{
			ParentRef: gatewayv1.ParentGatewayReference{Namespace: new(gatewayv1.Namespace(a.Target.Gateway.Namespace)),
				Name: gatewayv1.ObjectName(a.Target.Gateway.Name)},
			Listeners: []gatewayv1.ListenerEntry{listener},
		},
	}
	a.mark(o)
	return o
}

// NewRouteOf is like NewRoute, for a route that is attached to a ListenerSet, with a hostname below the set's domain.
func (a *Client) NewRouteOf(set ListenerSet) Route {
	r := a.NewRoute()
	r.Host, r.ListenerSet = r.Name+"."+set.Domain, set.Name
	return r
}
