package envoy

import (
	"slices"

	celexpr "cel.dev/expr"
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	xdstypev3 "github.com/cncf/xds/go/xds/type/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
)

// TLS restricts the TLS handshakes of clients. An empty field means the default.
type TLS struct {
	MinVersion, MaxVersion string // such as "1.3"
	CipherSuites, Curves   []string
}

var tlsVersions = map[string]tlsv3.TlsParameters_TlsProtocol{
	"1.0": tlsv3.TlsParameters_TLSv1_0, "1.1": tlsv3.TlsParameters_TLSv1_1,
	"1.2": tlsv3.TlsParameters_TLSv1_2, "1.3": tlsv3.TlsParameters_TLSv1_3,
}

func (t *TLS) applyTo(p *tlsv3.TlsParameters) {
	if t == nil {
		return
	}
	if t.MinVersion != "" {
		p.TlsMinimumProtocolVersion = tlsVersions[t.MinVersion]
	}
	if len(t.Curves) > 0 {
		p.EcdhCurves = t.Curves
	}
	p.TlsMaximumProtocolVersion, p.CipherSuites = tlsVersions[t.MaxVersion], t.CipherSuites
}

// ConfigureTLS applies the Edge's TLS settings to a filter chain, if the chain terminates TLS over TCP.
func (e Edge) ConfigureTLS(chain *listenerv3.FilterChain) error {
	if e.TLS == nil {
		return nil
	}
	config := compiled.As[tlsv3.DownstreamTlsContext](chain.GetTransportSocket().GetTypedConfig())
	if config == nil {
		return nil
	}
	e.TLS.applyTo(config.CommonTlsContext.TlsParams)
	packed, err := Any(config)
	chain.TransportSocket.ConfigType = &corev3.TransportSocket_TypedConfig{TypedConfig: packed}
	return err
}

// ForwardCertificate passes validated client certificates to backends in the X-Forwarded-Client-Cert header.
type ForwardCertificate struct {
	Details []string // the fields to send besides the hash: Subject, URI, DNS, Cert, Chain
}

// certificateHeader matches X-Forwarded-Client-Cert in all spellings. Envoy itself removes only the one with hyphens
// from client requests.
const certificateHeader = "x" + sep + "forwarded" + sep + "client" + sep + "cert"

// Configure makes a connection manager write X-Forwarded-Client-Cert. Envoy would write the header for any certificate
// that a client presents, so a matcher checks that the certificate passed validation. Even a port that now rejects
// untrusted certificates gets the matcher. A later change to accept such certificates is made in a secret
// (TrustSecret), and would take effect before new filter chains could add the matcher.
func (f *ForwardCertificate) Configure(m *hcmv3.HttpConnectionManager) error {
	if f == nil {
		return nil
	}
	has := func(detail string) bool { return slices.Contains(f.Details, detail) }
	action, err := Any(&hcmv3.HttpConnectionManager_ForwardClientCertConfig{
		ForwardClientCertDetails: hcmv3.HttpConnectionManager_SANITIZE_SET,
		SetCurrentClientCertDetails: &hcmv3.HttpConnectionManager_SetCurrentClientCertDetails{
			Subject: wrapperspb.Bool(has("Subject")), Uri: has("URI"), Dns: has("DNS"), Cert: has("Cert"),
			Chain: has("Chain"),
		},
	})
	m.ForwardClientCertMatcher = &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{
		MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{
			Predicate: validCertificatePredicate(),
			OnMatch: &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
				Action: &xdscorev3.TypedExtensionConfig{Name: "forward", TypedConfig: action}}},
		}}}}}
	return err
}

func validCertificatePredicate() *xdsmatcherv3.Matcher_MatcherList_Predicate {
	// Build connection.peer_certificate_valid as a syntax tree, because this matcher accepts no expression as text.
	connection := &celexpr.Expr{Id: 1,
		ExprKind: &celexpr.Expr_IdentExpr{IdentExpr: &celexpr.Expr_Ident{Name: "connection"}}}
	parsed := &celexpr.ParsedExpr{Expr: &celexpr.Expr{Id: 2, ExprKind: &celexpr.Expr_SelectExpr{
		SelectExpr: &celexpr.Expr_Select{Operand: connection, Field: "peer_certificate_valid"}}}}
	valid := &xdsmatcherv3.CelMatcher{ExprMatch: &xdstypev3.CelExpression{CelExprParsed: parsed}}
	return &xdsmatcherv3.Matcher_MatcherList_Predicate{
		MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
			SinglePredicate: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
				Input: &xdscorev3.TypedExtensionConfig{Name: "attributes",
					TypedConfig: mustAny(&xdsmatcherv3.HttpAttributesCelMatchInput{})},
				Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_CustomMatch{
					CustomMatch: &xdscorev3.TypedExtensionConfig{Name: "valid", TypedConfig: mustAny(valid)}},
			}}}
}
