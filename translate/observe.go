package translate

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Observe makes the compiler call f before it compiles a record, whether or not the result differs.
func (c *Compiler) Observe(f func(record.Key)) { c.before = f }

// Reads returns the objects on which a record depends, whether or not they exist. Where it depends on all objects that
// meet some condition, the result has their kind and namespace, and a name that no object has.
func (c *Compiler) Reads(k record.Key) (out []event.Ref) {
	if r := c.results[k]; r != nil {
		for in := range r.reads.All() {
			kind, _, _ := strings.Cut(in.kind, "/")
			out = append(out, event.Ref{Kind: kind, Namespace: in.namespace, Name: in.name})
		}
	}
	return out
}
