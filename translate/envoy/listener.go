package envoy

import (
	"cmp"
	"net/netip"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tlsinspectorv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/tls_inspector/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const tlsSocket = "envoy.transport_sockets.tls"

// AnyAddress is the default address of listeners. Package xds widens it to both families for proxies that have IPv6.
const AnyAddress = "0.0.0.0"

// listenAt returns the address of a listener; "" = AnyAddress. Envoy accepts IPv4 clients on "::" only if told to.
func listenAt(address string, port int32) *corev3.Address {
	at := socket(cmp.Or(address, AnyAddress), uint32(port))
	ip, err := netip.ParseAddr(address)
	at.GetSocketAddress().Ipv4Compat = err == nil && ip == netip.IPv6Unspecified()
	return at
}

// Listener returns a TCP listener on an address ("" = AnyAddress) and port. If tls is set, the port serves TLS, and the
// listener always has the TLS inspector, whatever its current chains are: a change of any listener-level field drops
// every connection of the listener, while chains are replaced in place. fallback is the chain without a match; nil =
// connections that match no chain are closed.
func Listener(
	name, address string, port int32, tls bool, proxy ProxyProtocol, chains []*listenerv3.FilterChain,
	fallback *listenerv3.FilterChain,
) (*listenerv3.Listener, error) {
	l := &listenerv3.Listener{
		Name:               name,
		Address:            listenAt(address, port),
		EnableReusePort:    wrapperspb.Bool(true),
		FilterChains:       chains,
		DefaultFilterChain: fallback,

		PerConnectionBufferLimitBytes: wrapperspb.UInt32(bufferLimit),
		TcpKeepalive:                  keepalive(),
	}
	filter, err := proxy.listenerFilter()
	if err != nil {
		return nil, err
	}
	if filter != nil {
		l.ListenerFilters = append(l.ListenerFilters, filter)
	}
	if !tls {
		return l, nil
	}
	inspector, err := Any(&tlsinspectorv3.TlsInspector{})
	if err != nil {
		return nil, err
	}
	l.ListenerFilters = append(l.ListenerFilters, &listenerv3.ListenerFilter{
		Name:       "envoy.filters.listener.tls_inspector",
		ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: inspector},
	})
	return l, nil
}

// HTTPChain returns the filter chain of a plaintext port: one connection manager for all listeners that share the port.
// Envoy treats a renamed chain as a changed one, so name must be stable.
func HTTPChain(name string, hcm *hcmv3.HttpConnectionManager) (*listenerv3.FilterChain, error) {
	packed, err := Any(hcm)
	if err != nil {
		return nil, err
	}
	return &listenerv3.FilterChain{
		Name: name,
		Filters: []*listenerv3.Filter{{
			Name:       "envoy.filters.network.http_connection_manager",
			ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: packed},
		}},
	}, nil
}

// HTTPSChain returns the filter chain of one HTTPS listener. It is selected by SNI (without serverNames, it accepts any
// SNI or none), and terminates TLS with the certificates that SDS provides under the names in secrets. clients
// configures client certificates, nil = none are requested.
func HTTPSChain(name string, serverNames, secrets []string, clients *Clients,
	hcm *hcmv3.HttpConnectionManager) (*listenerv3.FilterChain, error) {
	chain, err := HTTPChain(name, hcm)
	if err != nil {
		return nil, err
	}
	return secure(chain, serverNames, secrets, clients)
}

// secure turns a chain with a connection manager into that of an HTTPS listener.
func secure(chain *listenerv3.FilterChain, serverNames, secrets []string,
	clients *Clients) (*listenerv3.FilterChain, error) {
	config := DownstreamTLS(secrets, clients, "h2", "http/1.1")
	if clients != nil {
		acceptAllKeys(config.CommonTlsContext.TlsParams)
	}
	tls, err := Any(config)
	if err != nil {
		return nil, err
	}
	if len(serverNames) > 0 {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: serverNames}
	}
	terminate(chain, tls)
	return chain, nil
}

// terminate makes a chain terminate TLS.
func terminate(chain *listenerv3.FilterChain, tls *anypb.Any) {
	chain.TransportSocket = &corev3.TransportSocket{
		Name:       tlsSocket,
		ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: tls},
	}
	chain.TransportSocketConnectTimeout = durationpb.New(handshakeTimeout)
}

// Clients configures the validation of client certificates.
type Clients struct {
	Trust string // SDS name of the accepted certificate authorities (TrustSecret)
	// Optional admits clients without a certificate too. To admit those with an untrusted one, the TrustSecret must
	// allow it.
	Optional bool
}

// TrustSecret returns the secret for CA certificates, in PEM. With untrusted, client certificates that none of these
// authorities has signed are accepted too. Envoy would otherwise close the connection, even if no certificate is
// required.
func TrustSecret(name string, bundle []byte, untrusted bool) *tlsv3.Secret {
	v := &tlsv3.CertificateValidationContext{TrustedCa: inline(bundle)}
	if untrusted {
		v.TrustChainVerification = tlsv3.CertificateValidationContext_ACCEPT_UNTRUSTED
	}
	return &tlsv3.Secret{Name: name, Type: &tlsv3.Secret_ValidationContext{ValidationContext: v}}
}

// DownstreamTLS returns a configuration that terminates TLS 1.2 and later with certificates from SDS. It offers
// protocols by ALPN, in order of preference.
func DownstreamTLS(secrets []string, clients *Clients, protocols ...string) *tlsv3.DownstreamTlsContext {
	common := &tlsv3.CommonTlsContext{
		AlpnProtocols: protocols,
		TlsParams:     &tlsv3.TlsParameters{TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_2},
	}
	for _, s := range secrets {
		common.TlsCertificateSdsSecretConfigs = append(common.TlsCertificateSdsSecretConfigs,
			&tlsv3.SdsSecretConfig{Name: s, SdsConfig: ads()})
	}
	out := &tlsv3.DownstreamTlsContext{CommonTlsContext: common}
	if clients != nil {
		out.RequireClientCertificate = wrapperspb.Bool(!clients.Optional)
		// Envoy does not validate the certificate of a resumed session, which may have expired.
		out.DisableStatefulSessionResumption = true
		out.SessionTicketKeysType = &tlsv3.DownstreamTlsContext_DisableStatelessSessionResumption{
			DisableStatelessSessionResumption: true}
		common.ValidationContextType = &tlsv3.CommonTlsContext_ValidationContextSdsSecretConfig{
			ValidationContextSdsSecretConfig: &tlsv3.SdsSecretConfig{Name: clients.Trust, SdsConfig: ads()},
		}
	}
	return out
}

// HTTPConnectionManager routes by the named RouteConfiguration from RDS; tracing nil = none. Its bytes are constant for
// given arguments: everything that routes may need is either included from the start (filters of listeners, CORS,
// external authorization, sessions, WebSocket) or configured per route.
func HTTPConnectionManager(
	statPrefix, routeConfig string, accessLog AccessLog, tracing *Tracing, edge Edge,
) (*hcmv3.HttpConnectionManager, error) {
	logs, err := requestLogs(accessLog)
	if err != nil {
		return nil, err
	}
	behindProxy := edge.TrustedHops > 0 || len(edge.TrustedRanges) > 0
	out := &hcmv3.HttpConnectionManager{
		StatPrefix: statPrefix,
		CodecType:  hcmv3.HttpConnectionManager_AUTO,
		RouteSpecifier: &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{
			ConfigSource:    ads(),
			RouteConfigName: routeConfig,
		}},
		AccessLog:                    logs,
		NormalizePath:                wrapperspb.Bool(true),
		MergeSlashes:                 !edge.KeepSlashes,
		PathWithEscapedSlashesAction: escapedSlashes[edge.EscapedSlashes],
		UpgradeConfigs:               []*hcmv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: websocket}},
		StripTrailingHostDot:         true,
		ServerHeaderTransformation:   hcmv3.HttpConnectionManager_PASS_THROUGH, // see serverHeader
		LocalReplyConfig:             localReplies(),
		// This option forwards all 1xx responses, and no filter can stop one. Proxies such as nginx 1.22 mistake one
		// for the final response, and may give the real response to their next client.
		Proxy_100Continue: !behindProxy && !edge.AnswerExpect,
	}
	edge.limitClients(out)
	edge.describeRequests(out)
	edge.addFilters(out, behindProxy)
	if err := edge.configureClientIdentity(out); err != nil {
		return nil, err
	}
	if tracing != nil {
		out.Tracing, err = tracing.tracing()
	}
	return out, err
}
