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

// checker decides about a request. After an error, Envoy answers 503.
type checker func(context.Context, *request) (*authv3.CheckResponse, error)

// request is a client's request, and what Envoy asks about it.
type request struct {
	*authv3.AttributeContext_HttpRequest
	settings []byte           // JSON
	secret   *secret          // nil = the question names no credentials
	metadata *corev3.Metadata // the namespaces of dynamic metadata that the filter sends
	client   string           // the client's address
	// grant lets Envoy repeat that the credentials admit a user, and which header it then removes. It may be nil.
	grant func(removed, name string)
}

// headers returns the values of a header. The name is in lower case.
func (r *request) headers(name string) (values []string) {
	for _, h := range r.GetHeaderMap().GetHeaders() {
		if h.GetKey() == name {
			values = append(values, string(h.GetRawValue()))
		}
	}
	return values
}

// authorization is the service that Envoy's filter ext_authz calls.
type authorization struct {
	authv3.UnimplementedAuthorizationServer
	agent *Agent
}

// Check answers the question that the call's metadata holds.
func (s authorization) Check(ctx context.Context, in *authv3.CheckRequest) (out *authv3.CheckResponse, err error) {
	defer func() {
		if p := recover(); p != nil { // the end of this process would also end Envoy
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
	r := &request{AttributeContext_HttpRequest: in.GetAttributes().GetRequest().GetHttp(), settings: q.Settings,
		metadata: in.GetAttributes().GetMetadataContext(),
		client:   in.GetAttributes().GetSource().GetAddress().GetSocketAddress().GetAddress()}
	if q.Credentials != "" {
		if r.secret, err = a.Credentials.await(ctx, q.Credentials); err != nil {
			return nil, err
		}
		results := r.metadata.GetFilterMetadata()[resource.ShortcutNamespace].GetFields()
		if ticket := results[q.Shortcut].GetStringValue(); ticket != "" {
			r.grant = func(removed, name string) {
				a.Credentials.withTickets(func(t *tickets) { t.grant(r.secret, ticket, removed, name) })
			}
		}
	}
	return check(ctx, r)
}

// allow lets a request pass, with changes.
func allow(changes *authv3.OkHttpResponse) *authv3.CheckResponse {
	return &authv3.CheckResponse{Status: &rpcstatus.Status{},
		HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: changes}}
}

// deny makes Envoy answer a request.
func deny(code typev3.StatusCode, headers ...*corev3.HeaderValueOption) *authv3.CheckResponse {
	return &authv3.CheckResponse{Status: &rpcstatus.Status{Code: int32(codes.PermissionDenied)},
		HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
			Status: &typev3.HttpStatus{Code: code}, Headers: headers, Body: http.StatusText(int(code)) + "\n"}}}
}

// header replaces all values of a header.
func header(name, value string) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD}
}
