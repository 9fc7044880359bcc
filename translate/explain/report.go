package explain

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// noteReportOnlyResult adds a note on what a policy in Report mode would do with a request if it were enforced.
func (t *trace) noteReportOnlyResult(a assemble.Applied, q Request) {
	trial := a.Guard.Trial
	if trial == nil || t.isL4 {
		return
	}
	a.Guard = &record.Guard{Addresses: trial.Addresses, Rules: trial.Rules, Anonymous: trial.Anonymous,
		Limits: trial.Limits}
	a.Settings = slices.Clone(a.Settings)
	for i, s := range a.Settings {
		a.Settings[i].Field = strings.TrimPrefix(s.Field, "report.")
	}
	enforced, name := &trace{client: t.client}, policyOf(a).String()
	if refusal := enforced.checkPolicies([]assemble.Applied{a}, q); refusal != "" {
		t.addNote(name + " only reports, and would refuse the request: " + refusal)
	} else if requires := enforced.answer.Requires; len(requires) > 0 {
		t.addNote(name + " only reports, and would admit the request " + describeRequirements(requires, fromFlagHint))
	}
}
