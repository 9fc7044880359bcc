package translate

import "github.com/fleetgate/fleetgate/translate/record"

// Observe makes the compiler call f before it compiles a record, whether or not the result differs.
func (c *Compiler) Observe(f func(record.Key)) { c.before = f }
