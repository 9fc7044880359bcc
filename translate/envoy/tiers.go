package envoy

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// This file moves a ServiceImport's requests away from the member clusters that are drained, or have lost most of their
// pods. It does so by giving the member clusters different Envoy priorities.
//
// Envoy gives each priority, in order, a percentage of the requests equal to its healthy fraction times the
// overprovisioning factor, until no requests are left. If the sum is below 100, Envoy scales the shares up. So a factor
// of 70 divides the requests 70 to 30 between two healthy priorities, and either priority gets all requests if the
// other is ejected. The factor applies to all priorities, so the priority with the larger share must come first.
//
// Endpoint weights would not work instead of priorities: the load balancer divides the weights by the number of active
// requests, and a retry could not avoid a member cluster that has failed.

// priorityTier holds the members of a ServiceImport that have the same Envoy priority.
type priorityTier struct {
	members []ImportMember
	percent int // share of the requests while all endpoints are healthy
}

// tiersOf groups the members that have endpoints by Envoy priority. It returns nil if no requests need to move (no
// member is drained, and the proxy's own cluster has no unready pods), or if no other member can take them. No returned
// tier is empty, because Envoy's workers update one priority at a time, and must find endpoints between these updates.
func tiersOf(all []ImportMember) []priorityTier {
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
	var out []priorityTier
	if others := slices.Concat(whole, partly); len(own) > 0 {
		out = splitIntoTiers(own, others, localPercent(own[0], podCount(others...)))
	} else if len(others) > 0 {
		out = splitIntoTiers(partly, whole, max(1, undrainedWeight(partly)/podCount(slices.Concat(others, drained)...)))
	}
	if len(drained) > 0 {
		out = append(out, priorityTier{members: drained})
	}
	if len(out) < 2 && len(partly) < 2 {
		return nil
	}
	return out
}

// ShareOf returns the highest percentage of a ServiceImport's requests that a drained member cluster gets while all
// endpoints are healthy. That is the share of its whole tier (Envoy priority): within a tier the load balancer prefers
// the pods that answer faster, so one member may get all of the tier's requests.
func ShareOf(cluster string, members []ImportMember) int {
	for _, t := range tiersOf(members) {
		if slices.ContainsFunc(t.members, func(m ImportMember) bool { return m.Cluster == cluster }) {
			return t.percent
		}
	}
	return 100
}

// splitIntoTiers returns tiers that give the first group of members the given percentage of the requests, and the
// second group the rest. The tier with the larger share comes first.
func splitIntoTiers(some, others []ImportMember, percent int) []priorityTier {
	switch {
	case len(some) == 0 || len(others) == 0:
		return []priorityTier{{slices.Concat(some, others), 100}}
	case percent < 50:
		return []priorityTier{{others, 100 - percent}, {some, percent}}
	}
	return []priorityTier{{some, percent}, {others, 100 - percent}}
}

// localPercent returns the percentage of requests that stays in the proxy's own cluster. The second argument is the
// number of pods in other clusters. Each ready pod can take over the requests of one unready pod, so a rolling update
// or a doubling of replicas moves no requests. If more than half of the pods are unready, requests overflow to other
// clusters, but never so many that a local pod gets fewer requests than a remote pod.
func localPercent(own ImportMember, remotePods int) int {
	ready := podCount(own)
	stays := min(100, max(200*ready/(ready+own.NotReady), 100*ready/(ready+remotePods)))
	return max(1, stays*(100-own.Drained)/100)
}

// undrainedWeight sums, over all pods of the members, the percentage that is not drained.
func undrainedWeight(members []ImportMember) (n int) {
	for _, m := range members {
		n += podCount(m) * (100 - m.Drained)
	}
	return n
}

// podCount returns the number of pods of the members. It sums endpoint weights, because an address of an east-west
// Gateway is weighted by the number of pods behind it.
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
	return decodeGroup(group)
}

func decodeGroup(group []byte) *endpointv3.LocalityLbEndpoints {
	out := &endpointv3.LocalityLbEndpoints{}
	_ = proto.Unmarshal(group, out) // This cannot fail, because this package marshalled the group.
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

// assignmentForRetries is like tieredAssignment, but gives the completely drained members no priority of their own,
// because Envoy sends a retry to a priority that it has not tried yet.
//
// If the first tier gets all requests, the drained members join its priority as degraded endpoints. Envoy gives
// degraded endpoints only what the healthy endpoints of all priorities cannot take. So it uses the drained members for
// persistent sessions, and if it has ejected all other endpoints. If two tiers divide the requests, the drained members
// are left out: the overprovisioning factor is then below 100, so one tier alone would not count as able to take all.
func assignmentForRetries(name string, tiers []priorityTier) []byte {
	last := len(tiers) - 1
	if tiers[last].members[0].Drained < 100 {
		return tieredAssignment(name, tiers)
	}
	out := tieredAssignment(name, tiers[:last])
	if tiers[0].percent < 100 {
		return out
	}
	for _, m := range tiers[last].members {
		out = appendBytes(out, assignmentEndpoints, m.locality(m.degradedEndpoints(), 0))
	}
	return append(out, degradedLast...)
}

// degradedEndpoints returns the member's marshalled endpoint group, with all endpoints degraded.
func (m ImportMember) degradedEndpoints() []byte {
	group := m.endpoints()
	for _, e := range group.LbEndpoints {
		e.HealthStatus = corev3.HealthStatus_DEGRADED
	}
	return mustMarshal(group)
}

// degradedLast is appended to a marshalled load assignment, so that degraded endpoints get no traffic while any
// endpoint is healthy.
var degradedLast = withOverprovisioning(nil, oneEndpointSuffices)

// oneEndpointSuffices is an overprovisioning factor with which a priority of up to 100,000 endpoints counts as fully
// healthy as long as one endpoint is healthy.
const oneEndpointSuffices = 10_000_000

// tieredAssignment returns the load assignment of a ServiceImport with one priority for each tier. Within a tier,
// members that are drained by different percentages get different weights.
func tieredAssignment(name string, tiers []priorityTier) []byte {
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
	return withOverprovisioning(out, uint32(tiers[0].percent))
}

// withOverprovisioning sets the overprovisioning factor of a marshalled load assignment.
func withOverprovisioning(assignment []byte, factor uint32) []byte {
	policy := &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: wrapperspb.UInt32(factor)}
	return appendBytes(assignment, assignmentPolicyField, mustMarshal(policy))
}

// assignmentPolicyField is the field number of ClusterLoadAssignment.policy. TestSharesOfMembers checks it against the
// proto.
const assignmentPolicyField = 4

// weightPerPercent is the total endpoint weight that receives one percent of an L4 route's connections.
const weightPerPercent = 10_000

// tieredStream returns the load assignment for an L4 route to a ServiceImport. It has one group, whose weights give
// each tier its percentage of the connections. The first tier without a share is marked as degraded. Further tiers are
// left out, because Envoy has no order among degraded endpoints.
func tieredStream(tiers []priorityTier) []byte {
	var all, policy []byte
	for _, t := range tiers {
		if policy != nil {
			break
		}
		kept := undrainedWeight(t.members)
		for _, m := range t.members {
			if t.percent == 0 {
				all, policy = append(all, m.marked(m.degradedEndpoints())...), degradedLast
			} else {
				all = append(all, m.marked(m.scaledEndpoints(weightPerPercent*t.percent*(100-m.Drained)/kept))...)
			}
		}
	}
	return append(appendBytes(nil, assignmentEndpoints, all), policy...)
}
