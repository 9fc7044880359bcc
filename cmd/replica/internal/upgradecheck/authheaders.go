package upgradecheck

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/types/known/anypb"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// headerPredicate tests the allowedResponseHeaders of an ExternalAuth filter that uses the HTTP protocol.
type headerPredicate func(names []string) bool

func listsNoHeaders(names []string) bool { return len(names) == 0 }

func listsForbiddenHeader(names []string) bool { return translate.CheckCopiedHeaders(names) != nil }

// matchesObject reports whether an object has an ExternalAuth filter that satisfies the predicate.
func (test headerPredicate) matchesObject(_ recordSource, _ record.Key, value any) bool {
	r, ok := value.(*record.Route)
	if !ok {
		return slices.ContainsFunc(record.AsGateway(value).Listeners, test.matchesListener)
	}
	// Prefer the spec: the compiled rules omit a filter whose authorization server does not exist at the moment.
	if r.Spec != nil {
		return test.matchesSpec(r.Spec)
	}
	return slices.ContainsFunc(r.Rules, func(rule record.Rule) bool {
		return slices.ContainsFunc(rule.Matches, func(m record.Match) bool {
			return assemble.ReadMatch(m).HasChecks && test.matchesEnvoyConfig(m.Bytes, &routev3.Route{})
		})
	})
}

func (test headerPredicate) matchesListener(l record.Listener) bool {
	return l.Filters != nil && slices.ContainsFunc(l.Filters.Run, func(f record.Filter) bool {
		return test.matchesEnvoyConfig(f.Config, &anypb.Any{})
	})
}

func (test headerPredicate) matchesSpec(text []byte) bool {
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
			test(cmp.Or(auth.HTTPAuthConfig, &gatewayv1.HTTPAuthConfig{}).AllowedResponseHeaders)
	})
}

// matchesEnvoyConfig is like matchesObject, but examines a marshalled Envoy message. In such a message, each entry of
// allowedResponseHeaders has become an exact matcher, and an empty list has become a regular expression.
func (test headerPredicate) matchesEnvoyConfig(config []byte, into proto.Message) (found bool) {
	if proto.Unmarshal(config, into) != nil {
		return false
	}
	_ = protorange.Range(into.ProtoReflect(), func(p protopath.Values) error { // Range also unpacks each Any.
		m, _ := p.Index(-1).Value.Interface().(interface{ Interface() proto.Message })
		if m == nil {
			return nil
		}
		answer, _ := m.Interface().(*authzv3.AuthorizationResponse)
		var names []string
		for _, pattern := range answer.GetAllowedUpstreamHeaders().GetPatterns() {
			if pattern.GetSafeRegex() == nil {
				names = append(names, pattern.GetExact())
			}
		}
		found = found || answer.GetAllowedUpstreamHeaders() != nil && test(names)
		return nil
	})
	return found
}
