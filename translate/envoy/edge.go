package envoy

import (
	"net/netip"
	"slices"
	"time"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	proxyprotocolv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/proxy_protocol/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/spelling"
)

// Limits on the resources that one client may use. Envoy's defaults suit a mesh, whose clients are trusted. These
// values follow Envoy's guide "Configuring Envoy as an edge proxy", except where real clients would exceed them. The
// limits for all clients together, on memory and connections, are in the bootstrap (xds.Bootstrap).
//
// Some defaults are kept on purpose: no timeout for a whole request (uploads and streams may take hours; StreamIdle
// ends silent ones), and the limits on HTTP/2 frames and resets, which stop floods such as CVE-2023-44487 and
// CVE-2019-9512. The delayed close timeout also keeps its default of one second. A longer one would protect slow
// downloads, but delay the end of each WebSocket as long. With 0, clients that are still uploading would miss their
// refusal.
const (
	// bufferLimit is how many bytes Envoy buffers per connection before it stops reading from the other side. With the
	// default of 1 MiB, clients that read slowly could exhaust the memory.
	bufferLimit = 32 << 10
	// RetryBuffer is the maximum size of a request body that Envoy keeps for retries; requests with longer ones are
	// sent once.
	RetryBuffer = 1 << 20

	// maxHeadersKiB is the maximum size of a request's headers. Kerberos tokens alone take up to 64 KiB.
	maxHeadersKiB = 96
	// maxHeaders is far above the number that clients send, so that only the size limits them. Requests that have
	// passed several proxies exceed Envoy's default of 100.
	maxHeaders = 1000

	// headersTimeout is the maximum time from the first byte of a request to the end of its headers.
	headersTimeout = 30 * time.Second
	// handshakeTimeout is the maximum duration of a TLS handshake; Envoy has no limit by default.
	handshakeTimeout = 15 * time.Second
	// clientIdle is how long an idle client connection stays open. It must exceed the idle timeout of every load
	// balancer in front, or requests meet a closing connection: Google's keep theirs for 10 minutes.
	clientIdle = 15 * time.Minute

	// maxStreams is the number of concurrent HTTP/2 requests on one connection. Browsers stop at 100, but a gRPC client
	// with more open calls than this waits silently.
	maxStreams = 1024
	// streamWindow is how many bytes of a body a peer may send ahead of its reader. An upload transfers at most one
	// window per round trip: the 64 KiB of Envoy's guide mean 5 Mbit/s at 100 ms.
	streamWindow = 256 << 10
	// Unread bytes also count against the window of their connection, and once half of that window is used, every
	// stream of the connection can stall. So clientWindow has room for more slow streams than a browser opens.
	// sharedWindow is for connections that carry the requests of many clients, and has room for all their streams.
	// Changing quicWindow would close all HTTP/3 connections.
	clientWindow, sharedWindow, quicWindow = 2 * 128 * streamWindow, 2 * maxStreams * streamWindow, 1 << 20
)

// keepalive detects dead peers within four minutes. It also prevents load balancers and NAT from dropping silent
// connections, as Azure's do after four minutes.
func keepalive() *corev3.TcpKeepalive {
	return &corev3.TcpKeepalive{
		KeepaliveTime:     wrapperspb.UInt32(120),
		KeepaliveInterval: wrapperspb.UInt32(30),
		KeepaliveProbes:   wrapperspb.UInt32(4),
	}
}

// Edge describes the proxies between the clients and Envoy, and how Envoy treats unusual paths and headers. The zero
// value means that clients connect directly: Envoy removes all headers in which they claim an origin.
type Edge struct {
	// TrustedHops is the number of proxies that every request passes. The client's address is that many entries from
	// the end of X-Forwarded-For.
	TrustedHops uint32
	// TrustedRanges are the addresses of trusted proxies. Their connections use a separate filter chain (FromRanges),
	// where the client's address is the last entry of X-Forwarded-For outside the ranges. It excludes TrustedHops.
	TrustedRanges []netip.Prefix
	// AddressHeader is the header, in lower case, that takes the place of X-Forwarded-For for TrustedRanges.
	AddressHeader string
	ProxyProtocol ProxyProtocol
	// EscapedSlashes is the treatment of requests with %2F or %5C in their path, "" = UnescapeAndRedirect. If they are
	// kept, a request may bypass a rule for the path that the backend decodes.
	EscapedSlashes string
	KeepSlashes    bool // do not merge "//" in paths
	// Underscores is the treatment of headers such as x_user, "" = DropHeader. A backend that treats x_user as X-User
	// would trust a client with a value that only a filter may set.
	Underscores string
	// OnlyAddress removes what trusted proxies say about a request, except for X-Forwarded-For.
	OnlyAddress   bool
	SetForwarded  bool // backends get X-Real-IP and its like: see description
	KeepRequestID bool // the X-Request-ID of a client is not replaced
	// AnswerExpect makes Envoy answer Expect: 100-continue itself. No filter can do that before it waits for a body.
	AnswerExpect bool

	// nil = the defaults.
	TLS                *TLS
	ForwardCertificate *ForwardCertificate
	Timeouts           *ClientTimeouts
	Keepalive          *ClientKeepalive
}

// underscores maps the values of Edge.Underscores to Envoy's.
var underscores = map[string]corev3.HttpProtocolOptions_HeadersWithUnderscoresAction{
	"":              corev3.HttpProtocolOptions_DROP_HEADER,
	"DropHeader":    corev3.HttpProtocolOptions_DROP_HEADER,
	"RejectRequest": corev3.HttpProtocolOptions_REJECT_REQUEST,
	"Allow":         corev3.HttpProtocolOptions_ALLOW,
}

// escapedSlashes maps the values of Edge.EscapedSlashes to Envoy's.
var escapedSlashes = map[string]hcmv3.HttpConnectionManager_PathWithEscapedSlashesAction{
	"":                    hcmv3.HttpConnectionManager_UNESCAPE_AND_REDIRECT,
	"UnescapeAndRedirect": hcmv3.HttpConnectionManager_UNESCAPE_AND_REDIRECT,
	"UnescapeAndForward":  hcmv3.HttpConnectionManager_UNESCAPE_AND_FORWARD,
	"KeepUnchanged":       hcmv3.HttpConnectionManager_KEEP_UNCHANGED,
	"RejectRequest":       hcmv3.HttpConnectionManager_REJECT_REQUEST,
}

// ProxyProtocol says whether connections begin with a PROXY header (version 1 or 2), which contains the client's
// address.
type ProxyProtocol string

// The values of ProxyProtocol.
const (
	ProxyProtocolNone     ProxyProtocol = ""
	ProxyProtocolRequired ProxyProtocol = "Required"
	ProxyProtocolOptional ProxyProtocol = "Optional"
)

// listenerFilter returns the filter that reads the PROXY header, or nil if none is expected.
func (p ProxyProtocol) listenerFilter() (*listenerv3.ListenerFilter, error) {
	if p == ProxyProtocolNone {
		return nil, nil
	}
	packed, err := Any(&proxyprotocolv3.ProxyProtocol{AllowRequestsWithoutProxyProtocol: p == ProxyProtocolOptional})
	return &listenerv3.ListenerFilter{
		Name:       "envoy.filters.listener.proxy_protocol",
		ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: packed},
	}, err
}

// Direct returns the edge for connections from outside TrustedRanges.
func (e Edge) Direct() Edge {
	e.TrustedRanges = nil
	return e
}

// FromRanges restricts a chain to connections from ranges of addresses. With the PROXY protocol, the peer's own address
// counts, not the one in the header.
func FromRanges(chain *listenerv3.FilterChain, ranges []netip.Prefix) {
	if chain.FilterChainMatch == nil {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{}
	}
	chain.FilterChainMatch.DirectSourcePrefixRanges = cidrs(ranges)
	chain.Name += "#trusted"
}

// trustedSources returns the ranges of the peers whose X-Forwarded-For counts.
func (e Edge) trustedSources() []*corev3.CidrRange {
	if e.ProxyProtocol != ProxyProtocolNone {
		return cidrs(withMapped(e.TrustedRanges))
	}
	return cidrs(e.TrustedRanges)
}

// Trusting returns the chains for connections from TrustedRanges, given a chain for this edge and one for Direct. With
// the PROXY protocol, the address in the header must be trusted too. Envoy does not go back to a less specific chain,
// so the other connections from these ranges get a copy of the direct one.
func (e Edge) Trusting(trusted, direct *listenerv3.FilterChain) []*listenerv3.FilterChain {
	FromRanges(trusted, e.TrustedRanges)
	if e.ProxyProtocol == ProxyProtocolNone {
		return []*listenerv3.FilterChain{trusted}
	}
	trusted.FilterChainMatch.SourcePrefixRanges = e.trustedSources()
	relayed := proto.CloneOf(direct)
	relayed.Name += "#relayed"
	FromRanges(relayed, e.TrustedRanges)
	return []*listenerv3.FilterChain{trusted, relayed}
}

func cidrs(ranges []netip.Prefix) []*corev3.CidrRange {
	var out []*corev3.CidrRange
	for _, r := range ranges {
		length := wrapperspb.UInt32(uint32(r.Bits()))
		out = append(out, &corev3.CidrRange{AddressPrefix: r.Addr().String(), PrefixLen: length})
	}
	return out
}

// sep matches a dash, and the characters that applications read as a dash. Each tenant has a copy of the expressions
// that use it, so they match only ASCII, which keeps them small.
const sep = spelling.Separator

// originHeaders matches the headers by which proxies tell applications about the client, in all spellings: its address,
// the scheme and host that it requested, and its identity.
const originHeaders = "x" + sep + "(?:forwarded" + sep + "[!-~]+|real" + sep + "ip)|forwarded"

// oddOriginHeaders matches the spellings of originHeaders that proxies never write, but do pass on.
var oddOriginHeaders = spelling.Others("x-real-ip", spelling.Odd) + "|x(?:" + spelling.Odd + "forwarded" + sep +
	"|-forwarded(?:-[!-~]*)?" + spelling.Odd + ")[!-~]+"

// envoyHeaders matches the headers that control Envoy or report what it did. Envoy itself removes only some of them
// from client requests, so that a backend could mistake a client's x-envoy-attempt-count or x-envoy-peer-metadata for
// the proxy's.
const envoyHeaders = "x" + sep + "envoy" + sep + "[!-~]+"

// configureClientIdentity configures how a connection manager determines the client's address. It always removes
// x-envoy headers, even those of trusted proxies, because they control Envoy itself.
func (e Edge) configureClientIdentity(m *hcmv3.HttpConnectionManager) (err error) {
	m.UseRemoteAddress, m.XffNumTrustedHops = wrapperspb.Bool(true), e.TrustedHops
	if e.ProxyProtocol != ProxyProtocolNone {
		// A load balancer that terminates TLS without parsing HTTP reveals the scheme only by the port that the client
		// connected to.
		m.ForwardProtoConfig = &hcmv3.ForwardProtoConfig{
			HttpsDestinationPorts: []uint32{443}, HttpDestinationPorts: []uint32{80},
		}
	}
	switch {
	case len(e.TrustedRanges) > 0:
		// With UseRemoteAddress, Envoy would overwrite X-Forwarded-Proto.
		m.UseRemoteAddress = wrapperspb.Bool(false)
		m.OriginalIpDetectionExtensions = detectByRanges(e.trustedSources())
	case e.TrustedHops == 0 && e.ProxyProtocol != ProxyProtocolNone:
		m.XffNumTrustedHops = 1 // The client's header is removed, so this is the entry of unmapPeer.
	}
	config := &headermutationv3.HeaderMutation{Mutations: slices.Insert(e.readOrigin(), 0, e.removeForged())}
	if e.ProxyProtocol != ProxyProtocolNone {
		config.Mutations = append(config.Mutations, unmapPeer(e.TrustedHops))
	}
	m.EarlyHeaderMutationExtensions, err = extensions("headers", config) // Every filter chain holds this name.
	return err
}

// removeForged returns the mutation that removes the headers that the peer must not set.
func (e Edge) removeForged() *mutationv3.HeaderMutation {
	switch {
	case !e.trustsPeer():
		return removeMatching(originHeaders + "|" + envoyHeaders)
	case e.ForwardCertificate != nil:
		return removeMatching(oddOriginHeaders + "|" + envoyHeaders + "|" + certificateHeader)
	}
	return removeMatching(oddOriginHeaders + "|" + envoyHeaders)
}

func extensions(name string, config proto.Message) ([]*corev3.TypedExtensionConfig, error) {
	packed, err := Any(config)
	return []*corev3.TypedExtensionConfig{{Name: name, TypedConfig: packed}}, err
}

// limitClients limits the resources that one client may use, and admits old and unusual clients. Envoy still rejects
// requests that two servers could interpret differently, which is intended: bytes above 127 and spaces in a path,
// header names that are not tokens, and a length together with a transfer encoding.
func (e Edge) limitClients(m *hcmv3.HttpConnectionManager) {
	m.CommonHttpProtocolOptions = &corev3.HttpProtocolOptions{
		IdleTimeout:     durationpb.New(clientIdle),
		MaxHeadersCount: wrapperspb.UInt32(maxHeaders),

		HeadersWithUnderscoresAction: underscores[e.Underscores],
	}
	m.MaxRequestHeadersKb = wrapperspb.UInt32(maxHeadersKiB)
	m.RequestHeadersTimeout, m.StreamIdleTimeout = durationpb.New(headersTimeout), durationpb.New(StreamIdle)
	m.HttpProtocolOptions = &corev3.Http1ProtocolOptions{
		AcceptHttp_10:         true, // health checks, nginx's proxy_pass, ab
		DefaultHostForHttp_10: noHost,
		IgnoreHttp_11Upgrade:  ignoredUpgrades(Upgrades),
		AllowCustomMethods:    true, // such as Vault's LIST; over HTTP/2 Envoy accepts any method
	}
	m.Http2ProtocolOptions = &corev3.Http2ProtocolOptions{
		MaxConcurrentStreams:        wrapperspb.UInt32(maxStreams),
		InitialStreamWindowSize:     wrapperspb.UInt32(streamWindow),
		InitialConnectionWindowSize: wrapperspb.UInt32(clientWindow),
	}
	e.Timeouts.configure(m)
}

// noHost replaces the missing host of an HTTP/1.0 request. Only routes for all hosts match it, because nobody can own
// the name (RFC 6761).
const noHost = "unknown.invalid"
