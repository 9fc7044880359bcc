package translate

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Observe makes the compiler call f each time before it compiles a record, even if the record does not change.
func (c *Compiler) Observe(f func(record.Key)) { c.before = f }

// Reads returns the objects that a record depends on, whether or not they exist. A dependency on a group of objects,
// such as the EndpointSlices of a Service, appears as one Ref. That Ref has the objects' kind and namespace, but its
// name identifies the group rather than an object.
func (c *Compiler) Reads(k record.Key) (out []event.Ref) {
	if r := c.results[k]; r != nil {
		for in := range r.reads.All() {
			kind, _, _ := strings.Cut(in.kind, "/")
			out = append(out, event.Ref{Kind: kind, Namespace: in.namespace, Name: in.name})
		}
	}
	return out
}
