package envoy

import (
	"bytes"
	"slices"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
)

func removalMutations(names []string) *headermutationv3.Mutations {
	out := &headermutationv3.Mutations{}
	for _, name := range names {
		out.RequestMutations = append(out.RequestMutations,
			&mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}})
	}
	return out
}

// RemoveInRoute extends a route's configuration of HeadersFilter so that it removes the named request headers, which
// clients must not forge. config may be nil. HeadersFilter runs before the AccessPolicies, so the values that the
// policies set are kept. If the listener has auth checks, package assemble moves the removal after these checks.
func RemoveInRoute(config *anypb.Any, names []string) *anypb.Any {
	out := mustAny(&headermutationv3.HeaderMutationPerRoute{Mutations: removalMutations(names)})
	out.Value = slices.Concat(config.GetValue(), out.Value) // Protobuf merges concatenated messages.
	return out
}

// SpareHeaders undoes RemoveInRoute for each header whose name appears anywhere in the marshalled filters of a
// listener. The auth checks in these filters run before HeadersFilter, which would otherwise remove the headers that
// the checks have set. SpareHeaders searches the bytes because the records do not list these headers.
func SpareHeaders(r *routev3.Route, listener Filters) {
	config := compiled.As[headermutationv3.HeaderMutationPerRoute](r.TypedPerFilterConfig[HeadersFilter])
	if config.GetMutations() == nil {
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
	r.TypedPerFilterConfig[HeadersFilter] = mustAny(config)
}

// RemoveInSlot returns the configuration of a slot that removes request headers.
func RemoveInSlot(names []string) (*anypb.Any, error) {
	return InSlot(&headermutationv3.HeaderMutation{Mutations: removalMutations(names)})
}
