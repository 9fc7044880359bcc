package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// usesAuthServer reports whether an object has forward authentication or an ExternalAuth filter.
func usesAuthServer(_ recordSource, _ record.Key, value any) bool {
	return slices.ContainsFunc(backendsIn(value), func(k record.Key) bool { return k.Role() != "" })
}

// backendsIn returns the backends of a record's rules, filters and policies. It also returns the keys of the policies'
// credentials.
func backendsIn(value any) (out []record.Key) {
	if r, ok := value.(*record.Route); ok {
		for _, rule := range r.Rules {
			for _, m := range rule.Matches {
				out = append(out, m.Backends...)
			}
		}
	}
	for _, l := range record.AsGateway(value).Listeners {
		for i := 0; l.Filters != nil && i < len(l.Filters.Run); i++ {
			out = append(out, l.Filters.Run[i].Backend)
		}
	}
	for _, a := range record.PoliciesIn(value) {
		if a.Guard != nil {
			out = append(out, a.Guard.Refs...)
		}
	}
	return out
}
