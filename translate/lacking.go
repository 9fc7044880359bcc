package translate

import "github.com/fleetgate/fleetgate/translate/record"

// Lacking returns the keys of referenced records that the compiler has no content for. These are the endpoints of
// backends without EndpointSlices, and the records whose objects make the compiler panic.
func (c *Compiler) Lacking() (out []record.Key) {
	for k := range c.wanted {
		if _, ok := c.Record(k); !ok {
			out = append(out, k)
		}
	}
	return out
}

// Wants reports whether a record is compiled because other records refer to it.
func (c *Compiler) Wants(k record.Key) bool { return c.wanted[k] > 0 }
