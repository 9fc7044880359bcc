package problems

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// IsOverruled reports whether other routes take precedence for all requests that a route matches. Such a route receives
// no requests, so its problems cannot make any request fail.
func IsOverruled(state *assemble.State, route record.Key) bool {
	s, _ := state.RouteStatus(route)
	return slices.ContainsFunc(s.Parents, func(p assemble.ParentStatus) bool { return p.Overruled != "" }) &&
		!slices.ContainsFunc(s.Parents, func(p assemble.ParentStatus) bool { return p.Attached })
}

// SetsField reports whether a policy has a setting.
func SetsField(a record.Attached, field string) bool {
	return slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field == field })
}
