// SPDX-License-Identifier: Apache-2.0

package load

import (
	"context"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
)

var httpProxies = schema.GroupVersionResource{Group: "projectcontour.io", Version: "v1", Resource: "httpproxies"}

// HTTPProxies returns a client of Contour's HTTPProxies in all namespaces.
func (a *Client) HTTPProxies() dynamic.ResourceInterface { return a.any.Resource(httpProxies) }

// isHTTPProxy reports whether r is a tenant's route that is represented by a Contour HTTPProxy.
func (a *Client) isHTTPProxy(r Route) bool { return a.Target.HTTPProxies && r.ListenerSet != "" }

func (a *Client) createHTTPProxy(ctx context.Context, r Route) error {
	host := fields{"fqdn": r.Host, "tls": fields{"secretName": tenantObjectName}}
	return a.createCustom(ctx, r, httpProxies, "HTTPProxy", fields{"virtualhost": host, "routes": r.proxyRoutes()})
}

// proxyRoutes returns the routes field of an HTTPProxy. It is the equivalent of an HTTPRoute's rules.
func (r Route) proxyRoutes() []any {
	return []any{fields{
		"services":              []any{fields{"name": r.Backend.Service, "port": r.Backend.Port}},
		"responseHeadersPolicy": fields{"set": []any{fields{"name": VersionHeader, "value": r.Version}}},
	}}
}
