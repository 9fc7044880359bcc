package envoy

import (
	"slices"
	"strings"
	"time"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	bodyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	headertometadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_to_metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/refusal"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// authorizationTimeout is how long a server may take for one request. After that, Envoy denies the request, as it does
// when it cannot reach the server.
const authorizationTimeout = 10 * time.Second

// largestVerdict limits the size of a gRPC authorization server's answer. It is the default of gRPC's own libraries.
const largestVerdict = 4 << 20

// Authorization configures an external authorization server that checks each request. If the check fails, Envoy answers
// 403.
type Authorization struct {
	Cluster   string
	Authority string // Host of a gRPC server; an HTTP server gets the client's

	GRPC       bool
	PathPrefix string // of an HTTP server: prepended to the path
	// Allowed lists the request headers that are sent, in lower case. none = a gRPC server gets all of them, and an
	// HTTP server only those that Envoy always sends.
	Allowed []string
	// Copied lists the headers of an HTTP server's response that the backend gets, in lower case; none = all but those
	// that describe the response itself, unless OnlyNamed is set.
	Copied    []string
	OnlyNamed bool
	MaxBody   uint32 // bytes; 0 = the body is not sent. A request with a larger body is answered with 413

	// BeforeRouting means that the check runs before a route is chosen: its changes influence the choice, and it cannot
	// change Host (GEP-5224).
	BeforeRouting bool
	// ChangesMethod lets such a check change the method too. That is for a Gateway's own filter, because the Gateway's
	// policies have already judged the method.
	ChangesMethod bool
	// Relayed means that the check goes through resource.Asker, so that it outlasts a replacement of Cluster.
	Relayed bool
	// NamesRefusals lets the access log attribute a refusal to an ExternalAuth filter.
	NamesRefusals bool
}

// Authorize returns the configuration by which routes enable authorization in a RouteSlot, and hosts in a ListenerSlot.
// It does not use the per-route configuration of ext_authz, which cannot select the headers to send. No filter that
// processes requests may follow ext_authz in the slot: after ext_authz has waited for its answer, Envoy continues with
// the filter after the slot (envoy issue 42807).
func Authorize(a Authorization) (*anypb.Any, error) {
	always, err := a.action()
	if err != nil {
		return nil, err
	}
	matcher := &xdsmatcherv3.Matcher{OnNoMatch: always}
	if a.MaxBody > 0 {
		// The limit would count the messages of a WebSocket, and close it. An upgrade cannot hide a body from the
		// server: Envoy sends the backend nothing but headers until that has accepted the upgrade.
		a.MaxBody = 0
		withoutBody, err := a.action()
		if err != nil {
			return nil, err
		}
		matcher.MatcherType = onUpgrade(withoutBody)
	}
	return Any(&compositev3.CompositePerRoute{Matcher: matcher})
}

// onUpgrade matches requests for a WebSocket. The connection manager has removed the header from all other requests.
func onUpgrade(then *xdsmatcherv3.Matcher_OnMatch) *xdsmatcherv3.Matcher_MatcherList_ {
	return onUpgradeTo(&xdsmatcherv3.StringMatcher{IgnoreCase: true,
		MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: websocket}}, then)
}

func onUpgradeTo(protocol *xdsmatcherv3.StringMatcher,
	then *xdsmatcherv3.Matcher_OnMatch) *xdsmatcherv3.Matcher_MatcherList_ {
	upgrade := &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
		Input: &xdscorev3.TypedExtensionConfig{Name: "upgrade",
			TypedConfig: mustAny(&matcherv3.HttpRequestHeaderMatchInput{HeaderName: "upgrade"})},
		Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{ValueMatch: protocol},
	}
	return &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{
		Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{OnMatch: then,
			Predicate: &xdsmatcherv3.Matcher_MatcherList_Predicate{
				MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{SinglePredicate: upgrade}}}},
	}}
}

// action returns the action that runs the filters of the authorization.
func (a Authorization) action() (*xdsmatcherv3.Matcher_OnMatch, error) {
	filters := []proto.Message{a.filter()}
	if a.MaxBody > 0 {
		// If an earlier filter has paused the request, ext_authz finds the whole body in the buffer. Without this limit, it
		// would send the beginning of a body that is too large.
		filters = []proto.Message{&bodyv3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(uint64(a.MaxBody))},
			a.filter()}
	}
	if a.GRPC {
		restore, save := preserveLength()
		filters = append(append([]proto.Message{restore}, filters...), save)
	}
	if a.NamesRefusals {
		filters = append([]proto.Message{refusal.Marker("ExternalAuth")}, filters...)
	}
	return execute(filters)
}

// preserveLength returns the filters before and after ext_authz that preserve the length of responses. A gRPC server
// may add response headers, which no rule of ext_authz restricts. With a wrong length, a load balancer in front of
// Envoy would take the rest of one client's response for the response to the next client. Responses pass the filters in
// reverse order.
//
// The server can also set the status. So a 304 loses its Content-Length, which describes a body that is not sent.
func preserveLength() (restore *headermutationv3.HeaderMutation, save *headertometadatav3.Config) {
	const header, namespace = "content-length", "fleetgate"
	rule := func(name string) *headertometadatav3.Config_Rule {
		return &headertometadatav3.Config_Rule{Header: name,
			OnHeaderPresent: &headertometadatav3.Config_KeyValuePair{MetadataNamespace: namespace, Key: name}}
	}
	save = &headertometadatav3.Config{ResponseRules: []*headertometadatav3.Config_Rule{rule(header), rule(":status")}}
	const saved = "metadata.filter_metadata." + namespace
	restore = &headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		ResponseMutations: []*mutationv3.HeaderMutation{
			{Action: &mutationv3.HeaderMutation_Remove{Remove: header}},
			{Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
				Header: &corev3.HeaderValue{Key: header,
					Value: "%CEL(" + saved + "[':status'] == '304' ? '' : " + saved + "['" + header + "'])%"},
			}}},
		}}}
	return restore, save
}

func (a Authorization) filter() *authzv3.ExtAuthz {
	out := &authzv3.ExtAuthz{TransportApiVersion: corev3.ApiVersion_V3, ValidateMutations: true,
		ClearRouteCache: a.BeforeRouting}
	if len(a.Allowed) > 0 {
		out.AllowedHeaders = anyOf(a.Allowed)
	}
	if a.MaxBody > 0 {
		out.WithRequestBody = &authzv3.BufferSettings{MaxRequestBytes: a.MaxBody}
	}
	if a.GRPC {
		cluster, headers, timeout := a.firstHop()
		out.Services = &authzv3.ExtAuthz_GrpcService{GrpcService: &corev3.GrpcService{
			TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{
				ClusterName: cluster, Authority: a.Authority, MaxReceiveMessageLength: wrapperspb.UInt32(largestVerdict)}},
			Timeout: timeout, InitialMetadata: headers,
		}}
		out.DecoderHeaderMutationRules = mutationRules()
		switch { // Before routing, Host, :authority and :scheme stay protected.
		case !a.BeforeRouting:
			out.DecoderHeaderMutationRules = mutationRules(":method")
			out.DecoderHeaderMutationRules.AllowAllRouting = wrapperspb.Bool(true)
		case a.ChangesMethod:
			out.DecoderHeaderMutationRules.AllowExpression = regex(":path|:method")
		default:
			out.DecoderHeaderMutationRules.AllowExpression = regex(":path")
		}
		return out
	}
	out.Services = &authzv3.ExtAuthz_HttpService{HttpService: a.httpService()}
	if out.DecoderHeaderMutationRules = mutationRules(); a.copiesAll() {
		// Headers that describe the content of the response (RFC 9110, section 8) would be wrong for the content of the
		// request.
		out.DecoderHeaderMutationRules = mutationRules("content-.*")
	}
	out.DecoderHeaderMutationRules.DisallowSystem = wrapperspb.Bool(true)
	return out
}

func (a Authorization) copiesAll() bool { return len(a.Copied) == 0 && !a.OnlyNamed }

// httpService sends the client's method, host and path; the cluster contains the address.
func (a Authorization) httpService() *authzv3.HttpService {
	var copied *matcherv3.ListStringMatcher
	if a.copiesAll() {
		copied = &matcherv3.ListStringMatcher{Patterns: []*matcherv3.StringMatcher{regexMatch(".*")}}
	} else if len(a.Copied) > 0 {
		copied = anyOf(a.Copied)
	}
	cluster, headers, timeout := a.firstHop()
	out := &authzv3.HttpService{
		ServerUri: &corev3.HttpUri{
			Uri:              "http://" + a.Authority,
			HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: cluster},
			Timeout:          timeout,
		},
		PathPrefix:            a.PathPrefix,
		AuthorizationResponse: &authzv3.AuthorizationResponse{AllowedUpstreamHeaders: copied},
	}
	if headers != nil {
		out.AuthorizationRequest = &authzv3.AuthorizationRequest{HeadersToAdd: headers}
	}
	return out
}

// firstHop returns the cluster that ext_authz calls, the headers that it sets for that cluster, and its timeout. A
// check with the header Upgrade or Connection is not relayed, because the asker would hide these from the server.
func (a Authorization) firstHop() (string, []*corev3.HeaderValue, *durationpb.Duration) {
	sends := func(name string) bool { return !a.GRPC && slices.Contains(a.Allowed, name) }
	if !a.Relayed || sends("upgrade") || sends("connection") {
		return a.Cluster, nil, durationpb.New(authorizationTimeout)
	}
	relay := resource.AskerRelay
	if sends("x-forwarded-proto") {
		relay = resource.AskerRelayProto
	}
	headers := []*corev3.HeaderValue{{Key: resource.AskerCluster, Value: relay},
		{Key: resource.AskerServer, Value: strings.ReplaceAll(a.Cluster, "%", "%%")}}
	// The asker gives up first, so that the timeout counts for the server's metrics and its outlier detection.
	return resource.Asker, headers, durationpb.New(resource.AskerTimeout + time.Second)
}

func anyOf(names []string) *matcherv3.ListStringMatcher {
	out := &matcherv3.ListStringMatcher{}
	for _, n := range names {
		out.Patterns = append(out.Patterns, exactMatch(strings.ToLower(n)))
	}
	return out
}
