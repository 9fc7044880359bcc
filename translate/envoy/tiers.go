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
// Envoy gives each priority, in order, as many percent of the requests as its healthy fraction times the
// overprovisioning factor, until none are left; if the sum is below 100, it scales the shares up. So a factor of 70
// divides the requests 70 to 30 between two healthy priorities, and either gets all of them if the other is ejected.
// The factor applies to all priorities, so the larger share must come first. Weights of endpoints would not do: the
// balancer divides them by the active requests, and a retry could not avoid a cluster that has failed.

// tier holds members that have the same priority.
type tier struct {
	members []ImportMember
	percent int // of the requests, while all endpoints are healthy
}

// tiersOf returns the members that have endpoints by priority. It returns nil if no member gives requests away, or if
// no other member can take them. Otherwise no tier is empty: Envoy's workers update one priority after the other, and
// must find endpoints in between.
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
		out = divide(own, others, ownShare(own[0], sizeOf(others...)))
	} else if len(others) > 0 {
		out = divide(partly, whole, max(1, keptBy(partly)/sizeOf(slices.Concat(others, drained)...)))
	}
	if len(drained) > 0 {
		out = append(out, tier{members: drained})
	}
	if len(out) < 2 && len(partly) < 2 {
		return nil
	}
	return out
}

// ShareOf returns the percentage of an import's requests that a drained cluster gets at most, while all endpoints are
// healthy. That is the share of its whole tier, within which the balancer prefers whichever pods answer faster.
func ShareOf(cluster string, members []ImportMember) int {
	for _, t := range tiersOf(members) {
		if slices.ContainsFunc(t.members, func(m ImportMember) bool { return m.Cluster == cluster }) {
			return t.percent
		}
	}
	return 100
}

// AllowTiers prepares an ImportCluster for tiers. With their low factor, a few ejections bring the sum of all
// priorities below 100. By default, a priority that has lost half of its endpoints would then use these again.
func AllowTiers(c *clusterv3.Cluster) { avoidUnhealthy(c) }

// divide returns the tiers in which some members get a percentage of the requests, and others get the rest.
func divide(some, others []ImportMember, percent int) []tier {
	switch {
	case len(some) == 0 || len(others) == 0:
		return []tier{{slices.Concat(some, others), 100}}
	case percent < 50:
		return []tier{{others, 100 - percent}, {some, percent}}
	}
	return []tier{{some, percent}, {others, 100 - percent}}
}

// ownShare returns the percentage of requests that stays in the proxy's cluster, if other clusters have so many pods.
// A ready pod takes the requests of one that is not, so a rolling update or a doubling moves nothing. The rest
// overflows, but only until the pods of all clusters get the same.
func ownShare(own ImportMember, elsewhere int) int {
	ready := sizeOf(own)
	stays := min(100, max(200*ready/(ready+own.NotReady), 100*ready/(ready+elsewhere)))
	return max(1, stays*(100-own.Drained)/100)
}

// keptBy returns the sum, over the pods of some members, of the percentage that is not drained.
func keptBy(members []ImportMember) (n int) {
	for _, m := range members {
		n += sizeOf(m) * (100 - m.Drained)
	}
	return n
}

// sizeOf returns the number of pods of some members. The addresses of an east-west Gateway count as the pods behind it.
func sizeOf(members ...ImportMember) (n int) {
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
	_ = proto.Unmarshal(group, out) // LoadAssignment made the group
	return out
}

// weighted returns the member's group of endpoints, with their weights multiplied by a factor.
func (m ImportMember) weighted(factor int) []byte {
	group := m.endpoints()
	for _, e := range group.LbEndpoints {
		e.LoadBalancingWeight = wrapperspb.UInt32(uint32(weightOf(e) * max(1, factor)))
	}
	return mustMarshal(group)
}

// tieredAssignment returns the load assignment of a ServiceImport with a priority for each tier. Within a tier, members
// that are drained to different degrees differ in their weights.
func tieredAssignment(name string, tiers []tier) []byte {
	out := appendBytes(nil, assignmentName, name)
	for priority, t := range tiers {
		uneven := slices.ContainsFunc(t.members, func(m ImportMember) bool { return m.Drained != t.members[0].Drained })
		for _, m := range t.members {
			group, _ := endpointGroup(m.Assignment)
			if uneven {
				group = m.weighted(100 - m.Drained)
			}
			out = appendBytes(out, assignmentEndpoints, m.locality(group, priority))
		}
	}
	if tiers[0].percent == 100 {
		return out
	}
	factor := wrapperspb.UInt32(uint32(tiers[0].percent))
	policy := &endpointv3.ClusterLoadAssignment_Policy{OverprovisioningFactor: factor}
	return appendBytes(out, assignmentPolicy, mustMarshal(policy))
}

// assignmentPolicy is the field number in ClusterLoadAssignment; TestSharesOfMembers checks it against the proto.
const assignmentPolicy = 4

// percentWeight is the sum of the weights that get one percent of a stream's connections.
const percentWeight = 10_000

// tieredStream returns the endpoints of the tiers that get connections, as one group with weights.
func tieredStream(tiers []tier) (out []byte) {
	for _, t := range tiers {
		if t.percent == 0 {
			continue
		}
		kept := keptBy(t.members)
		for _, m := range t.members {
			out = append(out, m.marked(m.weighted(percentWeight*t.percent*(100-m.Drained)/kept))...)
		}
	}
	return out
}
