package envoy

import (
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// This file moves requests away from the members of a ServiceImport that are drained, or have lost most of their pods.
//
// Envoy gives each priority, in order, a percentage of the requests equal to its healthy fraction times the
// overprovisioning factor, until no requests are left. If the sum is below 100, Envoy scales the shares up. So a factor
// of 70 divides the requests 70 to 30 between two healthy priorities, and either priority gets all requests if the
// other is ejected. The factor applies to all priorities, so the larger share must come first. Endpoint weights would
// not work: the load balancer divides them by the number of active requests, and a retry could not avoid a cluster that
// has failed.

// tier holds the members of a ServiceImport that have the same Envoy priority.
type tier struct {
	members []ImportMember
	percent int // share of the requests while all endpoints are healthy
}

// tiersOf groups the members that have endpoints by priority. It returns nil if no member sheds requests, or if no
// other member can take them. No returned tier is empty, because Envoy's workers update one priority at a time, and
// must find endpoints between these updates.
func tiersOf(all []ImportMember) []tier {
	if !slices.ContainsFunc(all, func(m ImportMember) bool { return m.Drained > 0 || m.Own && m.NotReady > 0 }) {
		return nil
	}
	var own, whole, partly, drained []ImportMember
	for _, m := range all {
		switch {
		case !HasEndpoints(m.Assignment):
		case m.Drained >= 100:
			drained = append(drained, m)
		case m.Own:
			own = append(own, m)
		case m.Drained > 0:
			partly = append(partly, m)
		default:
			whole = append(whole, m)
		}
	}
	var out []tier
	if others := slices.Concat(whole, partly); len(own) > 0 {
		out = splitIntoTiers(own, others, localPercent(own[0], podCount(others...)))
	} else if len(others) > 0 {
		out = splitIntoTiers(partly, whole, max(1, undrainedWeight(partly)/podCount(slices.Concat(others, drained)...)))
	}
	if len(drained) > 0 {
		out = append(out, tier{members: drained})
	}
	if len(out) < 2 && len(partly) < 2 {
		return nil
	}
	return out
}

// ShareOf returns the highest percentage of a ServiceImport's requests that a drained cluster gets while all endpoints
// are healthy. That is the share of the cluster's whole tier, because within a tier the load balancer prefers the pods
// that answer faster.
func ShareOf(cluster string, members []ImportMember) int {
	for _, t := range tiersOf(members) {
		if slices.ContainsFunc(t.members, func(m ImportMember) bool { return m.Cluster == cluster }) {
			return t.percent
		}
	}
	return 100
}

// AllowTiers prepares an ImportCluster for tiers. With their low overprovisioning factor, a few ejections bring the sum
// of all priorities below 100. By default, a priority that has lost half of its endpoints would then enter panic mode,
// and use the ejected endpoints again.
func AllowTiers(c *clusterv3.Cluster) { avoidUnhealthy(c) }

// splitIntoTiers returns tiers that give percent of the requests to the members in some, and the rest to the members in
// others.
func splitIntoTiers(some, others []ImportMember, percent int) []tier {
	switch {
	case len(some) == 0 || len(others) == 0:
		return []tier{{slices.Concat(some, others), 100}}
	case percent < 50:
		return []tier{{others, 100 - percent}, {some, percent}}
	}
	return []tier{{some, percent}, {others, 100 - percent}}
}

// localPercent returns the percentage of requests that stays in the proxy's own cluster. elsewhere is the number of
// pods in other clusters. Each ready pod takes over the requests of one unready pod, so a rolling update or a doubling
// of replicas moves no requests. Further requests overflow, but only until the pods of all clusters get equal shares.
func localPercent(own ImportMember, elsewhere int) int {
	ready := podCount(own)
	stays := min(100, max(200*ready/(ready+own.NotReady), 100*ready/(ready+elsewhere)))
	return max(1, stays*(100-own.Drained)/100)
}

// undrainedWeight sums, over all pods of the members, the percentage that is not drained.
func undrainedWeight(members []ImportMember) (n int) {
	for _, m := range members {
		n += podCount(m) * (100 - m.Drained)
	}
	return n
}

// podCount returns the number of pods of the members. The addresses of an east-west Gateway count as the pods behind
// it.
func podCount(members ...ImportMember) (n int) {
	for _, m := range members {
		for _, e := range m.endpoints().LbEndpoints {
			n += weightOf(e)
		}
	}
	return n
}

func weightOf(e *endpointv3.LbEndpoint) int {
	return max(1, int(e.GetLoadBalancingWeight().GetValue()))
}

func (m ImportMember) endpoints() *endpointv3.LocalityLbEndpoints {
	group, _ := endpointGroup(m.Assignment)
	out := &endpointv3.LocalityLbEndpoints{}
	_ = proto.Unmarshal(group, out) // This cannot fail, because LoadAssignment marshalled the group.
	return out
}

// scaledEndpoints returns the member's marshalled endpoint group, with the weights multiplied by a factor.
func (m ImportMember) scaledEndpoints(factor int) []byte {
	group := m.endpoints()
	for _, e := range group.LbEndpoints {
		e.LoadBalancingWeight = wrapperspb.UInt32(uint32(weightOf(e) * max(1, factor)))
	}
	return mustMarshal(group)
}

// tieredAssignment returns the load assignment of a ServiceImport with one priority for each tier. Within a tier,
// members that are drained by different percentages get different weights.
func tieredAssignment(name string, tiers []tier) []byte {
	out := appendBytes(nil, assignmentName, name)
	for priority, t := range tiers {
		uneven := slices.ContainsFunc(t.members, func(m ImportMember) bool { return m.Drained != t.members[0].Drained })
		for _, m := range t.members {
			group, _ := endpointGroup(m.Assignment)
			if uneven {
				group = m.scaledEndpoints(100 - m.Drained)
			}
			out = appendBytes(out, assignmentEndpoints, m.locality(group, priority))
		}
	}
	if tiers[0].percent == 100 {
		return out
	}
	factor := wrapperspb.UInt32(uint32(tiers[0].percent))
	policy := &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: factor}
	return appendBytes(out, assignmentPolicyField, mustMarshal(policy))
}

// assignmentPolicyField is the field number of ClusterLoadAssignment.policy. TestSharesOfMembers checks it against the
// proto.
const assignmentPolicyField = 4

// weightPerPercent is the total endpoint weight that receives one percent of an L4 route's connections.
const weightPerPercent = 10_000

// tieredStream returns the endpoints of the tiers that receive an L4 route's connections, as one weighted group.
func tieredStream(tiers []tier) (out []byte) {
	for _, t := range tiers {
		if t.percent == 0 {
			continue
		}
		kept := undrainedWeight(t.members)
		for _, m := range t.members {
			out = append(out, m.marked(m.scaledEndpoints(weightPerPercent*t.percent*(100-m.Drained)/kept))...)
		}
	}
	return out
}
