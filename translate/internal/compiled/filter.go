// SPDX-License-Identifier: Apache-2.0

package compiled

import (
	"cmp"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
)

// Filter decodes the marshalled configuration of a filter. The result is empty if the bytes are not an Any.
func Filter(b []byte) *anypb.Any {
	out := new(anypb.Any)
	if proto.Unmarshal(b, out) != nil {
		out.Reset()
	}
	return out
}

type message[T any] interface {
	*T
	proto.Message
}

// As returns the message in an Any, or nil if the Any holds no message of type T.
func As[T any, M message[T]](packed *anypb.Any) M {
	if !packed.MessageIs(M(nil)) {
		return nil
	}
	if m := M(new(T)); packed.UnmarshalTo(m) == nil {
		return m
	}
	return nil
}

// Slot is the decoded configuration of a slot, which is a composite filter.
type Slot struct {
	Matcher *xdsmatcherv3.Matcher // nil if the configuration is not a slot's
	// Default has the filters for the requests that meet none of the matcher's conditions.
	Default []*corev3.TypedExtensionConfig
}

// ReadSlot decodes the configuration of a slot, which may be nil.
func ReadSlot(config *anypb.Any) Slot {
	matcher := As[compositev3.CompositePerRoute](config).GetMatcher()
	return Slot{matcher, FiltersOf(matcher.GetOnNoMatch())}
}

// Cases returns the conditions of a slot, with their actions.
func (s Slot) Cases() []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher {
	return s.Matcher.GetMatcherList().GetMatchers()
}

// FiltersOf returns the filters that an action of a slot runs.
func FiltersOf(action *xdsmatcherv3.Matcher_OnMatch) []*corev3.TypedExtensionConfig {
	return As[compositev3.ExecuteFilterAction](action.GetAction().GetTypedConfig()).GetFilterChain().GetTypedConfig()
}

// All returns the filters of type T.
func All[T any, M message[T]](filters []*corev3.TypedExtensionConfig) (out []M) {
	for _, f := range filters {
		if m := As[T, M](f.TypedConfig); m != nil {
			out = append(out, m)
		}
	}
	return out
}

// First returns the first default filter of type T in a slot, or nil.
func First[T any, M message[T]](s Slot) M { return cmp.Or(All[T, M](s.Default)...) }

// ForwardsBody reports whether a slot has an ExternalAuth filter that waits for the body. WebSockets skip that wait.
func (s Slot) ForwardsBody() bool {
	return len(s.Cases()) > 0 && First[authzv3.ExtAuthz](s).GetWithRequestBody() != nil &&
		s.Cases()[0].Predicate.GetSinglePredicate().GetValueMatch().GetExact() == oneform.WebSocket
}
