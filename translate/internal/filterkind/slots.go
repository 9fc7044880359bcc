package filterkind

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file finds the filters of a rule in its compiled Envoy routes.

// KindInSlot returns the kind of the filter that a filter slot runs.
func KindInSlot(slot *anypb.Any) Kind { return kindIn(compiled.ReadSlot(slot)) }

func kindIn(slot compiled.Slot) Kind {
	return find(func(k Kind) bool {
		return k.EnvoyConfigType != nil && slices.ContainsFunc(slot.Default,
			func(f *corev3.TypedExtensionConfig) bool { return f.TypedConfig.MessageIs(k.EnvoyConfigType) })
	})
}

// CheckInSlot returns a description of the headers that the filter in a slot reads and sets. An unknown filter is
// assumed not to overwrite any header that the client sent.
func CheckInSlot(config *anypb.Any) headerplan.Check {
	slot := compiled.ReadSlot(config)
	if k := kindIn(slot); k.Known() {
		return k.Headers.CheckFromSlot(slot)
	}
	return headerplan.Check{Name: "an unknown filter", KeepsClientValue: true}
}

// RuleFilterSlots returns, in order, the configurations of the route slots that hold a rule's own filters. perFilter is
// the per-filter configuration of one of the rule's Envoy routes. The slots before and after the returned ones belong
// to AccessPolicies.
func RuleFilterSlots[T any](r *record.Route, rule int, perFilter map[string]T) (out []T) {
	before, after := r.StepsOf(rule)
	for i := before; ; i++ {
		if _, taken := perFilter[envoy.RouteSlot(i+after)]; !taken {
			return out
		}
		out = append(out, perFilter[envoy.RouteSlot(i)])
	}
}

// DedicatedFilterNames returns the HTTP filters, other than route slots, that the filters of a rule configure.
func DedicatedFilterNames() (out []string) {
	for _, k := range table {
		if k.Slot != RouteSlot && k.Slot != policySlots && k.Slot != routerSlot && !slices.Contains(out, k.Slot) {
			out = append(out, k.Slot)
		}
	}
	return out
}
