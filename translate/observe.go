package translate

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Observe makes the compiler call f each time before it compiles a record, even if the record does not change.
func (c *Compiler) Observe(f func(record.Key)) { c.before = f }

// Reads returns the objects that a record depends on, whether or not they exist. A dependency on all objects that meet
// a condition appears as a Ref with their kind and namespace, and with a name that no object has.
func (c *Compiler) Reads(k record.Key) (out []event.Ref) {
	if r := c.results[k]; r != nil {
		for in := range r.reads.All() {
			kind, _, _ := strings.Cut(in.kind, "/")
			out = append(out, event.Ref{Kind: kind, Namespace: in.namespace, Name: in.name})
		}
	}
	return out
}
