package explain

import (
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Selector is an entry of an enforced AccessPolicy that selects requests: a rule, a skipAuthentication entry or a rate
// limit. A policy's rate limits are listed only if at least one of them is restricted to matching requests.
type Selector struct {
	*record.AccessRule
	Policy string // as Policy.String returns it
	Field  string // rules, skipAuthentication or rateLimits
	// Met means that the request matches the selector's path, method and headers. The selector may still require
	// addresses and claims.
	Met bool
}

// addSelectors adds the selectors of the global policies and of the given policies to the answer, unless the answer
// already has selectors.
func (t *trace) addSelectors(policies []assemble.Applied, q Request) {
	if t.answer.Selectors != nil {
		return
	}
	j := conditionEvaluator{Request: q}
	for _, a := range append(t.state.GlobalPolicies(t.gateway), policies...) {
		if !a.Enforces() || a.ReplacedBy != nil {
			continue
		}
		add := func(field string, all []record.AccessRule) {
			for i := range all {
				t.answer.Selectors = append(t.answer.Selectors, Selector{AccessRule: &all[i], Field: field,
					Policy: objectName(a.Policy.Kind, a.Policy.Namespace, a.Policy.Name),
					Met:    j.evalMarshalled(all[i].When) != no})
			}
		}
		add("rules", a.Guard.Rules)
		add("skipAuthentication", a.Guard.Exceptions)
		add("rateLimits", a.Guard.Limits)
	}
}
