package envoy

import (
	"fmt"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	quicv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/quic/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const quicTransportSocketName = "envoy.transport_sockets.quic"

// QUICListener returns a listener for HTTP/3 without its filter chains. It is not configurable, because any change to
// it would close all its connections.
func QUICListener(name, address string, port int32) *listenerv3.Listener {
	at := listenAt(address, port)
	at.GetSocketAddress().Protocol = corev3.SocketAddress_UDP
	return &listenerv3.Listener{
		Name:            name,
		Address:         at,
		EnableReusePort: wrapperspb.Bool(true),
		UdpListenerConfig: &listenerv3.UdpListenerConfig{QuicOptions: &listenerv3.QuicProtocolOptions{
			CryptoHandshakeTimeout: durationpb.New(handshakeTimeout),
			QuicProtocolOptions: &corev3.QuicProtocolOptions{
				MaxConcurrentStreams:        wrapperspb.UInt32(maxStreams),
				InitialStreamWindowSize:     wrapperspb.UInt32(streamWindow),
				InitialConnectionWindowSize: wrapperspb.UInt32(quicWindow),
			},
		}},
		PerConnectionBufferLimitBytes: wrapperspb.UInt32(bufferLimit),
	}
}

// QUICChain is like HTTPSChain, but for a QUICListener. It changes the connection manager to HTTP/3. DiscoveredChain
// has no QUIC variant, because Envoy rejects a QUIC chain that does not inline its manager.
func QUICChain(name string, serverNames, secrets []string,
	m *hcmv3.HttpConnectionManager) (*listenerv3.FilterChain, error) {
	m.CodecType, m.HttpProtocolOptions, m.Http2ProtocolOptions = hcmv3.HttpConnectionManager_HTTP3, nil, nil
	// Header values with bytes above 127 pass, as they do over TCP.
	m.Http3ProtocolOptions = &corev3.Http3ProtocolOptions{DisallowObsText: wrapperspb.Bool(false)}
	chain, err := HTTPChain(name, m)
	if err != nil {
		return nil, err
	}
	if len(serverNames) > 0 {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: serverNames}
	}
	tls, err := Any(&quicv3.QuicDownstreamTransport{
		DownstreamTlsContext: DownstreamTLS(secrets, nil, "h3"),
		EnableEarlyData:      wrapperspb.Bool(false), // An attacker who records early data can replay it.
	})
	chain.TransportSocket = &corev3.TransportSocket{Name: quicTransportSocketName,
		ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: tls}}
	return chain, err
}

// AdvertiseHTTP3 returns bytes to append to a marshalled RouteConfiguration. They add an Alt-Svc response header that
// tells clients the UDP port of HTTP/3 (RFC 9114, section 3.1.1). If the connection manager set that header instead,
// enabling HTTP/3 would drain all connections.
func AdvertiseHTTP3(port int32) []byte {
	return mustMarshal(&routev3.RouteConfiguration{ResponseHeadersToAdd: []*corev3.HeaderValueOption{{
		Header:       &corev3.HeaderValue{Key: "alt-svc", Value: fmt.Sprintf(`h3=":%d"; ma=86400`, port)},
		AppendAction: corev3.HeaderValueOption_ADD_IF_ABSENT,
	}}})
}
