package coming

import (
	"bytes"
	"encoding/json"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/types/known/anypb"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// copiesAllAuthHeaders reports whether an object has an ExternalAuth filter of the protocol HTTP that names no response
// headers.
func copiesAllAuthHeaders(_ stored, _ record.Key, value any) bool {
	switch r := value.(type) {
	case *record.Gateway:
		return slices.ContainsFunc(r.Listeners, listenerCopiesAll)
	case *record.ListenerSet:
		return slices.ContainsFunc(r.Listeners, listenerCopiesAll)
	case *record.Route:
		if r.Spec != nil { // it also shows the filters whose server is missing at the moment
			return specCopiesAll(r.Spec)
		}
		return slices.ContainsFunc(r.Rules, func(rule record.Rule) bool {
			return slices.ContainsFunc(rule.Matches, func(m record.Match) bool {
				return configCopiesAll(m.Bytes, &routev3.Route{})
			})
		})
	}
	return false
}

func listenerCopiesAll(l record.Listener) bool {
	return l.Filters != nil && slices.ContainsFunc(l.Filters.Run, func(f record.Filter) bool {
		return configCopiesAll(f.Config, &anypb.Any{})
	})
}

func specCopiesAll(text []byte) bool {
	var spec gatewayv1.HTTPRouteSpec
	if !bytes.Contains(text, []byte(`"externalAuth"`)) || json.Unmarshal(text, &spec) != nil {
		return false
	}
	var filters []gatewayv1.HTTPRouteFilter
	for _, rule := range spec.Rules {
		filters = append(filters, rule.Filters...)
		for _, backend := range rule.BackendRefs {
			filters = append(filters, backend.Filters...)
		}
	}
	return slices.ContainsFunc(filters, func(f gatewayv1.HTTPRouteFilter) bool {
		auth := f.ExternalAuth
		return auth != nil && auth.ExternalAuthProtocol == gatewayv1.HTTPRouteExternalAuthHTTPProtocol &&
			(auth.HTTPAuthConfig == nil || len(auth.HTTPAuthConfig.AllowedResponseHeaders) == 0)
	})
}

// configCopiesAll reports whether a marshalled Envoy message selects the headers of an authorization server's answer by
// an expression. Headers that a filter names are matched exactly.
func configCopiesAll(config []byte, into proto.Message) (found bool) {
	if !bytes.Contains(config, []byte("ext_authz")) || proto.Unmarshal(config, into) != nil {
		return false
	}
	_ = protorange.Range(into.ProtoReflect(), func(p protopath.Values) error { // it also unpacks each Any
		m, _ := p.Index(-1).Value.Interface().(interface{ Interface() proto.Message })
		if m == nil {
			return nil
		}
		answer, _ := m.Interface().(*authzv3.AuthorizationResponse)
		for _, pattern := range answer.GetAllowedUpstreamHeaders().GetPatterns() {
			found = found || pattern.GetSafeRegex() != nil
		}
		return nil
	})
	return found
}
