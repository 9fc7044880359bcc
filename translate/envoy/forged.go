package envoy

import (
	"bytes"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/types/known/anypb"
)

func removalMutations(names []string) *headermutationv3.Mutations {
	out := &headermutationv3.Mutations{}
	for _, name := range names {
		out.RequestMutations = append(out.RequestMutations,
			&mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}})
	}
	return out
}

// RemoveInRoute adds the removal of request headers to a route's configuration of HeadersFilter. config may be nil.
// HeadersFilter runs before the AccessPolicies, so the headers that the policies set are kept. If the listener has auth
// checks, assembly moves the removal after these checks.
func RemoveInRoute(config *anypb.Any, names []string) *anypb.Any {
	out := mustAny(&headermutationv3.HeaderMutationPerRoute{Mutations: removalMutations(names)})
	out.Value = slices.Concat(config.GetValue(), out.Value) // Protobuf merges concatenated messages.
	return out
}

// SpareHeaders undoes RemoveInRoute for the headers whose names appear in a listener's filters. It is for listeners
// with filters of their own: their auth checks run before HeadersFilter, and the records do not say which headers the
// checks set.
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
	return InSlot(&headermutationv3.HeaderMutation{Mutations: removalMutations(names)})
}
