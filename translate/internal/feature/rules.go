package feature

import (
	"fmt"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// matchedRuleFlag holds the index of the first rule that matches a request, or noRuleMatched.
var matchedRuleFlag = newFlag(refusal.RuleFlag)

const noRuleMatched = refusal.NoRule

// addAccessRules adds filters that find the first of the policy's rules that matches a request, and respond with 403
// unless that rule's action is Allow.
func addAccessRules(g *AccessPolicyCompiler) error {
	if len(g.Spec.Rules) == 0 {
		return nil
	}
	numbers := map[string]condition{noRuleMatched: always()}
	var allowing, texts []string
	for i, rule := range g.Spec.Rules {
		allows := rule.Action == v1alpha1.ActionAllow
		if !allows && rule.Action != v1alpha1.ActionDeny {
			return fmt.Errorf("entry %d: action is %q: write Allow or Deny", i, rule.Action)
		}
		if rule.Match == nil && i < len(g.Spec.Rules)-1 {
			return fmt.Errorf("entry %d has no match and takes all requests, so the rules after it are never "+
				"reached: put it last", i)
		}
		c, text, err := g.compileMatch(rule.Match, matchMode(!allows))
		if err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		number := fmt.Sprintf("%03d", i)
		numbers[number] = c
		if allows {
			allowing = append(allowing, number)
		} else {
			g.reportUnless(fmt.Sprintf("rules[%d]", i), not(matchedRuleFlag.hasValue(number)))
		}
		texts = append(texts, strings.ToLower(string(rule.Action))+" "+text)
		g.Rules = append(g.Rules, g.newAccessRule(allows, c, rule.Match, ""))
	}
	if len(allowing) == 0 {
		g.addNotice("rules", "no rule has the action Allow, so all requests are denied: to allow the requests that "+
			"no rule denies, end the list with {action: Allow}")
	}
	g.describeSetting("rules", strings.Join(texts, "; "))
	g.addFilters(g.flagSetterForUserConditions(matchedRuleFlag, numbers))
	g.requireAll("rules", matchedRuleFlag.hasValue(allowing...))
	return nil
}
