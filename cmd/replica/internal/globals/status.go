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
	reasonProgrammed = "Programmed"
	reasonPending    = "Pending"
	reasonStopped    = "Stopped"
	reasonExpired    = "Expired"
	reasonInvalid    = "Invalid"
	reasonNotAllowed = "NotAllowed"
)

// These states of a Gateway never become the reason of the condition.
const (
	stateLeftOut = "LeftOut" // The policy does not apply to the Gateway.
	stateApart   = "Apart"   // see gateway.describeOwnTrouble
)

const wrongAddressesMessage = "The rules are enforced, but the addresses may be wrong at "

const globalFieldMissingMessage = "it has lost the field global (write global: {}, or delete the policy to end it)"

// verdict is a reason with a message. It explains either a policy's Programmed condition, or why one Gateway is
// unprotected.
type verdict struct{ reason, message string }

// AddProgrammedCondition adds the condition Programmed to the status of a global policy, and returns any other status
// unchanged. The result is accurate only on the leader, because only the leader knows all proxies.
func (c *Controller) AddProgrammedCondition(k record.Key, s assemble.PolicyStatus) assemble.PolicyStatus {
	if !s.Global {
		return s
	}
	home := c.Home()
	v, types := verdict{reasonNotAllowed, home.MisplacedMessage()}, []string{"Accepted", reasonProgrammed}
	if p := c.observePolicy(home, s.Object.Name); p.source.key == k {
		v, types = p.describe(time.Now()), []string{reasonProgrammed}
	}
	s.Unserved = new(*s.Unserved)
	s.Unserved.Conditions = slices.Clone(s.Unserved.Conditions)
	for _, typ := range types {
		condition := metav1.Condition{Type: typ, Status: metav1.ConditionFalse, Reason: v.reason,
			Message: assemble.Limit(v.message), ObservedGeneration: s.Object.Generation}
		if v.reason == reasonProgrammed {
			condition.Status = metav1.ConditionTrue
		}
		s.Unserved.Conditions = append(slices.DeleteFunc(s.Unserved.Conditions,
			func(c metav1.Condition) bool { return c.Type == typ }), condition)
	}
	return s
}

// HasRollout reports whether a global policy is subject to a rollout, so that the result of Complete depends on
// proxies.
func (c *Controller) HasRollout(k record.Key, s assemble.PolicyStatus) bool {
	home := c.Home()
	r, _, _ := c.Pipeline.Assembled().GlobalRollout(s.Object.Name)
	return k == home.keyOf(s.Object.Name) || r != nil && r.Source == k
}

// IsSoaking reports whether the Envoys of a policy's current wave run its newest version, so that its rollout goes on
// by itself. The result is accurate only on the leader.
func (c *Controller) IsSoaking(name string) bool {
	p := c.observePolicy(c.Home(), name)
	r, wanted := p.rollout, p.source.validVersion
	return r != nil && wanted != nil && wanted.ID == r.Newest.ID && r.Stopped == "" && len(currentWave(r)) > 0 &&
		isSettled(r, p.gateways, time.Now()) && len(p.firewall.missingIn) == 0
}

// describe returns the policy's Programmed condition, which says whether all selected Gateways are protected.
func (p policy) describe(now time.Time) verdict {
	valid, r := p.source.validVersion, p.rollout
	switch {
	case valid != nil && hasExpired(valid, now):
		return verdict{reasonExpired, "it ended at " + formatExpiry(valid) + ": delete it, or change global.until"}
	case valid == nil && r == nil:
		return verdict{reasonInvalid, "it is invalid, and no version of it is in force"}
	case r == nil && p.atPolicyLimit:
		return verdict{record.ReasonNotEnforced, fmt.Sprintf("%d global policies are in force, which is the limit: "+
			"delete one, or add these checks to one", maxGlobalPolicies)}
	case p.source.withdrawn || valid != nil && (r == nil || valid.ID != r.Newest.ID):
		return verdict{reasonPending, "the leader has not begun to roll this version out"}
	case p.source.namespaceChanged:
		return p.describeLastValidVersion(reasonNotAllowed, "global policies no longer count in this namespace", now)
	case p.source.globalFieldMissing:
		return p.describeLastValidVersion(reasonInvalid, globalFieldMissingMessage, now)
	case valid == nil && p.source.object == r.Newest.Attached.Policy && r.Stopped == "":
		return verdict{reasonInvalid, "it has become invalid without an edit, and stays in force as it was: " +
			p.describeProgress(now).message}
	case valid == nil:
		return p.describeLastValidVersion(reasonInvalid, "this version is invalid", now)
	}
	return p.describeProgress(now)
}

// describeLastValidVersion describes a policy whose last good version is in force.
func (p policy) describeLastValidVersion(reason, why string, now time.Time) verdict {
	form := "%s, so generation %d stays: %s"
	if p.rollout.Stopped != "" {
		form = "%s, and generation %d was stopped: %s"
	}
	return verdict{reason, fmt.Sprintf(form, why, p.rollout.Newest.Attached.Policy.Generation,
		p.describeProgress(now).message)}
}

func formatExpiry(p *record.GlobalPolicy) string {
	return time.Unix(p.Until, 0).UTC().Format(time.RFC3339)
}

// coverage counts the clusters, Gateways and Envoys that the newest version of a policy protects.
type coverage struct {
	// clusters has an entry for each cluster with a Gateway that the policy selects. The value says whether all such
	// Gateways in the cluster are protected.
	clusters                map[string]bool
	protectedEnvoys, envoys int
	clustersLeftOut         []string  // the clusters that the policy does not select, once for each of their Gateways
	gatewaysLeftOut         []string  // the Gateways of the other clusters to which the policy does not apply
	apart                   []string  // the Gateways with troubles of their own, each with its trouble
	wrongAddresses          []string  // the protected Gateways whose Service hides client addresses, each with a remedy
	rewritingRoutes         int       // routes of the selected Gateways that rewrite paths
	eastWestGateways        []string  // Gateways with an east-west listener that the policy's selectors match
	unprotectedReasons      []verdict // why Gateways are unprotected, most severe first
}

func measureCoverage(r *record.GlobalRollout, all []gateway, now time.Time) coverage {
	c := coverage{clusters: map[string]bool{}}
	for _, g := range all {
		if g.EastWest && g.IsSelectedBy(&r.Newest) {
			c.eastWestGateways = append(c.eastWestGateways, g.Fleet)
		}
		protected, why := protectedEnvoys(r, g, now)
		switch {
		case why == nil:
			if hidden := g.whyAddressesHidden(&r.Newest); hidden != "" {
				c.wrongAddresses = append(c.wrongAddresses, "Gateway "+g.Fleet+": "+hidden)
			}
		case why.reason == stateApart:
			c.apart = append(c.apart, "Gateway "+g.Fleet+": "+why.message)
			continue
		case why.reason == stateLeftOut && assemble.SelectsCluster(&r.Newest, g.Cluster, g.ClusterLabels):
			c.gatewaysLeftOut = append(c.gatewaysLeftOut, "Gateway "+g.Fleet)
			continue
		case why.reason == stateLeftOut:
			c.clustersLeftOut = append(c.clustersLeftOut, "cluster "+g.Cluster)
			continue
		}
		c.rewritingRoutes += g.Rewriting
		c.protectedEnvoys, c.envoys = c.protectedEnvoys+protected, c.envoys+g.acks.Counted
		whole, seen := c.clusters[g.Cluster]
		c.clusters[g.Cluster] = (whole || !seen) && why == nil
		if why != nil && why.message != "" {
			c.unprotectedReasons = append(c.unprotectedReasons, verdict{why.reason,
				"Gateway " + g.Fleet + ": " + why.message})
		}
	}
	gravity := []string{reasonStopped, record.ReasonNotEnforced, reasonPending}
	slices.SortStableFunc(c.unprotectedReasons, func(a, b verdict) int {
		return slices.Index(gravity, a.reason) - slices.Index(gravity, b.reason)
	})
	return c
}

// protectedEnvoys returns how many Envoys of a Gateway enforce the newest policy version, and why the Gateway is not
// fully protected. That reason is nil if the Gateway is fully protected. The reason has no message if the rollout has
// merely not reached the Gateway's cluster yet.
func protectedEnvoys(r *record.GlobalRollout, g gateway, now time.Time) (envoys int, why *verdict) {
	wrongInput := g.WrongInput(r.Newest.Attached.Guard, false)
	switch rejection, trouble := g.describeRejection(), g.describeOwnTrouble(now); {
	case r.Failed[g.Fleet] != "":
		return 0, &verdict{reasonStopped, r.Failed[g.Fleet] + ", so it has gone back"}
	case !g.isSubjectTo(&r.Newest):
		return 0, &verdict{stateLeftOut, describeExclusion(&r.Newest, g)}
	case r.Stopped != "" && idOf(r.VersionOf(g.Cluster, g.Fleet)) != r.Newest.ID:
		return 0, &verdict{reasonStopped, "it lacks this version, whose rollout was stopped"}
	case trouble != "":
		return 0, &verdict{stateApart, trouble}
	case !sameChecks(r.VersionOf(g.Cluster, g.Fleet), &r.Newest, g):
		return 0, &verdict{reason: reasonPending}
	case g.Outdated:
		return 0, &verdict{record.ReasonNotEnforced, "its Envoys run an earlier version of it: see its status"}
	case rejection != "":
		return g.countUpToDateProxies(), &verdict{record.ReasonNotEnforced, rejection}
	case g.acks.Counted == 0:
		return 0, &verdict{reasonPending, "none of its Envoys is connected"}
	case g.countUpToDateProxies() < g.acks.Counted:
		return g.countUpToDateProxies(), &verdict{reasonPending, fmt.Sprintf("%d of %d Envoys have not acknowledged it",
			g.acks.Counted-g.countUpToDateProxies(), g.acks.Counted)}
	case wrongInput != "":
		return 0, &verdict{record.ReasonNotEnforced, wrongInput}
	case r.Newest.Attached.Guard.Quota && g.HTTP && !g.CountsGlobally:
		return 0, &verdict{record.ReasonNotEnforced, "each Envoy counts on its own, for lack of a rate limit service"}
	case g.Datagrams && r.Newest.Attached.Guard.Addresses != nil:
		return 0, &verdict{record.ReasonNotEnforced, "its UDP listeners stay open, since they cannot check addresses"}
	}
	return g.acks.Counted, nil
}

// describeExclusion says why a version does not apply to a Gateway.
func describeExclusion(p *record.GlobalPolicy, g gateway) string {
	switch {
	case !assemble.SelectsCluster(p, g.Cluster, g.ClusterLabels):
		return describeClusterExclusion(p)
	case !g.IsSelectedBy(p):
		return "its labels do not match gatewaySelector " + p.Gateways
	}
	return "it has no HTTP or HTTPS listener, and the policy has no addresses"
}

func describeClusterExclusion(p *record.GlobalPolicy) string {
	return "the cluster's labels do not match clusterSelector " + p.Clusters
}

// describeStop describes a rollout that has ended early.
func describeStop(r *record.GlobalRollout) verdict {
	passed := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Before)),
		func(name string) bool { return r.Before[name] != r.Newest.ID })
	isInForce := func(id string) bool { return earlierVersion(r, id) != nil }
	result := "no version is in force"
	switch {
	case len(passed) > 0:
		result = "it stays only in the clusters that passed their wave: " + joinAtMost(passed, ", ", 50)
	case slices.ContainsFunc(slices.Collect(maps.Values(r.Before)), isInForce):
		result = "every Gateway has the version from before"
	}
	return verdict{reasonStopped, r.Stopped + ", so " + result + ". " + adviseOnRefusals(r) +
		". To try again, edit the policy"}
}

// describeProgress describes how far the policy's newest version has been rolled out, and which Gateways it does not
// protect.
func (p policy) describeProgress(now time.Time) verdict {
	if p.rollout.Stopped != "" {
		return describeStop(p.rollout)
	}
	r, c := p.rollout, measureCoverage(p.rollout, p.gateways, now)
	for _, cluster := range p.unreadClusters {
		c.clusters[cluster] = false
		c.unprotectedReasons = append(c.unprotectedReasons, verdict{reasonPending,
			"cluster " + cluster + " has not been read yet"})
	}
	reason, parts := "", []string{c.summary(r)}
	switch {
	case len(c.clusters) > 0:
	case len(c.apart) > 0:
		reason = reasonPending
	default:
		parts[0] = "this version applies to no Gateway, so the earlier one is being withdrawn"
	}
	if len(c.unprotectedReasons) > 0 {
		var each []string
		for _, l := range c.unprotectedReasons {
			each = append(each, l.message)
		}
		reason, parts = c.unprotectedReasons[0].reason, append(parts, "Not protected: "+joinAtMost(each, "; ", 10))
	}
	if len(c.wrongAddresses) > 0 {
		parts = append(parts, wrongAddressesMessage+joinAtMost(c.wrongAddresses, "; ", 10))
	}
	if len(c.apart) > 0 {
		parts = append(parts, "Counted apart: "+joinAtMost(c.apart, "; ", 10))
	}
	switch wave := currentWave(r); {
	case len(wave) == 1:
		reason, parts = cmp.Or(reason, reasonPending), append(parts, "Cluster "+wave[0]+" has its turn")
	case len(wave) > 1:
		reason = cmp.Or(reason, reasonPending)
		parts = append(parts, "Clusters "+joinAtMost(wave, ", ", 20)+" have their turn")
	}
	if missing := p.firewall.missingIn; len(missing) > 0 {
		parts = append(parts, "The rollout goes on once Envoys can reach the firewall in "+describeClusters(missing))
	}
	if len(r.Waiting) > 0 {
		reason, parts = cmp.Or(reason, reasonPending), append(parts, "Waiting: "+joinAtMost(r.Waiting, ", ", 50))
	}
	hasRefused := func(g gateway) bool { return slices.Contains(r.Refusing, g.Fleet) && !g.hasCrashes(1, time.Time{}) }
	if slices.ContainsFunc(p.gateways, hasRefused) {
		parts = append(parts, adviseOnRefusals(r))
	}
	if reason == reasonStopped {
		parts = append(parts, "To try again, edit the policy")
	}
	if reason == "" && len(c.wrongAddresses) > 0 {
		reason = record.ReasonNotEnforced
	}
	if reason == "" && len(c.clusters) == 0 {
		return verdict{assemble.ReasonNotServed, "it applies to no Gateway: check its selectors against the labels " +
			"of the clusters and Gateways"}
	}
	return verdict{cmp.Or(reason, reasonProgrammed), strings.Join(parts, ". ")}
}

func (c coverage) summary(r *record.GlobalRollout) string {
	p, verb := &r.Newest, "enforced"
	if p.Attached.Guard.Reports {
		verb = "reporting only,"
	}
	whole := slices.DeleteFunc(slices.Collect(maps.Values(c.clusters)), func(protected bool) bool { return !protected })
	text := fmt.Sprintf("%s in %d of %d clusters, by %d of %d Envoys", verb, len(whole), len(c.clusters),
		c.protectedEnvoys, c.envoys)
	if c.protectedEnvoys == 0 {
		text = "no Envoy is known to have this version"
	}
	if p.Until != 0 {
		text += ", until " + formatExpiry(p)
	}
	if r.Requests > 0 {
		text += ". In its rollout it refused " + ofRequests.describeShare(r.Refused, r.Requests)
	}
	if r.Uncounted > 0 {
		text += fmt.Sprintf(". Envoys whose refusals could not be counted: %d", r.Uncounted)
	}
	if leftOut := slices.Concat(slices.Compact(c.clustersLeftOut), c.gatewaysLeftOut); len(leftOut) > 0 {
		text += ". It leaves out " + joinAtMost(leftOut, ", ", 10)
	}
	hasPaths := func(r record.AccessRule) bool { return len(r.Paths) > 0 }
	if c.rewritingRoutes > 0 && slices.ContainsFunc(p.Attached.Guard.Rules, hasPaths) {
		text += fmt.Sprintf(". Routes that rewrite paths after its rules: %d", c.rewritingRoutes)
	}
	if h := p.Attached.Guard.Headers; h != nil && len(h.Reads) > 0 {
		text += ". It sees headers as clients send them, before authentication sets any"
	}
	if len(c.eastWestGateways) > 0 {
		text += ". It does not apply to the east-west listeners of " + joinAtMost(c.eastWestGateways, ", ", 10)
	}
	return text
}

// joinAtMost joins at most the given number of texts, and appends "and N more" for the rest.
func joinAtMost(texts []string, separator string, most int) string {
	if len(texts) <= most {
		return strings.Join(texts, separator)
	}
	return fmt.Sprintf("%s%sand %d more", strings.Join(texts[:most], separator), separator, len(texts)-most)
}
