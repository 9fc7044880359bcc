package explain

import (
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Selector is a rule, an exception or a limit of an enforced AccessPolicy. The limits of a policy are listed
// only if one of them has a match.
type Selector struct {
	*record.AccessRule
	Policy string // as Policy.String returns it
	Field  string // rules, skipAuthentication or rateLimits
	// Met means that the request has its path, method and headers. It may still ask for addresses and claims.
	Met bool
}

// listSelectors adds the selectors of the global policies and some others to the answer, unless it has them already.
func (t *trace) listSelectors(policies []assemble.Applied, q Request) {
	if t.answer.Selectors != nil {
		return
	}
	j := judge{Request: q}
	for _, a := range append(t.state.GlobalPolicies(t.gateway), policies...) {
		if !a.Enforces() || a.ReplacedBy != nil {
			continue
		}
		add := func(field string, all []record.AccessRule) {
			for i := range all {
				t.answer.Selectors = append(t.answer.Selectors, Selector{AccessRule: &all[i], Field: field,
					Policy: objectName(a.Policy.Kind, a.Policy.Namespace, a.Policy.Name),
					Met:    j.decide(all[i].When) != no})
			}
		}
		add("rules", a.Guard.Rules)
		add("skipAuthentication", a.Guard.Exceptions)
		add("rateLimits", a.Guard.Limits)
	}
}
