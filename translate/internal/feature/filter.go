package feature

import (
	"fmt"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Filter describes how one filter of a rule or backendRef changes an Envoy route. The compiler never inspects a
// filter's settings, and makes its decisions from Traits.
type Filter struct {
	Name string // used in messages
	// Traits are the filter's own traits. ExcludedTraits are the traits that no other filter of the same rule or
	// backendRef may have.
	Traits, ExcludedTraits Trait
	Edit                   func(*routev3.Route, Place)
	Size                   int // bytes of user-supplied content that Edit adds
	// Stage is the configuration for a route slot, one of the placeholder HTTP filters that each route can fill. A
	// filter that needs such a slot sets Stage instead of Edit. Servers are the backends that the filter calls.
	Stage   *anypb.Any
	Servers []record.Key
}

// Trait is a set of properties of a filter.
type Trait uint8

// The traits.
const (
	Answers           Trait = 1 << iota // the filter responds itself, so no backend is reached
	AnswersPreflights                   // the filter answers CORS preflights, so the rule must match them too
	DependsOnListener                   // Edit reads the listener's scheme and port
	setsPath
	needsBackend // the filter affects only requests that reach a backend
	processes    // the filter takes the one slot for an external processor
	// HoldsResponseHeaders means that the filter holds back the headers of a response, and does not process its body.
	HoldsResponseHeaders
)

// Place describes the listener and the match for which an Envoy route is built.
type Place struct {
	Scheme string // the listener's scheme, or "" for any
	Port   int32  // the listener's port, or 0 for any
	Path   string // the path of the match
	// OwnAnswer means that Envoy itself responds to the route's requests, without a backend, and that a separate route
	// handles their CORS preflights.
	OwnAnswer bool
}

// Filters lists the filters that a request passes through, in order.
type Filters []Filter

// Any reports whether any of the filters has the trait.
func (all Filters) Any(t Trait) bool {
	return slices.ContainsFunc(all, func(f Filter) bool { return f.Traits&t != 0 })
}

// CheckConflicts returns an error if two filters exclude each other.
func (all Filters) CheckConflicts() error {
	for i, f := range all {
		for _, g := range all[:i] {
			if f.Name != g.Name && f.Traits&g.ExcludedTraits|g.Traits&f.ExcludedTraits != 0 {
				return fmt.Errorf("%s and %s are mutually exclusive: remove one", min(f.Name, g.Name),
					max(f.Name, g.Name))
			}
		}
	}
	return nil
}

// Edit applies the filters to a route. Filters that respond without a backend go first, because they replace the route
// action that other filters modify. If two filters change the same field, the later filter wins.
func (all Filters) Edit(route *routev3.Route, at Place) {
	for _, answers := range []Trait{Answers, 0} {
		for _, f := range all {
			if f.Traits&Answers == answers {
				f.Edit(route, at)
			}
		}
	}
}

// valueOrZero returns the value that p points to, or the zero value if p is nil.
func valueOrZero[T any](p *T) (out T) {
	if p != nil {
		out = *p
	}
	return out
}
