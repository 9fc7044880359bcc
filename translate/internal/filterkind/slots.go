package filterkind

import (
	"slices"

	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file finds the filters of a rule in its compiled Envoy routes.

// InSlot returns the kind of the filter that a slot runs.
func InSlot(slot *anypb.Any) Kind {
	return find(func(k Kind) bool {
		return k.Runs != nil && headerplan.Unpack(slot, k.Runs.ProtoReflect().New().Interface())
	})
}

// CheckIn returns what the filter in a slot does with headers. An unknown filter vouches for no header.
func CheckIn(slot *anypb.Any) headerplan.Check {
	if k := InSlot(slot); k.Known() {
		return k.Headers.InSlot(slot)
	}
	return headerplan.Check{Name: "an unknown filter", Optional: true}
}

// RouteSlots returns the route slots that hold the filters of a rule, in their order, from the per-filter configuration
// of one of its Envoy routes. The slots before and after them belong to AccessPolicies.
func RouteSlots[T any](r *record.Route, rule int, perFilter map[string]T) (out []T) {
	before, after := r.StepsOf(rule)
	for i := before; ; i++ {
		if _, taken := perFilter[envoy.RouteSlot(i+after)]; !taken {
			return out
		}
		out = append(out, perFilter[envoy.RouteSlot(i)])
	}
}

// FixedSlots returns the HTTP filters, other than route slots, that the filters of a rule configure.
func FixedSlots() (out []string) {
	for _, k := range table {
		if k.Slot != RouteSlot && k.Slot != policySlots && k.Slot != router && !slices.Contains(out, k.Slot) {
			out = append(out, k.Slot)
		}
	}
	return out
}
