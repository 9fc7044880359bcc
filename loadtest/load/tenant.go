// SPDX-License-Identifier: Apache-2.0

package load

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// HTTPSPort is the port of all tenants' listeners.
const HTTPSPort = 443

// tenantObjectName is the name of a tenant's ListenerSet, Secret and route.
const tenantObjectName = "web"

// CreateTenant creates a namespace with a Service, a ListenerSet with an HTTPS listener for host, and a route with the
// given version. It returns the route. If c is nil, the listener has no certificate until CreateCertificate is called.
func (a *Client) CreateTenant(ctx context.Context, host, version string, e Endpoints, c *Certificate) (Route, error) {
	r := Route{Name: tenantObjectName, ListenerSet: tenantObjectName, Host: host, Version: version}
	var err error
	if r.Namespace, err = a.CreateNamespace(ctx); err != nil {
		return r, fmt.Errorf("creating a namespace: %w", err)
	}
	if r.Backend, err = a.CreateBackend(ctx, r.Namespace, e); err != nil {
		return r, fmt.Errorf("creating a Service: %w", err)
	}
	if c != nil {
		if err := a.CreateCertificate(ctx, r.Namespace, *c); err != nil {
			return r, err
		}
	}
	if a.isHTTPProxy(r) {
		return r, a.createHTTPProxy(ctx, r)
	}
	set := a.listenerSet(tenantObjectName, gatewayv1.ListenerEntry{
		Name: "https", Protocol: gatewayv1.HTTPSProtocolType, Port: HTTPSPort, Hostname: new(gatewayv1.Hostname(host)),
		TLS: &gatewayv1.ListenerTLSConfig{CertificateRefs: []gatewayv1.SecretObjectReference{{Name: tenantObjectName}}},
	})
	if _, err := a.API.GatewayV1().ListenerSets(r.Namespace).Create(ctx, set, metav1.CreateOptions{}); err != nil {
		return r, fmt.Errorf("creating a ListenerSet: %w", err)
	}
	return r, a.Create(ctx, r)
}

// CreateCertificate creates the Secret of the tenant in a namespace.
func (a *Client) CreateCertificate(ctx context.Context, namespace string, c Certificate) error {
	if _, err := a.Core.CoreV1().Secrets(namespace).Create(ctx, a.tlsSecret(c), metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("creating a Secret: %w", err)
	}
	return nil
}

// RenewCertificate replaces the contents of the Secret of the tenant in a namespace.
func (a *Client) RenewCertificate(ctx context.Context, namespace string, c Certificate) error {
	if _, err := a.Core.CoreV1().Secrets(namespace).Update(ctx, a.tlsSecret(c), metav1.UpdateOptions{}); err != nil {
		return fmt.Errorf("changing a Secret: %w", err)
	}
	return nil
}

func (a *Client) tlsSecret(c Certificate) *corev1.Secret {
	s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: tenantObjectName}, Type: corev1.SecretTypeTLS,
		Data: map[string][]byte{corev1.TLSCertKey: c.PEM, corev1.TLSPrivateKeyKey: c.Key}}
	a.mark(s)
	return s
}
