package planner

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/format"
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
		brakes := c.Compiler.Allows(format.RolloutBrakes)
		reason, message := globals.PredictStatus(c.Home, c.RolloutOrder, brakes, c.hidesClients(c.after), c.after.State,
			k, time.Now())
		switch {
		case reason != "":
			c.result.Refused.Add(plan.Refusal{Object: ref.String(), Place: c.manifestPositions[ref], Reason: reason,
				Message: message})
		case message != "":
			c.addNote("%s %s", ref, message)
			if r, _, _ := c.after.GlobalRollout(ref.Name); brakes && r != nil && globals.HasRefusalLimit(&r.Newest) {
				c.limitedGlobals = append(c.limitedGlobals, ref)
			}
		}
	}
}

// globalDenials counts, among the sample requests of one Gateway, the requests that are served before the change, and
// how many of these requests global policies deny after the change.
type globalDenials struct{ served, denied int }

func (d *globalDenials) add(before, after explain.Answer) {
	if !slices.ContainsFunc(before.Outcomes, servesContent) {
		return
	}
	d.served++
	// A trace that a global policy denies ends before any other policy.
	if len(after.Outcomes) == 1 && after.Outcomes[0].Status == http.StatusForbidden && len(after.Enforced) > 0 &&
		after.Enforced[len(after.Enforced)-1].Global {
		d.denied++
	}
}

// refuseClosingGlobals refuses the changed global policies of a Gateway if they deny all its sample requests. That also
// finds a policy that leaves open only paths for which the Gateway has no route.
func (c *comparison) refuseClosingGlobals(gateway record.Key) {
	if c.denials.served == 0 || c.denials.denied < c.denials.served {
		return
	}
	for _, a := range c.after.GlobalPolicies(gateway) {
		ref := event.Ref{Kind: a.Policy.Kind, Namespace: a.Policy.Namespace, Name: a.Policy.Name}
		if slices.Contains(c.limitedGlobals, ref) {
			reason, message := globals.DescribeDenial("every sample request that Gateway " + c.gatewayName(gateway) +
				" serves now would be denied")
			c.result.Refused.Add(plan.Refusal{Object: ref.String(), Place: c.manifestPositions[ref], Reason: reason,
				Message: message})
		}
	}
}

// refuseClosedHostnames refuses the changed global policies that would deny every request for a hostname. A rollout
// would not notice that, because it counts the requests of whole Gateways.
func (c *comparison) refuseClosedHostnames(now time.Time) {
	if !c.changesGlobalPolicy {
		return
	}
	closed, every := map[event.Ref][]string{}, func(string) bool { return true }
	for _, cluster := range c.after.Clusters() {
		before := c.readerOf(c.before.State, now).OffersIn(cluster, every)
		for hostname, offers := range c.readerOf(c.after.State, now).OffersIn(cluster, every) {
			for fleet, offer := range offers {
				if f, was := offer.Denial(), before[hostname][fleet]; f != nil && hostname != "" && was != nil &&
					was.Denial() == nil {
					ref := event.Ref{Kind: f.Subject.Kind, Namespace: f.Subject.Namespace, Name: f.Subject.Name}
					closed[ref] = append(closed[ref], hostname)
				}
			}
		}
	}
	for _, ref := range c.limitedGlobals {
		isRefused := slices.ContainsFunc(c.result.Refused.Items,
			func(r plan.Refusal) bool { return r.Object == ref.String() })
		if names := slices.Compact(slices.Sorted(slices.Values(closed[ref]))); len(names) > 0 && !isRefused {
			_, message := globals.DescribeDenial("every request for " + hostnames.ListSome(names) + " would be denied")
			c.result.Refused.Add(plan.Refusal{Object: ref.String(), Place: c.manifestPositions[ref],
				Reason: problems.ReasonDeniedGlobally, Message: message})
		}
	}
}
