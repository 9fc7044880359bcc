package globals

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The reasons of the condition Programmed.
const (
	programmed = "Programmed"
	pending    = "Pending"
	stopped    = "Stopped"
	expired    = "Expired"
	invalid    = "Invalid"
	notAllowed = "NotAllowed"
)

const lacksGlobal = "it has lost the field global (write global: {}, or delete the policy to end it)"

// verdict is the condition Programmed, or why one Gateway is not protected.
type verdict struct{ reason, message string }

// Complete adds the condition Programmed to the status of a global policy, and returns any other status unchanged. Only
// the leader knows all proxies.
func (c *Controller) Complete(k record.Key, s assemble.PolicyStatus) assemble.PolicyStatus {
	if !s.Global {
		return s
	}
	home := c.Home()
	v, types := verdict{notAllowed, home.Misplaced()}, []string{"Accepted", programmed}
	if p := c.observe(home, s.Object.Name); p.source.key == k {
		v, types = p.describe(time.Now()), []string{programmed}
	}
	s.Unserved = new(*s.Unserved)
	s.Unserved.Conditions = slices.Clone(s.Unserved.Conditions)
	for _, typ := range types {
		condition := metav1.Condition{Type: typ, Status: metav1.ConditionFalse, Reason: v.reason,
			Message: assemble.Limit(v.message), ObservedGeneration: s.Object.Generation}
		if v.reason == programmed {
			condition.Status = metav1.ConditionTrue
		}
		s.Unserved.Conditions = append(slices.DeleteFunc(s.Unserved.Conditions,
			func(c metav1.Condition) bool { return c.Type == typ }), condition)
	}
	return s
}

// RollsOut reports whether the result of Complete for a global policy depends on proxies.
func (c *Controller) RollsOut(k record.Key, s assemble.PolicyStatus) bool {
	home := c.Home()
	r, _, _ := c.Pipeline.Assembled().GlobalRollout(s.Object.Name)
	return k == home.keyOf(s.Object.Name) || r != nil && r.Source == k
}

// describe says whether all are protected.
func (p policy) describe(now time.Time) verdict {
	valid, r := p.source.valid, p.rollout
	switch {
	case valid != nil && hasEnded(valid, now):
		return verdict{expired, "it ended at " + endOf(valid) + ": delete it, or change global.until"}
	case valid == nil && r == nil:
		return verdict{invalid, "it is invalid, and no version of it is in force"}
	case r == nil && p.crowded:
		return verdict{record.ReasonNotEnforced, fmt.Sprintf("%d global policies are in force, which is the limit: "+
			"delete one, or add these checks to one", maxPolicies)}
	case p.source.withdrawn || valid != nil && (r == nil || valid.ID != r.Newest.ID):
		return verdict{pending, "the leader has not begun to roll this version out"}
	case p.source.moved:
		return p.stays(notAllowed, "global policies no longer count in this namespace")
	case p.source.emptied:
		return p.stays(invalid, lacksGlobal)
	case valid == nil:
		return p.stays(invalid, "this version is invalid")
	}
	return p.progress()
}

// stays describes a policy whose last good version is in force.
func (p policy) stays(reason, why string) verdict {
	return verdict{reason, fmt.Sprintf("%s, so generation %d stays: %s", why, p.rollout.Newest.Attached.Policy.Generation,
		p.progress().message)}
}

func endOf(p *record.GlobalPolicy) string { return time.Unix(p.Until, 0).UTC().Format(time.RFC3339) }

// census counts what the newest version of a rollout protects.
type census struct {
	clusters          map[string]bool // those with a selected Gateway: whether all of these are protected
	protected, envoys int
	unselected        int       // Gateways
	rewriting         int       // routes of the selected Gateways that rewrite paths
	eastWest          []string  // Gateways with an east-west listener that the policy's selectors match
	lapses            []verdict // the gravest first
}

func count(r *record.GlobalRollout, all []gateway) census {
	c := census{clusters: map[string]bool{}}
	for _, g := range all {
		if g.EastWest && g.IsSelectedBy(&r.Newest) {
			c.eastWest = append(c.eastWest, g.Fleet)
		}
		if !g.isGuardedBy(&r.Newest) && r.Failed[g.Fleet] == "" {
			c.unselected++
			continue
		}
		c.rewriting += g.Rewriting
		protected, why := protection(r, g)
		c.protected, c.envoys = c.protected+protected, c.envoys+g.acks.Counted
		whole, seen := c.clusters[g.Cluster]
		c.clusters[g.Cluster] = (whole || !seen) && why == nil
		if why != nil && why.message != "" {
			c.lapses = append(c.lapses, verdict{why.reason, "Gateway " + g.Fleet + ": " + why.message})
		}
	}
	gravity := []string{stopped, record.ReasonNotEnforced, pending}
	slices.SortStableFunc(c.lapses, func(a, b verdict) int {
		return slices.Index(gravity, a.reason) - slices.Index(gravity, b.reason)
	})
	return c
}

// protection returns how many Envoys of a Gateway run the newest version, and why that is not enough, nil = it is. A
// Gateway that only waits for its turn has no message.
func protection(r *record.GlobalRollout, g gateway) (envoys int, why *verdict) {
	wrongInput := g.WrongInput(r.Newest.Attached.Guard, g.behindService)
	switch rejection := g.rejection(); {
	case r.Failed[g.Fleet] != "":
		return 0, &verdict{stopped, r.Failed[g.Fleet] + ", so it has gone back"}
	case !sameChecks(r.VersionOf(g.Cluster, g.Fleet), &r.Newest, g):
		return 0, &verdict{reason: pending}
	case g.Outdated:
		return 0, &verdict{record.ReasonNotEnforced, "its Envoys run an earlier version of it: see its status"}
	case rejection != "":
		return g.current(), &verdict{record.ReasonNotEnforced, rejection}
	case g.acks.Counted == 0 && !g.provisioned:
		return 0, &verdict{pending, "none of its Envoys is connected"}
	case g.current() < g.acks.Counted:
		return g.current(), &verdict{pending, g.lag()}
	case wrongInput != "":
		return 0, &verdict{record.ReasonNotEnforced, wrongInput}
	case r.Newest.Attached.Guard.Quota && g.HTTP && !g.CountsGlobally:
		return 0, &verdict{record.ReasonNotEnforced, "each Envoy counts on its own, for lack of a rate limit service"}
	case g.Datagrams && r.Newest.Attached.Guard.Addresses != nil:
		return 0, &verdict{record.ReasonNotEnforced, "its UDP listeners stay open, since they cannot check addresses"}
	}
	return g.acks.Counted, nil
}

// progress describes the rollout of a version.
func (p policy) progress() verdict {
	r, c := p.rollout, count(p.rollout, p.gateways)
	for _, cluster := range p.unread {
		c.clusters[cluster] = false
		c.lapses = append(c.lapses, verdict{pending, "cluster " + cluster + " has not been read yet"})
	}
	reason, parts := "", []string{c.summary(&r.Newest)}
	if len(c.clusters) == 0 {
		parts[0] = "this version applies to no Gateway, so the earlier one is being withdrawn"
	}
	if len(c.lapses) > 0 {
		var each []string
		for _, l := range c.lapses {
			each = append(each, l.message)
		}
		reason, parts = c.lapses[0].reason, append(parts, "Not protected: "+some(each, "; ", 10))
	}
	if turn := turnOf(r); turn != "" {
		reason, parts = cmp.Or(reason, pending), append(parts, "Cluster "+turn+" has its turn")
	}
	if len(r.Waiting) > 0 {
		reason, parts = cmp.Or(reason, pending), append(parts, "Waiting: "+some(r.Waiting, ", ", 50))
	}
	if reason == stopped {
		parts = append(parts, "To try again, edit the policy")
	}
	if reason == "" && len(c.clusters) == 0 {
		return verdict{assemble.ReasonNotServed, "it applies to no Gateway: check its selectors against the labels " +
			"of the clusters and Gateways"}
	}
	return verdict{cmp.Or(reason, programmed), strings.Join(parts, ". ")}
}

func (c census) summary(p *record.GlobalPolicy) string {
	verb := "enforced"
	if p.Attached.Guard.Reports {
		verb = "reporting only,"
	}
	whole := slices.DeleteFunc(slices.Collect(maps.Values(c.clusters)), func(protected bool) bool { return !protected })
	text := fmt.Sprintf("%s in %d of %d clusters, by %d of %d Envoys", verb, len(whole), len(c.clusters), c.protected,
		c.envoys)
	if p.Until != 0 {
		text += ", until " + endOf(p)
	}
	if c.unselected > 0 {
		text += fmt.Sprintf(". Gateways that it does not apply to: %d", c.unselected)
	}
	hasPaths := func(r record.AccessRule) bool { return len(r.Paths) > 0 }
	if c.rewriting > 0 && slices.ContainsFunc(p.Attached.Guard.Rules, hasPaths) {
		text += fmt.Sprintf(". Routes that rewrite paths after its rules: %d", c.rewriting)
	}
	if h := p.Attached.Guard.Headers; h != nil && len(h.Reads) > 0 {
		text += ". It sees headers as clients send them, before authentication sets any"
	}
	if len(c.eastWest) > 0 {
		text += ". It does not apply to the east-west listeners of " + some(c.eastWest, ", ", 10)
	}
	return text
}

// some joins the first texts, and counts the others.
func some(texts []string, separator string, most int) string {
	if len(texts) <= most {
		return strings.Join(texts, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(texts[:most], separator), separator, len(texts)-most)
}
