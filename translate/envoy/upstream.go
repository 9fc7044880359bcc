package envoy

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	proxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/proxy_protocol/v3"
	rawv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/raw_buffer/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// SystemAuthorities is the file with the certificate authorities that a proxy's system trusts. Envoy's own
// system_root_certs verifies nothing: it accepted backends with certificates of any authority.
const SystemAuthorities = "/etc/ssl/certs/ca-certificates.crt"

// BackendTLS configures TLS towards a backend.
type BackendTLS struct {
	ServerName string        // SNI, and the name that the certificate must contain if Names is empty
	Names      []SubjectName // the certificate must contain one of them
	Trust      []byte        // PEM, nil = SystemAuthorities
	TrustName  string        // SDS name of a TrustSecret that replaces Trust, "" = none
	Protocols  []string      // ALPN
	Client     string        // SDS name of the client certificate, "" = none
	Unverified bool          // any certificate is accepted
	Wildcards  bool          // a wildcard in Names stands for any one label, and not only for itself
}

// SubjectName is a subject alternative name.
type SubjectName struct {
	URI   bool
	Value string
}

// UpstreamTLS returns a transport socket that uses TLS, and verifies the authority and the name of the backend's
// certificate unless that is Unverified.
func UpstreamTLS(t BackendTLS) (*corev3.TransportSocket, error) {
	names := t.Names
	if len(names) == 0 {
		names = []SubjectName{{Value: t.ServerName}}
	}
	validation := &tlsv3.CertificateValidationContext{}
	if t.Trust != nil {
		validation.TrustedCa = inline(t.Trust)
	}
	if t.Trust == nil && t.TrustName == "" {
		validation.TrustedCa = &corev3.DataSource{Specifier: &corev3.DataSource_Filename{Filename: SystemAuthorities}}
	}
	for _, n := range names {
		kind, matcher := tlsv3.SubjectAltNameMatcher_DNS, exactMatch(n.Value)
		if n.URI {
			kind = tlsv3.SubjectAltNameMatcher_URI
		} else if t.Wildcards && strings.HasPrefix(n.Value, "*.") {
			matcher = regexMatch(`(?i)[*\w-]+` + regexp.QuoteMeta(n.Value[1:]))
		}
		validation.MatchTypedSubjectAltNames = append(validation.MatchTypedSubjectAltNames,
			&tlsv3.SubjectAltNameMatcher{SanType: kind, Matcher: matcher})
	}
	common := &tlsv3.CommonTlsContext{
		AlpnProtocols: t.Protocols,
		TlsParams: &tlsv3.TlsParameters{TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_2,
			TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3},
		ValidationContextType: &tlsv3.CommonTlsContext_ValidationContext{ValidationContext: validation},
	}
	acceptAllKeys(common.TlsParams)
	if t.TrustName != "" {
		common.ValidationContextType = &tlsv3.CommonTlsContext_CombinedValidationContext{
			CombinedValidationContext: &tlsv3.CommonTlsContext_CombinedCertificateValidationContext{
				DefaultValidationContext:         validation,
				ValidationContextSdsSecretConfig: &tlsv3.SdsSecretConfig{Name: t.TrustName, SdsConfig: ads()},
			}}
	}
	if t.Unverified {
		common.ValidationContextType = nil
	}
	if t.Client != "" {
		common.TlsCertificateSdsSecretConfigs = []*tlsv3.SdsSecretConfig{{Name: t.Client, SdsConfig: ads()}}
	}
	packed, err := Any(&tlsv3.UpstreamTlsContext{CommonTlsContext: common, Sni: t.ServerName})
	if err != nil {
		return nil, err
	}
	return transportSocket(tlsSocket, packed), nil
}

// selfSigned is the transport socket for upstream.Cluster.SelfSigned.
var selfSigned, _ = UpstreamTLS(BackendTLS{Unverified: true, Protocols: []string{"h2"}})

// acceptAllKeys lets a peer's certificate have a key on P-384, P-521 or Ed25519. In TLS 1.2, the curve of a server's
// key must be among those for the key exchange. Both lists replace Envoy's defaults, so they contain these too.
func acceptAllKeys(p *tlsv3.TlsParameters) {
	p.EcdhCurves = []string{"X25519MLKEM768", "X25519", "P-256", "P-384", "P-521"}
	p.SignatureAlgorithms = []string{
		"ecdsa_secp256r1_sha256", "rsa_pss_rsae_sha256", "rsa_pkcs1_sha256",
		"ecdsa_secp384r1_sha384", "rsa_pss_rsae_sha384", "rsa_pkcs1_sha384",
		"ecdsa_secp521r1_sha512", "rsa_pss_rsae_sha512", "rsa_pkcs1_sha512",
		"ed25519", "rsa_pkcs1_sha1",
	}
}

// socketMatch is the metadata namespace by which Envoy selects the transport socket of an endpoint.
const socketMatch, socketPart = "envoy.transport_socket_match", "part"

// addMember gives the endpoints of a member their own transport socket. Endpoints without a match stay in plaintext. (A
// final match for them would apply to all members: Envoy tries all matches against the metadata of the endpoint before
// it tries any against that of the locality, which contains the member's name.)
func addMember(c *clusterv3.Cluster, member upstream.Member) {
	named := func(m *clusterv3.Cluster_TransportSocketMatch) bool { return m.Name == member.Name }
	if member.TLS != nil || member.Proxy != nil && !slices.ContainsFunc(c.TransportSocketMatches, named) {
		c.TransportSocketMatches = append(c.TransportSocketMatches, &clusterv3.Cluster_TransportSocketMatch{
			Name: member.Name, Match: partOf(member.Name), TransportSocket: member.TLS})
	}
	if member.Proxy != nil {
		match := c.TransportSocketMatches[slices.IndexFunc(c.TransportSocketMatches, named)]
		match.TransportSocket = proxySocket(member.Proxy, match.TransportSocket)
	}
}

// ProxySocket returns a transport socket that begins each connection with a PROXY protocol header. Envoy then keeps a
// separate connection pool for each client connection.
func ProxySocket(version corev3.ProxyProtocolConfig_Version) *corev3.TransportSocket {
	return proxySocket(&corev3.ProxyProtocolConfig{Version: version}, nil)
}

// proxySocket returns a ProxySocket that wraps the socket inner. A nil inner means plaintext.
func proxySocket(config *corev3.ProxyProtocolConfig, inner *corev3.TransportSocket) *corev3.TransportSocket {
	inner = cmp.Or(inner, transportSocket("envoy.transport_sockets.raw_buffer", mustAny(&rawv3.RawBuffer{})))
	return transportSocket("envoy.transport_sockets.upstream_proxy_protocol",
		mustAny(&proxyv3.ProxyProtocolUpstreamTransport{Config: config, TransportSocket: inner}))
}

func transportSocket(name string, config *anypb.Any) *corev3.TransportSocket {
	return &corev3.TransportSocket{Name: name, ConfigType: &corev3.TransportSocket_TypedConfig{TypedConfig: config}}
}

func partOf(name string) *structpb.Struct {
	return &structpb.Struct{Fields: map[string]*structpb.Value{socketPart: structpb.NewStringValue(name)}}
}
