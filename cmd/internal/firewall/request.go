// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/netip"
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
	client netip.AddrPort
	server netip.AddrPort // the address that the client connected to
	http   *authv3.AttributeContext_HttpRequest
}

func parseRequest(ctx context.Context, call *authv3.CheckRequest) (*request, error) {
	value := func(key string) string { return strings.Join(metadata.ValueFromIncomingContext(ctx, key), ",") }
	r := &request{http: call.GetAttributes().GetRequest().GetHttp(),
		client: addressOf(call.GetAttributes().GetSource()), server: addressOf(call.GetAttributes().GetDestination())}
	if client, err := netip.ParseAddrPort(value(envoy.FirewallClientHeader)); err == nil {
		r.client = netip.AddrPortFrom(client.Addr().Unmap(), client.Port())
	}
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

func addressOf(peer *authv3.AttributeContext_Peer) netip.AddrPort {
	socket := peer.GetAddress().GetSocketAddress()
	address, err := netip.ParseAddr(socket.GetAddress())
	if err != nil {
		address = netip.IPv4Unspecified()
	}
	return netip.AddrPortFrom(address.Unmap(), uint16(socket.GetPortValue()))
}

// header returns the values of a header, joined with commas. Its name must be in lower case.
func (r *request) header(name string) string {
	var values []string
	for _, h := range r.http.HeaderMap.Headers {
		if h.Key == name {
			values = append(values, string(h.RawValue))
		}
	}
	return strings.Join(values, ",")
}

func (r *request) isTooLarge() bool { return len(r.http.RawBody) > r.MaxBody }

// isHeadersOnly reports whether the body is ignored, unless it is text under a binary Content-Type. A partial body is
// never inspected, because harmless JSON would fail to parse.
func (r *request) isHeadersOnly() bool { return r.MaxBody == 0 || r.isTooLarge() }
