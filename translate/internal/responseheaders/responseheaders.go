// SPDX-License-Identifier: Apache-2.0

// Package responseheaders applies the response headers of a listener's TrafficPolicy to Envoy routes.
//
// Each route gets its own copy of the changes, as a configuration of envoy.HeadersFilter. A RouteConfiguration could
// hold them once, but its header fields miss the answers of filters, and its filter configuration would override the
// rules and reach the hosts of other listeners.
package responseheaders

import (
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	localv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/custom_response/local_response_policy/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
)

// Field is the name of the TrafficPolicy field, and of its setting in a record.
const Field = "responseHeaders"

// Changes lists changes of response headers, in the order in which Envoy makes them.
type Changes []envoy.HeaderChange

// New returns the changes that remove some headers, and then write others.
func New(remove []string, write []*corev3.HeaderValueOption) (out Changes) {
	for _, name := range remove {
		out = append(out, &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}})
	}
	for _, h := range write {
		out = append(out, writing(h))
	}
	return out
}

func writing(h *corev3.HeaderValueOption) envoy.HeaderChange {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: h}}
}

// Decode returns the changes in a marshalled result of envoy.ChangeResponses, or none if it has other bytes.
func Decode(b []byte) Changes {
	config := compiled.As[headermutationv3.HeaderMutationPerRoute](compiled.Filter(b))
	return config.GetMutations().GetResponseMutations()
}

// Apply adds the changes to a route, and to its error pages.
func (c Changes) Apply(r *routev3.Route) {
	backends := r.GetRoute().GetWeightedClusters().GetClusters()
	own := c.yieldTo(r, backends...)
	for _, w := range backends { // A backend gets the changes that only other backends override.
		rest := slices.DeleteFunc(c.yieldTo(r, w), func(change envoy.HeaderChange) bool {
			return slices.Contains(own, change)
		})
		w.TypedPerFilterConfig = rest.addToFilters(w.TypedPerFilterConfig)
	}
	r.TypedPerFilterConfig = own.addToFilters(r.TypedPerFilterConfig)
	if pages := r.TypedPerFilterConfig[envoy.ErrorPagesSlot]; pages != nil && len(c) > 0 {
		c.yieldTo(r).addToPages(pages)
	}
}

// addToFilters adds the changes to the filter configurations of a route or a backend, and returns these.
func (c Changes) addToFilters(filters map[string]*anypb.Any) map[string]*anypb.Any {
	if len(c) == 0 {
		return filters
	}
	if filters == nil {
		filters = map[string]*anypb.Any{}
	}
	config := envoy.ChangeResponses(c, false)
	// Protobuf merges concatenated messages.
	config.Value = append(config.Value, filters[envoy.HeadersFilter].GetValue()...)
	filters[envoy.HeadersFilter] = config
	return filters
}

// OfCORS are the headers that a route with a CORS filter removes from its backend's responses. Only the filter may
// decide who can read a response, but it leaves the backend's headers in place unless it sets its own.
var OfCORS = []string{"access-control-allow-origin", "access-control-allow-credentials"}

// yieldTo returns the changes without those that would undo the header modifiers of a route or its backends. A header
// that a modifier writes is still added if it is missing, because modifiers do not see all answers of filters.
func (c Changes) yieldTo(r *routev3.Route, backends ...*routev3.WeightedCluster_ClusterWeight) (out Changes) {
	written, removed := slices.Clone(r.ResponseHeadersToAdd), slices.Clone(r.ResponseHeadersToRemove)
	if r.TypedPerFilterConfig[envoy.CORSFilter] != nil { // No modifier has asked for these removals.
		removed = slices.DeleteFunc(removed, func(name string) bool { return slices.Contains(OfCORS, name) })
	}
	for _, w := range backends {
		written, removed = append(written, w.ResponseHeadersToAdd...), append(removed, w.ResponseHeadersToRemove...)
	}
	for _, change := range c {
		name := change.GetRemove() + change.GetAppend().GetHeader().GetKey()
		isNamed := func(other string) bool { return strings.EqualFold(name, other) }
		switch {
		case slices.ContainsFunc(removed, isNamed):
		case !slices.ContainsFunc(written, func(h *corev3.HeaderValueOption) bool { return isNamed(h.Header.Key) }):
			out = append(out, change)
		case change.GetAppend() != nil:
			out = append(out, writing(ifAbsent(change.GetAppend())))
		}
	}
	return out
}

func ifAbsent(h *corev3.HeaderValueOption) *corev3.HeaderValueOption {
	return &corev3.HeaderValueOption{Header: h.Header, AppendAction: corev3.HeaderValueOption_ADD_IF_ABSENT}
}

// OnPages returns a marshalled configuration of envoy.ErrorPagesSlot whose pages have the headers.
func (c Changes) OnPages(b []byte) []byte {
	pages := compiled.Filter(b)
	c.addToPages(pages)
	out, _ := proto.MarshalOptions{Deterministic: true}.Marshal(pages) // It was just decoded.
	return out
}

// addToPages writes the headers into each error page, because a page replaces the response after HeadersFilter has run.
func (c Changes) addToPages(slot *anypb.Any) {
	// Range decodes and encodes nested configurations. Envoy rejects one for which that fails.
	_ = protorange.Options{Stable: true}.Range(slot.ProtoReflect(), nil, func(path protopath.Values) error {
		m, isMessage := path.Index(-1).Value.Interface().(interface{ Interface() proto.Message })
		if !isMessage {
			return nil
		}
		if page, isPage := m.Interface().(*localv3.LocalResponsePolicy); isPage {
			c.addToPage(page)
		}
		return nil
	})
}

// addToPage skips the headers that a page writes itself, or keeps from the response that it replaces. Envoy would send
// these headers twice.
func (c Changes) addToPage(page *localv3.LocalResponsePolicy) {
	own := page.ResponseHeadersToAdd
	for _, change := range c {
		h := change.GetAppend()
		isSame := func(o *corev3.HeaderValueOption) bool { return strings.EqualFold(o.Header.Key, h.Header.Key) }
		if h != nil && !slices.ContainsFunc(own, isSame) {
			page.ResponseHeadersToAdd = append(page.ResponseHeadersToAdd, ifAbsent(h))
		}
	}
}
