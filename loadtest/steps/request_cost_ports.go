// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// plainPort is the port of the route without a policy on a local subject. On a shared port, Envoy Gateway would run
// the filters of the other routes' policies for it.
const plainPort = 8800

// addPort calls create, which must give a local subject's Gateway another port, and waits until the proxies have it.
// A new port makes Envoy Gateway replace its pod.
func addPort(ctx context.Context, b *study.Bench, port int32, create func() error) error {
	proxies := b.Subject.Local.Proxies
	pods, err := matchingPods(ctx, b, proxies)
	if err == nil {
		err = create()
	}
	if err == nil {
		_, err = singleProxyAddress(ctx, b, port)
	}
	if err == nil {
		namespace, _, _ := strings.Cut(proxies, "/")
		_, err = kubectl(b).Ask(ctx, "-n", namespace, "rollout", "status", "deployment", "--timeout=2m")
	}
	if err == nil {
		_, err = awaitReadyPods(ctx, b, proxies, len(pods))
	}
	return err
}

// createPlainRoute creates a route without a policy. On a local subject, it is the only route of plainPort.
func createPlainRoute(ctx context.Context, b *study.Bench) (load.Route, error) {
	author := b.Subject.Load
	route := author.NewRoute()
	if b.Subject.Local == nil {
		return route, author.Create(ctx, route)
	}
	route.ListenerSet = route.Name
	gateway := author.Target.Gateway
	set := &gatewayv1.ListenerSet{
		ObjectMeta: metav1.ObjectMeta{Name: route.ListenerSet, Labels: map[string]string{load.RunLabel: author.Mark.Run}},
		Spec: gatewayv1.ListenerSetSpec{
			ParentRef: gatewayv1.ParentGatewayReference{Namespace: new(gatewayv1.Namespace(gateway.Namespace)),
				Name: gatewayv1.ObjectName(gateway.Name)},
			Listeners: []gatewayv1.ListenerEntry{{Name: "plain", Protocol: gatewayv1.HTTPProtocolType, Port: plainPort}},
		},
	}
	return route, addPort(ctx, b, plainPort, func() error {
		_, err := author.API.GatewayV1().ListenerSets(route.Namespace).Create(ctx, set, metav1.CreateOptions{})
		return errors.Join(err, author.Create(ctx, route))
	})
}

// plainAddress waits until the route of createPlainRoute answers, and returns the address at which it does.
func plainAddress(ctx context.Context, b *study.Bench, route load.Route) (string, error) {
	address, err := singleProxyAddress(ctx, b, plainPort)
	if err != nil {
		return "", err
	}
	client := probe.New(address, b.Subject.Dial)
	defer client.Close()
	_, err = awaitStatus(ctx, client, route, stepTimeout, isAdmitted)
	return address, err
}
