package translate

import (
	"fmt"
	"regexp/syntax"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The matches of an AccessPolicy become regular expressions, which count towards the regexBudget of its target.
// Reporting policies have a budget of their own, so that they take nothing from what decides about answers.

const (
	tooManyExpressions = "its matches need more regular expressions than its target has room for: list fewer or " +
		"shorter paths and header values"
	tooManyCopies = tooManyExpressions + ", give the rule fewer matches, or split the route"
)

// guarded is a compiled AccessPolicy with the cost of one copy of its regular expressions.
type guarded struct {
	*feature.Guard
	work int
}

// weigh returns a policy with its cost, and makes it invalid if no target could afford that.
func weigh(g *feature.Guard) guarded {
	out := guarded{Guard: g}
	for _, expr := range g.Expressions {
		// Go's expressions lack \C, which stands for any byte.
		if parsed, err := syntax.Parse(latin1(strings.ReplaceAll(expr, `\C`, ".")), syntax.Perl); err == nil {
			out.work += programSize(parsed)
		}
		out.work += len(expr)
		if out.work > maxRegexWork {
			g.Problems = append(g.Problems, accepted(string(gatewayv1.PolicyReasonInvalid), tooManyExpressions))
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
		out.work = 0 // it does not run
	}
	return out
}

// chargeGuards charges the route for the enforced policies of a rule, and reports whether it can afford them.
func (r *ruleCompiler) chargeGuards(a *action) (ok bool) {
	work, copies := 0, r.copies(a)
	for _, g := range a.guards {
		work, copies = work+g.work, copies+len(g.Paths)
	}
	if r.spec.regexes.spend(work*copies) != nil {
		r.refuse("UnsupportedValue", "AccessPolicy: "+tooManyCopies)
		return false
	}
	return true
}

// chargeListener returns a policy as the record of a Gateway or a ListenerSet lists it. One whose copies the budget
// cannot afford is invalid there.
func (b *regexBudget) chargeListener(g guarded, section string, copies int) record.Attached {
	if b.spend(g.work*copies) == nil {
		return listenerGuard(g.Guard, section)
	}
	invalid := *g.Guard
	invalid.Problems = []record.Problem{accepted(string(gatewayv1.PolicyReasonInvalid), tooManyExpressions)}
	return listenerGuard(&invalid, section)
}
