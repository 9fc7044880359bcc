// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A verdict says whether a hostname has the addresses of one Gateway, or why not. It names no other cluster, because
// the members read it.
type verdict struct{ reason, message string }

var (
	published = verdict{"Published", "its DNSEndpoint has the address of this Gateway"}
	drained   = verdict{"Drained", "this cluster is drained, so its address is left out"}
	standby   = verdict{"Standby", "a CNAME cannot stand beside another record, so this Gateway is left out " +
		"while another one serves"}
	undecided = verdict{"Pending", "the leader has not read its DNSEndpoint yet; see fleetgate status if this lasts"}
	unwritten = verdict{"Pending", "its DNSEndpoint is not written yet; see fleetgate status if this lasts"}
	unready   = verdict{"Pending", "not all Envoys of this Gateway are ready, connected and up to date"}
	notServed = verdict{"NotServed", "no valid route and listener serve it; see their conditions"}
	noAddress = verdict{"NoAddress", "the Gateway has no address that may be published: give it a load balancer"}
	tooLong   = verdict{"InvalidHostname", "a label has more than the 63 characters that DNS allows: shorten it"}
	noDomain  = verdict{"NotConfigured", "the leader's --dns-domains lacks its domain, so its records are left as " +
		"they are: ask the operator of Fleetgate to add it"}
)

// notAllowed names the cluster, since its name in Fleetgate need not be that of any context.
func notAllowed(cluster string) verdict {
	return verdict{"NotAllowed", "the member cluster " + cluster + " may not publish it, or a domain that it covers: " +
		"use another hostname, or ask the operator of Fleetgate to change --dns-domains"}
}

// harmless lists the verdicts that need no repair. Of several hostnames, the last in this list decides.
var harmless = []verdict{published, standby, drained, unwritten, unready, undecided}

func (v verdict) severity() int {
	if i := slices.Index(harmless, v); i >= 0 {
		return i
	}
	return len(harmless)
}

func (v verdict) status() metav1.ConditionStatus {
	switch v {
	case published, standby, drained:
		return metav1.ConditionTrue
	case undecided:
		return metav1.ConditionUnknown
	}
	return metav1.ConditionFalse
}

// refusal returns why a cluster can never publish a hostname, or the zero verdict.
func (s *Settings) refusal(cluster, hostname string) verdict {
	switch {
	case s.domainOf(hostname) == "":
		return noDomain
	case !s.allows(cluster, hostname):
		return notAllowed(cluster)
	case hasLongLabel(hostname):
		return tooLong
	}
	return verdict{}
}

func verdictOf(c candidate, routes claim, chosen bool) verdict {
	switch {
	case len(c.published) > 0:
		return published
	case chosen:
		return unwritten
	case routes.obstacle != verdict{}:
		return routes.obstacle
	case !routes.works:
		return notServed
	case c.drained:
		return drained
	case !c.ready:
		return unready
	case len(c.addresses) == 0:
		return noAddress
	}
	return standby
}

// AddConditions returns the status of a route with the condition fleetgate.io/DNS, at each parent that takes part.
func (p *Publisher) AddConditions(route record.Key, s assemble.RouteStatus) assemble.RouteStatus {
	hosts := p.source.hosts(route)
	if len(hosts) == 0 {
		return s
	}
	s.Parents = slices.Clone(s.Parents)
	for i, parent := range s.Parents {
		names := map[verdict][]string{}
		for _, h := range hosts {
			if reflect.DeepEqual(h.Ref(), parent.Ref) {
				v := p.verdict(route.Cluster, h)
				names[v] = append(names[v], h.Name)
			}
		}
		if len(names) > 0 {
			s.Parents[i].Conditions = append(slices.Clip(parent.Conditions), condition(names, s.Object.Generation))
		}
	}
	return s
}

func (p *Publisher) verdict(cluster string, of assemble.DNSHost) verdict {
	v := p.settings.refusal(cluster, of.Name)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.table != nil {
		if h := p.table.hosts[endpoint.Name(of.Name)]; h != nil {
			v = cmp.Or(v, h.verdicts[of.Fleet])
		}
	}
	return cmp.Or(v, p.mirror[[2]string{endpoint.Name(of.Name), of.Fleet}], undecided)
}

// condition describes the hostnames with the worst verdict.
func condition(names map[verdict][]string, generation int64) metav1.Condition {
	worst := published
	for v := range names {
		if cmp.Or(cmp.Compare(v.severity(), worst.severity()), cmp.Compare(v.message, worst.message)) > 0 {
			worst = v
		}
	}
	list := strings.Join(slices.Compact(slices.Sorted(slices.Values(names[worst]))), ", ")
	return metav1.Condition{Type: record.ConditionDNS, Status: worst.status(), Reason: worst.reason,
		Message: list + ": " + worst.message, ObservedGeneration: generation}
}
