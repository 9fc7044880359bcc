package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// checker performs one kind of auth check on a request. If it returns an error, Envoy responds with 503.
type checker func(context.Context, *authRequest) (*authv3.CheckResponse, error)

// authRequest holds a client's request and the parameters of its auth check.
type authRequest struct {
	*authv3.AttributeContext_HttpRequest
	settings      []byte           // JSON
	secret        *secretVersion   // nil if the auth check names no credentials
	metadata      *corev3.Metadata // the dynamic metadata that the ext_authz filter sends
	clientAddress string           // the client's address
	// cacheResult caches a successful check, so that Envoy's Lua filter can accept the same credentials without calling
	// the agent. Its arguments are the name of the header that Envoy must remove, and the authenticated user or client.
	// cacheResult may be nil.
	cacheResult func(removed, name string)
}

// headers returns the values of a header. The name must be in lower case.
func (r *authRequest) headers(name string) (values []string) {
	for _, h := range r.GetHeaderMap().GetHeaders() {
		if h.GetKey() == name {
			values = append(values, string(h.GetRawValue()))
		}
	}
	return values
}

// authzServer implements the gRPC service that Envoy's ext_authz filter calls.
type authzServer struct {
	authv3.UnimplementedAuthorizationServer
	agent *Agent
}

// Check performs the auth check that the call's gRPC metadata describes.
func (s authzServer) Check(ctx context.Context, in *authv3.CheckRequest) (out *authv3.CheckResponse, err error) {
	defer func() {
		if p := recover(); p != nil { // A crash of this process would also stop Envoy.
			s.agent.log.Error("panic while checking a request: report this as a bug", "panic", p)
			out, err = nil, status.Error(codes.Internal, "the check failed")
		}
	}()
	if out, err = s.agent.check(ctx, in); err != nil {
		s.agent.log.Debug("a request cannot be checked", "err", err)
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return out, nil
}

func (a *Agent) check(ctx context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	q, err := envoy.ParseQuestion(strings.Join(metadata.ValueFromIncomingContext(ctx, envoy.QuestionHeader), ","))
	if err != nil {
		return nil, fmt.Errorf("the auth check: %w", err)
	}
	check := a.checkers[q.Check]
	if check == nil {
		return nil, errors.New("this release does not know the check " + q.Check)
	}
	r := &authRequest{AttributeContext_HttpRequest: in.GetAttributes().GetRequest().GetHttp(), settings: q.Settings,
		metadata:      in.GetAttributes().GetMetadataContext(),
		clientAddress: in.GetAttributes().GetSource().GetAddress().GetSocketAddress().GetAddress()}
	if q.Credentials != "" {
		if r.secret, err = a.Credentials.await(ctx, q.Credentials); err != nil {
			return nil, err
		}
		results := r.metadata.GetFilterMetadata()[resource.ShortcutNamespace].GetFields()
		if ticket := results[q.Shortcut].GetStringValue(); ticket != "" {
			r.cacheResult = func(removed, name string) {
				a.Credentials.withAuthCache(func(t *authCache) { t.add(r.secret, ticket, removed, name) })
			}
		}
	}
	return check(ctx, r)
}

// allow returns a response that lets the request pass, with the given changes.
func allow(changes *authv3.OkHttpResponse) *authv3.CheckResponse {
	return &authv3.CheckResponse{Status: &rpcstatus.Status{},
		HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: changes}}
}

// deny returns a response that makes Envoy reject the request with the given status and headers.
func deny(code typev3.StatusCode, headers ...*corev3.HeaderValueOption) *authv3.CheckResponse {
	return &authv3.CheckResponse{Status: &rpcstatus.Status{Code: int32(codes.PermissionDenied)},
		HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
			Status: &typev3.HttpStatus{Code: code}, Headers: headers, Body: http.StatusText(int(code)) + "\n"}}}
}

// overwriteHeader returns a header mutation that replaces all values of a header.
func overwriteHeader(name, value string) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD}
}
