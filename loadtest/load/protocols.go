// SPDX-License-Identifier: Apache-2.0

package load

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

var (
	grpcRoutes = schema.GroupVersionResource{Group: gatewayv1.GroupName, Version: "v1", Resource: "grpcroutes"}
	tcpRoutes  = schema.GroupVersionResource{Group: gatewayv1.GroupName, Version: "v1", Resource: "tcproutes"}
)

// CreateGRPCRoute creates a GRPCRoute for r.
func (a *Client) CreateGRPCRoute(ctx context.Context, r Route) error {
	return a.createCustom(ctx, r, grpcRoutes, "GRPCRoute", fields{"parentRefs": []any{r.parent(a.Target.Gateway)},
		"hostnames": []any{r.Host}, "rules": r.rules()})
}

// CreateTCPRoute creates a ListenerSet with a TCP listener on a port, and a TCPRoute from there to a backend.
func (a *Client) CreateTCPRoute(ctx context.Context, port int32, backend Backend) error {
	r := a.NewRouteTo(a.Target.Namespace, backend)
	r.ListenerSet = r.Name
	set := a.listenerSet(r.Name, gatewayv1.ListenerEntry{Name: "tcp", Protocol: gatewayv1.TCPProtocolType, Port: port})
	if _, err := a.API.GatewayV1().ListenerSets(r.Namespace).Create(ctx, set, metav1.CreateOptions{}); err != nil {
		return err
	}
	return a.createCustom(ctx, r, tcpRoutes, "TCPRoute", fields{"parentRefs": []any{r.parent(a.Target.Gateway)},
		"rules": r.rules()})
}

// These are the ports of an echo pod for HTTP/1.1, and for HTTP/2 without TLS.
const EchoPort, EchoPortHTTP2 = 3000, 3001

// CreateEchoPod creates a pod of the conformance suite's echo server, which a local cluster has, and returns its name.
// The pod's responses contain that name. The pod does not restart.
func (a *Client) CreateEchoPod(ctx context.Context) (string, error) {
	name := a.name(a.next())
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever, TerminationGracePeriodSeconds: new(int64(0)),
		Containers: []corev1.Container{{Name: "echo", Image: "echo-basic",
			Env: []corev1.EnvVar{{Name: "POD_NAME", Value: name}}}}}}
	a.mark(pod)
	_, err := a.Core.CoreV1().Pods(a.Target.Namespace).Create(ctx, pod, metav1.CreateOptions{})
	return name, err
}
