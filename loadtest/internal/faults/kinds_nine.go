// SPDX-License-Identifier: Apache-2.0

package faults

// A group of nine has three voters, which come first.
const nine, votersOfNine = 9, 3

func nineKinds() []*kind {
	return []*kind{
		inNine("voter", anyVoter, killed), inNine("voter", anyVoter, partition),
		inNine("nonvoter", nonVoter, killed), inNine("nonvoter", nonVoter, partition),
		inNine("nonvoter", nonVoter, wiped),
		inNine("owner", anOwner, apiCut), inNine("leader", theLeader, apiBlip),
	}
}

// inNine returns a kind that injects a fault into a group of nine.
func inNine(name string, victim role, base *kind) *kind {
	k := *base
	k.name, k.about = "nine-"+name+"-"+base.name, "in a group of nine, "+base.about
	k.about += map[role]string{anyVoter: "; it votes", nonVoter: "; it has no vote", anOwner: "; it is the owner"}[victim]
	k.target, k.weight, k.replicas, k.victim = onGroup, 1, nine, victim
	return &k
}
