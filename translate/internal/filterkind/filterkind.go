// Package filterkind describes each kind of filter that a route rule can have, in one table.
//
// The compiler and the packages assemble and explain all look filters up in this table, so that none of them wrongly
// assumes that a new filter is harmless. Each row must set its properties explicitly, because their zero values are not
// valid. A filter without a row is assumed to restrict access, and is not allowed anywhere.
package filterkind

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Kind describes one kind of filter. The zero value stands for an unknown filter.
type Kind struct {
	Name   string // the filter type, the policy kind, or the name of the RouteFilter field
	Source Source
	Access Access
	// Slot names the Envoy HTTP filter that implements this kind. If no HTTP filter is dedicated to the kind, Slot is
	// RouteSlot, policySlots or routerSlot.
	Slot             string
	AllowedRoutes    RouteKinds
	AllowedPositions Positions

	// EnvoyConfigType is an empty configuration of the Envoy filter that this kind puts into a route slot. KindInSlot
	// recognizes the kind by that type. It is set only if Slot is RouteSlot.
	EnvoyConfigType proto.Message
	// Headers describes the request headers that the filter reads and sets during a request's access checks. It is set
	// only if Slot is RouteSlot. Other kinds do not need it: a policy lists its headers in its own record, and a
	// RequestHeaderModifier runs after all checks.
	Headers *Headers
	// IsSet and Compile are set only if Source is RouteFilter. Compile also returns a human-readable description.
	IsSet   func(*v1alpha1.RouteFilterSpec) bool
	Compile func(feature.RouteFilterCompiler) (feature.Filter, string, error)
}

// Source says which object holds the settings of a filter.
type Source uint8

// The sources.
const (
	GatewayAPI  Source = iota + 1 // in the route
	RouteFilter                   // in the RouteFilter that an ExtensionRef names
	Policy                        // in the policy that an ExtensionRef names
)

// Access says whether a filter is meant to prevent some requests from reaching the backends.
type Access uint8

// The values of Access.
const (
	DoesNotRestrict Access = iota + 1
	Restricts
	Responds // restricts by answering every request with a fixed response
)

// The values of Kind.Slot that do not name an HTTP filter in package envoy.
const (
	RouteSlot   = "route slot"   // each filter of this kind occupies one of envoy.RouteSlots
	policySlots = "policy slots" // the policy determines the number of route slots: see record.Guard
	routerSlot  = "router"       // the filter only sets fields of the Envoy route
)

// Headers describes which request headers a filter reads and sets while it runs among a request's access checks.
type Headers struct {
	// HeadersSetBySpec returns the headers that the filter sets. It reads the spec, so it also works for an invalid
	// filter.
	HeadersSetBySpec func(Spec) []string
	// CheckFromSlot returns the headers that the compiled filter reads and sets.
	CheckFromSlot func(compiled.Slot) headerplan.Check
}

// RouteKinds is a set of route kinds.
type RouteKinds uint8

// The kinds of routes that have filters.
const (
	HTTPRoute RouteKinds = 1 << iota
	GRPCRoute
)

// Positions is a set of positions in a route at which a filter can appear.
type Positions uint8

// The positions that can have filters.
const (
	Rule Positions = 1 << iota
	BackendRef
)

// Spec is one filter as written in a route.
type Spec struct {
	*gatewayv1.HTTPRouteFilter
	RouteFilter *v1alpha1.RouteFilterSpec // spec of the referenced RouteFilter, or nil if there is none
}

// RefersToKind reports whether a filter is an ExtensionRef to an object of the given kind in the group fleetgate.io.
func RefersToKind(f *gatewayv1.HTTPRouteFilter, kind string) bool {
	ref := f.ExtensionRef
	return f.Type == gatewayv1.HTTPRouteFilterExtensionRef && ref != nil && ref.Group == v1alpha1.Group &&
		string(ref.Kind) == kind
}

// Kind returns the table row for the filter.
func (s Spec) Kind() Kind {
	return find(func(k Kind) bool {
		switch k.Source {
		case RouteFilter:
			return s.RouteFilter != nil && k.IsSet(s.RouteFilter)
		case Policy:
			return RefersToKind(s.HTTPRouteFilter, k.Name)
		default:
			return string(s.Type) == k.Name
		}
	})
}

// InjectedHeaderNames returns the request headers that the filter sets while it runs among a request's access checks.
func (s Spec) InjectedHeaderNames() []string {
	if headers := s.Kind().Headers; headers != nil {
		return headers.HeadersSetBySpec(s)
	}
	return nil
}

// KindOfRouteFilterField returns the table row for the RouteFilter spec field with the given name, such as "cors".
// Records store that name in Setting.Field.
func KindOfRouteFilterField(name string) Kind {
	return find(func(k Kind) bool { return k.Source == RouteFilter && k.Name == name })
}

func find(matches func(Kind) bool) Kind {
	if at := slices.IndexFunc(table, matches); at >= 0 {
		return table[at]
	}
	return Kind{}
}

// Known reports whether the table has the kind.
func (k Kind) Known() bool { return k.Name != "" }

// MayRestrict reports whether a filter of this kind may deny requests. It is true for an unknown filter.
func (k Kind) MayRestrict() bool { return k.Access != DoesNotRestrict }

// CheckAllowed returns an error unless the filter is allowed in the given kind of route and at the given position.
func (k Kind) CheckAllowed(route RouteKinds, place Positions) error {
	switch {
	case k.AllowedRoutes&route == 0:
		return errors.New("this kind of route does not support it: remove it")
	case k.AllowedPositions&place != 0:
		return nil
	case place == BackendRef && k.Name == record.AccessPolicy:
		return errors.New("an AccessPolicy cannot apply to one backend: name it in the rule")
	default:
		return fmt.Errorf("%s is not supported in this place: move it between the rule and its backendRefs", k.Name)
	}
}
