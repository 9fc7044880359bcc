package translate

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// DependsOn reports whether a change to the objects of the given kind and namespace could change, create or delete a
// record. For an endpoints record it ignores policies, because they do not affect endpoints while KeepBackends is on.
func (c *Compiler) DependsOn(k record.Key, place record.Place) bool {
	kind, namespace := place.Split()
	own, near := objectOf(k).kind, namespace == "" || namespace == k.Namespace
	switch {
	case near && kind == own:
		return true
	case k.Kind == record.KindEndpoints:
		return near && kind == "EndpointSlice"
	case kinds.Named(own).Proxied() || own == inputEarlier:
		if near && (kind == kindAccess || kind == kindTrafficPolicy) { // see policiesTargeting
			return true
		}
	}
	if r := c.results[k]; r != nil {
		for in := range r.reads.All() {
			of, _, _ := strings.Cut(in.kind, "/")
			if of == kind && (namespace == "" || in.namespace == "" || in.namespace == namespace) {
				return true
			}
		}
	}
	return false
}
