package translate

import (
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Protection returns what identifies the AccessPolicies that an earlier content of a route would have among the objects
// of events, "" = none. It equals record.AccessIn of the newest content if the same requests pass the same policies.
func Protection(cfg Config, events []event.Event, earlier record.Content) string {
	var route record.Route
	if record.UnmarshalWhole(earlier.Payload, &route) != nil {
		return ""
	}
	cfg.Owns = func(string) bool { return false }
	v := &view{c: New(cfg)}
	v.c.Apply(events)
	if f := factOfSpec(route); f != nil {
		compileSpec(v, f)
	} else if len(v.ownPolicies(kindAccess, route.Object)) > 0 {
		return record.ReasonNotEnforced // without its spec, it cannot be compiled with them
	}
	return v.access
}

// Closed returns a content of a route that answers no request, until the owner of its shard compiles it again.
func Closed(route record.Key, c record.Content) record.Content {
	return closePut(Put{Key: route, Payload: c.Payload}, "its AccessPolicies are being compiled").Content()
}

// Weakens reports whether an earlier content of a route (see SetEarlier) cannot be served, because other requests
// would pass the route's AccessPolicies with it.
func (c *Compiler) Weakens(route record.Key, earlier record.Content) bool {
	_, postponed := c.backlog.since[route]
	newest, old := c.results[route], c.results[route.Earlier(earlier.Hash)]
	return !postponed && newest != nil && old != nil && newest.access != "" && newest.access != old.access
}
