// Package filterkind has the table of the filters that a rule of a route can have.
//
// The compiler, assembly and explanations ask the table what a filter does, so that none of them takes a new filter for
// harmless. No answer has a default. A filter without a row restricts access, and is allowed nowhere.
package filterkind

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Kind is a row of the table. The zero value stands for an unknown filter.
type Kind struct {
	Name   string // the filter's type, the kind of the policy, or the member of a RouteFilter
	Source Source
	Access Access
	// Slot is the HTTP filter of the connection manager that does the work, or RouteSlot.
	Slot   string
	Routes Routes
	Places Places

	// Runs is the type of the Envoy filter by which a route slot of this kind is recognized. It is set for RouteSlot.
	Runs proto.Message
	// Headers is set for RouteSlot, because only those filters run among the checks of a request. The record of a
	// policy names its own headers, and the changes of a RequestHeaderModifier follow all checks.
	Headers *Headers
	// IsSet and Compile are set for a member of a RouteFilter. Compile also returns the filter's text for people.
	IsSet   func(*v1alpha1.RouteFilterSpec) bool
	Compile func(feature.Extension) (feature.Filter, string, error)
}

// Source says where the settings of a filter are.
type Source uint8

// The sources.
const (
	GatewayAPI  Source = iota + 1 // in the route
	RouteFilter                   // in the RouteFilter that an ExtensionRef names
	Policy                        // in the policy that an ExtensionRef names
)

// Access says whether a filter is meant to keep some requests from the backends.
type Access uint8

// The values of Access.
const (
	Harmless Access = iota + 1
	Restricts
	Responds // It restricts by answering every request with a fixed response.
)

// The values of Kind.Slot that are not the name of a filter in package envoy.
const (
	RouteSlot   = "route slot"   // each filter of the kind takes one of envoy.RouteSlots
	policySlots = "policy slots" // the policy says how many route slots it takes: see record.Guard
	router      = "router"       // the filter only sets fields of the Envoy route
)

// Headers says which request headers a filter reads and sets among the checks of a request.
type Headers struct {
	// Sets returns the headers that the filter sets. It reads the spec, so that it answers for an invalid filter too.
	Sets func(Spec) []string
	// InSlot returns the headers that the compiled filter reads and sets.
	InSlot func(*anypb.Any) headerplan.Check
}

// Routes is a set of kinds of routes.
type Routes uint8

// The kinds of routes that have filters.
const (
	HTTPRoute Routes = 1 << iota
	GRPCRoute
)

// Places is a set of places in a route.
type Places uint8

// The places that have filters.
const (
	Rule Places = 1 << iota
	BackendRef
)

// Spec is a filter of a route.
type Spec struct {
	*gatewayv1.HTTPRouteFilter
	RouteFilter *v1alpha1.RouteFilterSpec // of the object that the filter names, nil = there is none
}

// Names reports whether a filter is an ExtensionRef to an object of a kind in the group fleetgate.io.
func Names(f *gatewayv1.HTTPRouteFilter, kind string) bool {
	ref := f.ExtensionRef
	return f.Type == gatewayv1.HTTPRouteFilterExtensionRef && ref != nil && ref.Group == v1alpha1.Group &&
		string(ref.Kind) == kind
}

// Kind returns the row of a filter.
func (s Spec) Kind() Kind {
	return find(func(k Kind) bool {
		switch k.Source {
		case RouteFilter:
			return s.RouteFilter != nil && k.IsSet(s.RouteFilter)
		case Policy:
			return Names(s.HTTPRouteFilter, k.Name)
		default:
			return string(s.Type) == k.Name
		}
	})
}

// Sets returns the request headers that a filter sets among the checks of a request.
func (s Spec) Sets() []string {
	if headers := s.Kind().Headers; headers != nil {
		return headers.Sets(s)
	}
	return nil
}

// Member returns the row of a member of a RouteFilter. Records have its name as the field of a setting.
func Member(name string) Kind {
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

// MayRestrict reports whether a filter of the kind may refuse requests, which an unknown filter may.
func (k Kind) MayRestrict() bool { return k.Access != Harmless }

// Allowed returns an error unless a kind of route may have the filter in a place.
func (k Kind) Allowed(route Routes, place Places) error {
	switch {
	case k.Routes&route == 0:
		return errors.New("this kind of route does not support it: remove it")
	case k.Places&place != 0:
		return nil
	case place == BackendRef && k.Name == record.AccessPolicy:
		return errors.New("an AccessPolicy cannot apply to one backend: name it in the rule")
	default:
		return fmt.Errorf("%s is not supported in this place: move it between the rule and its backendRefs", k.Name)
	}
}
