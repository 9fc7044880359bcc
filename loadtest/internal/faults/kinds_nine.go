// SPDX-License-Identifier: Apache-2.0

package faults

// A large group has nine replicas, of which the first three are voters.
const largeGroupSize, largeGroupVoters = 9, 3

func largeGroupKinds() []*kind {
	return []*kind{
		largeGroupKind("voter", roleVoter, replicaKilled), largeGroupKind("voter", roleVoter, partition),
		largeGroupKind("nonvoter", roleNonVoter, replicaKilled), largeGroupKind("nonvoter", roleNonVoter, partition),
		largeGroupKind("nonvoter", roleNonVoter, volumeWiped),
		largeGroupKind("owner", roleOwner, apiCut), largeGroupKind("leader", roleLeader, apiBlip),
	}
}

// largeGroupKind returns a variant of base that injects the fault into a group of nine replicas.
func largeGroupKind(name string, victim victimRole, base *kind) *kind {
	k := *base
	k.name, k.description = "nine-"+name+"-"+base.name, "in a group of nine, "+base.description
	k.description += map[victimRole]string{roleVoter: "; it votes", roleNonVoter: "; it has no vote",
		roleOwner: "; it is the owner"}[victim]
	k.target, k.weight, k.replicas, k.victim = targetGroup, 1, largeGroupSize, victim
	return &k
}
