package feature

import (
	"fmt"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Filter is what one filter of a rule or of a backendRef does to an Envoy route. The compiler knows only its traits.
type Filter struct {
	Name string // for messages
	// Does are its traits, and Excludes those that no other filter of the same list may have.
	Does, Excludes Trait
	Edit           func(*routev3.Route, Place)
	Size           int // bytes of users' content that Edit adds
	// Stage is set in place of Edit for a filter that takes a route slot. Servers are the backends that it calls.
	Stage   *anypb.Any
	Servers []record.Key
}

// Trait is a set of properties of a filter.
type Trait uint8

// The traits.
const (
	Answers           Trait = 1 << iota // requests reach no backend
	AnswersPreflights                   // the filter answers CORS preflights, so the rule must match them too
	DependsOnListener                   // Edit reads the scheme and port of its Place
	setsPath
	forwards // the filter affects only requests that reach a backend
)

// Place is where an Envoy route is served.
type Place struct {
	Scheme string // the listener's scheme, "" = any
	Port   int32  // the listener's port, 0 = any
	Path   string // the path of the match
	// OwnAnswer means that the route answers by itself, and that another one takes its CORS preflights.
	OwnAnswer bool
}

// Filters are the filters that a request passes, in their order.
type Filters []Filter

// Any reports whether some filter has a trait.
func (all Filters) Any(t Trait) bool {
	return slices.ContainsFunc(all, func(f Filter) bool { return f.Does&t != 0 })
}

// Conflict returns an error if two filters exclude each other.
func (all Filters) Conflict() error {
	for i, f := range all {
		for _, g := range all[:i] {
			if f.Name != g.Name && f.Does&g.Excludes|g.Does&f.Excludes != 0 {
				return fmt.Errorf("%s and %s are mutually exclusive: remove one", min(f.Name, g.Name),
					max(f.Name, g.Name))
			}
		}
	}
	return nil
}

// Edit applies the filters to a route. Those that answer go first, because they replace the action that the others
// change. If two filters change the same part, the later one wins.
func (all Filters) Edit(route *routev3.Route, at Place) {
	for _, answers := range []Trait{Answers, 0} {
		for _, f := range all {
			if f.Does&Answers == answers {
				f.Edit(route, at)
			}
		}
	}
}

// valueOf returns the value that p points to, or the zero value if p is nil.
func valueOf[T any](p *T) (out T) {
	if p != nil {
		out = *p
	}
	return out
}
