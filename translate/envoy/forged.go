package envoy

import (
	"bytes"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/types/known/anypb"
)

func removals(names []string) *headermutationv3.Mutations {
	out := &headermutationv3.Mutations{}
	for _, name := range names {
		out.RequestMutations = append(out.RequestMutations,
			&mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}})
	}
	return out
}

// RemoveInRoute adds the removal of request headers to a route's configuration of HeadersFilter, which may be nil. That
// filter precedes the AccessPolicies, so headers that these set are kept. If the listener has checks,
// assembly moves the removal behind them.
func RemoveInRoute(config *anypb.Any, names []string) *anypb.Any {
	out := mustAny(&headermutationv3.HeaderMutationPerRoute{Mutations: removals(names)})
	out.Value = slices.Concat(config.GetValue(), out.Value) // concatenated messages are merged
	return out
}

// SpareHeaders undoes RemoveInRoute for the headers that the filters of a listener name. It is for listeners with
// filters of their own, whose checks run before HeadersFilter, while records do not say which headers these set.
func SpareHeaders(r *routev3.Route, listener Filters) {
	var config headermutationv3.HeaderMutationPerRoute
	if r.TypedPerFilterConfig[HeadersFilter].UnmarshalTo(&config) != nil || config.GetMutations() == nil {
		return
	}
	config.Mutations.RequestMutations = slices.DeleteFunc(config.Mutations.RequestMutations,
		func(m *mutationv3.HeaderMutation) bool {
			for _, filter := range listener {
				if m.GetRemove() != "" && bytes.Contains(filter, []byte(m.GetRemove())) {
					return true
				}
			}
			return false
		})
	r.TypedPerFilterConfig[HeadersFilter] = mustAny(&config)
}

// RemoveInSlot returns the configuration of a slot that removes request headers.
func RemoveInSlot(names []string) (*anypb.Any, error) {
	return InSlot(&headermutationv3.HeaderMutation{Mutations: removals(names)})
}
