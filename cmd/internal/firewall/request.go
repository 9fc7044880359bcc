// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc/metadata"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// request is a client's request, together with what Envoy's configuration says about it.
type request struct {
	envoy.FirewallSettings
	route  string // KIND/NAMESPACE/NAME; "" if no route matches
	tenant string // the route's namespace
	client string // an IP address
	http   *authv3.AttributeContext_HttpRequest
}

func parseRequest(ctx context.Context, call *authv3.CheckRequest) (*request, error) {
	value := func(key string) string { return strings.Join(metadata.ValueFromIncomingContext(ctx, key), ",") }
	r := &request{http: call.GetAttributes().GetRequest().GetHttp(),
		client: call.GetAttributes().GetSource().GetAddress().GetSocketAddress().GetAddress()}
	text, err := base64.RawURLEncoding.DecodeString(value(envoy.FirewallSettingsHeader))
	if err != nil || json.Unmarshal(text, &r.FirewallSettings) != nil || r.http.GetHeaderMap() == nil {
		return nil, errors.New("the call has no valid settings: name this server in the firewall of an AccessPolicy")
	}
	r.MaxBody = min(r.MaxBody, envoy.FirewallMaxBody)
	if parts := strings.Split(value(envoy.FirewallRouteHeader), "/"); len(parts) > 3 {
		r.route, r.tenant = strings.Join(parts[:3], "/"), parts[1]
	}
	return r, nil
}

// header returns the first value of a header, whose name must be in lower case.
func (r *request) header(name string) string {
	for _, h := range r.http.HeaderMap.Headers {
		if h.Key == name {
			return string(h.RawValue)
		}
	}
	return ""
}

func (r *request) isTooLarge() bool { return len(r.http.RawBody) > r.MaxBody }

// isHeadersOnly reports whether the body is ignored. A part of a body is never inspected: harmless JSON would fail to
// parse.
func (r *request) isHeadersOnly() bool { return r.MaxBody == 0 || r.isTooLarge() }
