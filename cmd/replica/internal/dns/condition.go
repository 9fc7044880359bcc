// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/probe"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A verdict says whether a Gateway's addresses are published in DNS for a hostname, and if not, why. A verdict never
// names another member cluster, because it appears in route statuses, which the users of the Gateway's cluster can
// read.
type verdict struct{ reason, message string }

var (
	verdictPublished    = verdict{"Published", "the name servers answer with the address of this Gateway"}
	verdictWritten      = verdict{"Written", "its DNSEndpoint has the address of this Gateway; no name server is asked"}
	verdictNotInZoneYet = verdict{"Pending", "the name servers do not answer with the address of this Gateway yet"}
	verdictNotInZone    = verdict{"NotInZone", "its DNSEndpoint has the address of this Gateway, but the name servers " +
		"do not answer with it: the operator of Fleetgate sees why in fleetgate status"}
	verdictWithdrawn = verdict{"Withdrawn", "the address of this Gateway has not answered the replicas, so it is " +
		"left out"}
	verdictDrained      = verdict{"Drained", "this cluster is drained, so its address is left out"}
	verdictCNAMEStandby = verdict{"Standby", "a CNAME cannot stand beside another record, so this Gateway is left out " +
		"while another one serves"}
	verdictStandby    = verdict{"Standby", "this Gateway is a standby, so it is left out while another one serves"}
	verdictRecovering = verdict{"Withdrawn", "this Gateway is left out until it has passed its probe for a while"}
	verdictUndecided  = verdict{"Pending",
		"the leader has not checked its records yet; see fleetgate status if this lasts"}
	verdictNotWritten = verdict{"Pending", "its DNSEndpoint is not written yet; see fleetgate status if this lasts"}
	verdictNotReady   = verdict{"Pending", "not all Envoys of this Gateway are ready, reachable and up to date"}
	verdictNotServed  = verdict{"NotServed", "no valid route and listener serve it; see their conditions"}
	verdictNoAddress  = verdict{"NoAddress",
		"the Gateway has no address that may be published: give it a load balancer"}
	verdictTooLong = verdict{"InvalidHostname", "it is too long for DNS: a label may have 63 characters, the name " +
		"236, and a wildcard 228"}
	verdictDomainNotConfigured = verdict{"NotConfigured", "the leader's --dns-domains lacks its domain, so its records " +
		"are left as they are: ask the operator of Fleetgate to add it"}
)

// verdictNotAllowed returns the verdict for a Gateway that may not publish a hostname. The message includes
// Fleetgate's name for the cluster, because the user may know the cluster under another name, such as its kubeconfig
// context.
func verdictNotAllowed(fleet string) verdict {
	return verdict{"NotAllowed", "the Gateway " + fleet + " may not publish it, or a domain that it covers: " +
		"use another hostname, or ask the operator of Fleetgate to change --dns-domains"}
}

// harmlessVerdicts lists the verdicts that need no action by the user, in order of increasing severity. All other
// verdicts are more severe. For a route with several hostnames, the most severe verdict is reported.
var harmlessVerdicts = []verdict{verdictPublished, verdictWritten, verdictCNAMEStandby, verdictStandby, verdictDrained,
	verdictNotInZoneYet, verdictNotWritten, verdictNotReady, verdictUndecided}

func (v verdict) severity() int {
	if i := slices.Index(harmlessVerdicts, v); i >= 0 {
		return i
	}
	return len(harmlessVerdicts)
}

func (v verdict) status() metav1.ConditionStatus {
	switch v {
	case verdictPublished, verdictWritten, verdictCNAMEStandby, verdictStandby, verdictDrained:
		return metav1.ConditionTrue
	case verdictUndecided:
		return metav1.ConditionUnknown
	}
	return metav1.ConditionFalse
}

// checkHostname returns the verdict that explains why a Gateway can never publish a hostname in DNS. It returns
// the zero verdict if publishing is possible.
func (s *Settings) checkHostname(fleet, hostname string) verdict {
	switch {
	case s.domainOf(hostname) == "":
		return verdictDomainNotConfigured
	case !s.mayPublish(fleet, hostname):
		return verdictNotAllowed(fleet)
	case isTooLong(hostname):
		return verdictTooLong
	}
	return verdict{}
}

// zoneVerdict returns the verdict for a Gateway whose addresses are in a hostname's DNSEndpoint.
func (t *table) zoneVerdict(h *host, addresses []string) verdict {
	switch z := &h.zone; {
	case !t.asksZone():
		return verdictWritten
	case z.confirms(addresses):
		return verdictPublished
	case z.inherited:
		return verdictUndecided
	case z.isOverdue(t.now):
		return verdictNotInZone
	}
	return verdictNotInZoneYet
}

// The reasons for which a Gateway is left out after a comparison with the others.
const reasonFailing, reasonDiffers = "Failing", "Differs"

func gapVerdict(gap *hostnames.Gap) verdict {
	if gap.Failure != nil {
		return verdict{reasonFailing, "this Gateway is left out, because it " + gap.String()}
	}
	return verdict{reasonDiffers, "this Gateway is left out, because unlike the others it " + gap.String()}
}

// whyLeftOut completes a sentence about a Gateway that fails or differs. It returns "" for any other Gateway.
func (c *candidate) whyLeftOut() string {
	switch gap := cmp.Or(c.failure, c.obstacle); {
	case c.app.failure != nil:
		why := "fails its probe: " + c.app.failure.Message
		gap = c.offer.FirstFailure(func(hostnames.Match) bool { return true })
		if gap != nil && gap.Failure != c.app.failure {
			why += ". It " + gap.String()
		}
		return why
	case gap != nil:
		return gap.String()
	case c.missingCheck != "":
		return "lacks " + c.missingCheck
	}
	return ""
}

// verdictOf returns the verdict for a Gateway whose addresses are not in a hostname's DNSEndpoint.
func verdictOf(c candidate, routes routeSummary, chosen bool) verdict {
	switch {
	case chosen:
		return verdictNotWritten
	case routes.blockingVerdict != verdict{}:
		return routes.blockingVerdict
	case !routes.healthy:
		return verdictNotServed
	case c.app.has(probe.Recovering):
		return verdictRecovering
	case c.withdrawn, !c.drained && c.waitsInVain():
		return verdictWithdrawn
	case c.drained:
		return verdictDrained
	case c.app.failure != nil:
		return verdict{reasonFailing, "this Gateway is left out, because it " + c.whyLeftOut()}
	case c.failure != nil || c.obstacle != nil:
		return gapVerdict(cmp.Or(c.failure, c.obstacle))
	case c.missingCheck != "":
		return verdict{reasonDiffers, "this Gateway is left out, because unlike the others it " + c.whyLeftOut()}
	case !c.ready && c.app.doubt != "":
		return verdict{reasonFailing, "this Gateway has not passed its probe: " + c.app.doubt}
	case !c.ready || c.waits:
		return verdictNotReady
	case len(c.addresses) == 0:
		return verdictNoAddress
	case c.standby:
		return verdictStandby
	}
	return verdictCNAMEStandby
}

// borrowingVerdict returns the verdict for a Gateway that gets clients of a hostname, but has not yet taken the
// hostname over from its wildcard.
func borrowingVerdict(c candidate, routes routeSummary, k takeover) verdict {
	switch {
	case routes.blockingVerdict != verdict{}:
		return routes.blockingVerdict
	case !routes.healthy:
		return verdictNotServed
	case !c.ready:
		return verdictNotReady
	}
	if gap := cmp.Or(k.gap(c.offer), c.offer.FirstFailure(func(hostnames.Match) bool { return true })); gap != nil {
		return verdict{gapVerdict(gap).reason, "this Gateway cannot take over from a wildcard, because it " + gap.String()}
	}
	return verdict{"Pending", "its own Gateways have not taken over from its wildcard yet"}
}

// AddConditions returns a route's status with the condition fleetgate.io/DNS added to each parent that takes part in
// DNS publishing.
func (p *Publisher) AddConditions(route record.Key, s assemble.RouteStatus) assemble.RouteStatus {
	hosts := p.source.routeHosts(route)
	if len(hosts) == 0 {
		return s
	}
	s.Parents = slices.Clone(s.Parents)
	for i, parent := range s.Parents {
		names := map[verdict][]string{}
		for _, h := range hosts {
			if reflect.DeepEqual(h.Ref(), parent.Ref) {
				v := cmp.Or(p.invalidAnnotation(route), p.verdictFor(h))
				names[v] = append(names[v], h.Name)
			}
		}
		if len(names) > 0 {
			s.Parents[i].Conditions = append(slices.Clip(parent.Conditions), dnsCondition(names, s.Object.Generation))
		}
	}
	return s
}

// invalidAnnotation returns the zero verdict unless one of a route's annotations is ignored.
func (p *Publisher) invalidAnnotation(route record.Key) verdict {
	served, _ := p.source.newReader(time.Time{}).State.InEffect("", route)
	if r, ok := served.Value.(*record.Route); ok && r.DNS != nil && r.DNS.Invalid != "" {
		return verdict{"InvalidAnnotation", r.DNS.Invalid}
	}
	return verdict{}
}

func (p *Publisher) verdictFor(of assemble.DNSHost) verdict {
	v := p.settings.checkHostname(of.Fleet, of.Name)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table != nil {
		if h := p.table.hosts[endpoint.Name(of.Name)]; h != nil {
			v = cmp.Or(v, h.verdicts[of.Fleet])
		}
	}
	return cmp.Or(v, p.mirroredVerdicts[[2]string{endpoint.Name(of.Name), of.Fleet}], verdictUndecided)
}

// dnsCondition returns a condition that describes the hostnames with the most severe verdict.
func dnsCondition(names map[verdict][]string, generation int64) metav1.Condition {
	worst := verdictPublished
	for v := range names {
		if cmp.Or(cmp.Compare(v.severity(), worst.severity()), cmp.Compare(v.message, worst.message)) > 0 {
			worst = v
		}
	}
	list := strings.Join(slices.Compact(slices.Sorted(slices.Values(names[worst]))), ", ")
	return metav1.Condition{Type: record.ConditionDNS, Status: worst.status(), Reason: worst.reason,
		Message: list + ": " + worst.message, ObservedGeneration: generation}
}
