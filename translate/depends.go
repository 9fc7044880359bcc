package translate

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// DependsOn reports whether other objects of a kind could give a record another content, or decide whether it exists.
// For endpoints it leaves out policies, which KeepBackends makes irrelevant.
func (c *Compiler) DependsOn(k record.Key, kind string) bool {
	own := objectOf(k).kind
	switch {
	case kind == own:
		return true
	case k.Kind == record.KindEndpoints:
		return kind == "EndpointSlice"
	case (kind == kindAccess || kind == kindTrafficPolicy) && (kinds.Named(own).Proxied() || own == inputEarlier):
		return true // see ownPolicies
	}
	if r := c.results[k]; r != nil {
		for in := range r.reads.All() {
			if of, _, _ := strings.Cut(in.kind, "/"); of == kind {
				return true
			}
		}
	}
	return false
}
