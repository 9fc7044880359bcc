package envoy

import (
	"cmp"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// ForwardAuth configures an authorization server that decides about each request, like nginx's auth_request. Envoy
// reaches the server through one of its own listeners, the forward-auth listener, whose name is resource.Asker.
type ForwardAuth struct {
	Cluster string
	Host    string // Host header for the server; empty means the client's Host
	Path    string
	Sent    []string // request headers that the server gets
	Copied  []string // the server's response headers that the backend gets
	SignIn  string   // URL to redirect to on 401, to which the escaped request URL is appended; empty for no redirect
	// NotesCookies makes Envoy copy the server's Set-Cookie header into dynamic metadata, so that SpareLogins can keep
	// error pages from replacing the response.
	NotesCookies bool
}

// originalRequestHeaders describe the client's request, under the header names that nginx and Traefik use.
var originalRequestHeaders = []*corev3.HeaderValue{
	{Key: "x-original-url", Value: "%REQ(x-forwarded-proto)%://%REQ(:authority)%%REQ(:path)%"},
	{Key: "x-original-method", Value: "%REQ(:method)%"},
	{Key: "x-forwarded-method", Value: "%REQ(:method)%"},
	{Key: "x-forwarded-host", Value: "%REQ(:authority)%"},
	{Key: "x-forwarded-uri", Value: "%REQ(:path)%"},
	{Key: "x-real-ip", Value: "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"},
}

// Filters returns the filters for one slot. The last filter pauses the request.
func (f ForwardAuth) Filters() (out []proto.Message) {
	literal := func(name, value string) *corev3.HeaderValue {
		return &corev3.HeaderValue{Key: name, Value: strings.ReplaceAll(cmp.Or(value, "-"), "%", "%%")}
	}
	service := &authzv3.HttpService{
		ServerUri: &corev3.HttpUri{Uri: "http://" + resource.Asker, Timeout: durationpb.New(authorizationTimeout),
			HttpUpstreamType: &corev3.HttpUri_Cluster{Cluster: resource.Asker}},
		PathOverride: f.Path,
		AuthorizationRequest: &authzv3.AuthorizationRequest{HeadersToAdd: append([]*corev3.HeaderValue{
			literal(resource.AskerCluster, f.Cluster), literal(resource.AskerHost, f.Host),
			literal(resource.AskerSignIn, f.SignIn)}, originalRequestHeaders...)},
		AuthorizationResponse: &authzv3.AuthorizationResponse{AllowedClientHeadersOnSuccess: anyOf([]string{"set-cookie"})},
	}
	if f.NotesCookies {
		service.AuthorizationResponse.DynamicMetadataFromHeaders = anyOf([]string{"set-cookie"})
	}
	forged := &headermutationv3.Mutations{}
	for _, name := range f.Copied {
		if name != "authorization" && name != "cookie" { // The server needs the client's values of these two headers.
			forged.RequestMutations = append(forged.RequestMutations,
				&mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}})
		}
	}
	if len(f.Copied) > 0 {
		service.AuthorizationResponse.AllowedUpstreamHeaders = anyOf(f.Copied)
		out = append(out, &headermutationv3.HeaderMutation{Mutations: forged})
	}
	return append(out, &authzv3.ExtAuthz{TransportApiVersion: corev3.ApiVersion_V3, ValidateMutations: true,
		AllowedHeaders: anyOf(f.Sent), Services: &authzv3.ExtAuthz_HttpService{HttpService: service},
		StatusOnError: &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable}})
}
