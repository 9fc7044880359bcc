package planner

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// addGlobalPolicyRollouts adds the rollout records of global policies to the records that the change writes. If there
// are any, it makes the plan cover all clusters.
func (c *change) addGlobalPolicyRollouts(newer map[record.Key]*record.Content) error {
	rollouts, err := globals.Preview(c.Home, c.State, newer, time.Now())
	if err != nil || len(rollouts) == 0 {
		return err
	}
	maps.Copy(newer, rollouts)
	c.changesGlobalPolicy = true
	return nil
}

// noteGlobalPolicies reports where each changed global policy would apply, or why it would not be enforced.
func (c *comparison) noteGlobalPolicies(newer map[record.Key]*record.Content) {
	for _, k := range slices.SortedFunc(maps.Keys(newer), record.Key.Compare) {
		s, _ := c.after.PolicyStatus(k)
		if !s.Global {
			continue
		}
		ref := event.Ref{Kind: s.Object.Kind, Namespace: s.Object.Namespace, Name: s.Object.Name}
		switch reason, message := globals.PredictStatus(c.Home, c.RolloutOrder, c.after.State, k, time.Now()); {
		case reason != "":
			c.result.Refused.Add(plan.Refusal{Object: ref.String(), Place: c.manifestPositions[ref], Reason: reason,
				Message: message})
		case message != "":
			c.addNote("%s %s", ref, message)
		}
	}
}
