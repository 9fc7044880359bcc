package translate

import (
	"fmt"
	"regexp/syntax"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/re2"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The matches of an AccessPolicy become regular expressions, which count towards the regexBudget of the policy's
// target. Policies in Report mode have a separate budget. Otherwise they could leave no room for enforced policies or
// route matches, and so change responses.

const (
	msgTooManyRegexes = "its matches need more regular expressions than its target has room for: list fewer or " +
		"shorter paths and header values"
	msgTooManyRegexCopies = msgTooManyRegexes + ", give the rule fewer matches, or split the route"
)

// guarded is a compiled AccessPolicy with the cost of one copy of its regular expressions.
type guarded struct {
	*feature.AccessPolicyCompiler
	regexCost int
}

// withRegexCost computes the cost of a policy's regular expressions. It marks the policy invalid if the cost is so high
// that no target could afford it.
func withRegexCost(g *feature.AccessPolicyCompiler) guarded {
	out := guarded{AccessPolicyCompiler: g}
	for _, expr := range g.Expressions {
		if parsed, err := syntax.Parse(latin1(re2.ForGo(expr)), syntax.Perl); err == nil {
			out.regexCost += programSize(parsed)
		}
		out.regexCost += len(expr)
		if out.regexCost > maxRegexWork {
			g.Problems = append(g.Problems, accepted(string(gatewayv1.PolicyReasonInvalid), msgTooManyRegexes))
			break
		}
	}
	matches := record.Guard{Rules: g.Rules, Exceptions: g.Exceptions, Limits: g.Limits, Trial: g.Trial}
	if n := matches.Scans(); n > record.MaxScans && g.Allows(format.RequestBudgets) {
		why := fmt.Sprintf("its matches could cost a request %d scans of a path or header, and the limit is %d: use "+
			"fewer conditions", n, record.MaxScans)
		g.Problems = append(g.Problems, accepted(string(gatewayv1.PolicyReasonInvalid), why))
	}
	if len(g.Problems) > 0 {
		out.regexCost = 0 // An invalid policy does not run.
	}
	return out
}

// chargeGuards charges the regular expressions of a rule's enforced policies to the route's budget, and reports whether
// they fit.
func (r *ruleCompiler) chargeGuards(a *action) (ok bool) {
	work, copies := 0, r.envoyRouteCount(a)
	for _, g := range a.guards {
		work, copies = work+g.regexCost, copies+len(g.Paths)
	}
	if r.spec.regexes.spend(work*copies) != nil {
		r.refuse("UnsupportedValue", "AccessPolicy: "+msgTooManyRegexCopies)
		return false
	}
	return true
}

// chargeListenerPolicy charges the regular expressions of an AccessPolicy to the budget, once for each of the given
// number of copies. It returns the policy's entry for the record of a Gateway or a ListenerSet. If the budget is
// exceeded, the entry marks the policy as invalid.
func (b *regexBudget) chargeListenerPolicy(g guarded, section string, copies int) record.Attached {
	if b.spend(g.regexCost*copies) == nil {
		return listenerAccessEntry(g.AccessPolicyCompiler, section)
	}
	invalid := *g.AccessPolicyCompiler
	invalid.Problems = []record.Problem{accepted(string(gatewayv1.PolicyReasonInvalid), msgTooManyRegexes)}
	return listenerAccessEntry(&invalid, section)
}
