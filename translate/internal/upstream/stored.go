// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"cmp"
	"fmt"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	proxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/proxy_protocol/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// HTTPOptions is the key of a cluster's HTTP options among its protocol options.
const HTTPOptions = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"

// Message is an Envoy cluster whose HTTP options are unpacked.
type Message struct {
	*clusterv3.Cluster
	HTTP *httpv3.HttpProtocolOptions // nil = it has none
}

// Decode decodes a stored cluster or a patch.
func Decode(stored []byte) (Message, error) {
	c := &clusterv3.Cluster{}
	if err := proto.Unmarshal(stored, c); err != nil {
		return Message{}, fmt.Errorf("upstream: read a cluster: %w", err)
	}
	return Unpack(c)
}

// Unpack unpacks the HTTP options of a cluster.
func Unpack(c *clusterv3.Cluster) (Message, error) {
	packed := c.TypedExtensionProtocolOptions[HTTPOptions]
	if packed == nil {
		return Message{Cluster: c}, nil
	}
	out := Message{c, &httpv3.HttpProtocolOptions{}}
	return out, packed.UnmarshalTo(out.HTTP)
}

// Protocol returns the protocol of a stored cluster, which its record does not name.
func (m Message) Protocol() Protocol {
	switch {
	case m.HTTP == nil:
		return TCP
	case m.HTTP.GetAutoConfig() != nil:
		return Negotiated
	case m.HTTP.GetExplicitHttpConfig().GetHttp2ProtocolOptions() != nil:
		return HTTP2
	}
	return HTTP1
}

// Adopt completes the description with the two facts that a record holds only in its stored cluster: the protocol, and
// the hostname of an external backend.
func (c *Cluster) Adopt(stored Message) {
	if c.Path != Import {
		c.Protocol = stored.Protocol()
	}
	for _, group := range stored.GetLoadAssignment().GetEndpoints() {
		at := group.LbEndpoints[0].GetEndpoint().GetAddress().GetSocketAddress()
		c.CheckHost = strings.TrimSuffix(at.GetAddress(), ".")
	}
}

// Settings are the backend settings of TrafficPolicies. nil means that no policy sets the field.
type Settings struct {
	Any                         bool // there is at least one setting
	ConnectTimeout, IdleTimeout *durationpb.Duration
	Keepalive                   *clusterv3.UpstreamConnectionOptions
	Limits                      *clusterv3.CircuitBreakers_Thresholds
	Balancing                   *clusterv3.Cluster // only LbPolicy and LbConfig count
	Hash                        []*routev3.RouteAction_HashPolicy
	Check                       *corev3.HealthCheck
	Outliers                    *clusterv3.OutlierDetection
	Proxy                       *corev3.ProxyProtocolConfig // in a stream, only for health checks: see Member
	Filters                     []*hcmv3.HttpFilter
}

// DecodeSettings decodes the patches of different settings. A patch is the form in which records store a setting: a
// marshalled Cluster with only the fields that the setting changes.
func DecodeSettings(patches ...[]byte) (s Settings, _ error) {
	for _, patch := range patches {
		p, err := Decode(patch)
		if err != nil {
			return Settings{}, err
		}
		s.Any = true
		s.ConnectTimeout = cmp.Or(p.ConnectTimeout, s.ConnectTimeout)
		s.IdleTimeout = cmp.Or(p.HTTP.GetCommonHttpProtocolOptions().GetIdleTimeout(), s.IdleTimeout)
		s.Keepalive = cmp.Or(p.UpstreamConnectionOptions, s.Keepalive)
		s.Outliers = cmp.Or(p.OutlierDetection, s.Outliers)
		for _, limits := range p.GetCircuitBreakers().GetThresholds() {
			s.Limits = limits
		}
		for _, check := range p.HealthChecks {
			s.Check = check
		}
		if p.LbConfig != nil || p.LbPolicy != clusterv3.Cluster_ROUND_ROBIN { // ROUND_ROBIN is the zero value.
			s.Balancing = p.Cluster
		}
		s.Hash, s.Filters = append(s.Hash, p.HTTP.GetHashPolicy()...), append(s.Filters, p.HTTP.GetHttpFilters()...)
		if p.TransportSocket != nil {
			var socket proxyv3.ProxyProtocolUpstreamTransport
			if err := p.TransportSocket.GetTypedConfig().UnmarshalTo(&socket); err != nil {
				return Settings{}, fmt.Errorf("upstream: read the socket of a patch: %w", err)
			}
			s.Proxy = socket.Config
		}
	}
	return s, nil
}
