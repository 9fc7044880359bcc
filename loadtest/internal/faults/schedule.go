// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// trialPlan describes the faults of one trial. The seed and the trial's number determine the remaining details, such as
// which bit is flipped.
type trialPlan struct {
	number      int
	kinds       []*kind // one or two
	replicas    int
	twoEdges    bool          // the rig has two edge replicas instead of one
	leaderFault int           // the index of the fault whose victim is the leader; out of range if there is none
	gap         time.Duration // the time between the starts of two faults
	minDuration time.Duration // how long the faults last at least
}

const (
	pairedShare      = 0.35 // the share of faults that run in pairs, if their kinds allow it
	fiveReplicaShare = 0.15
	twoEdgeShare     = 0.15 // the share of two-edge trials, among those whose kinds allow both
	longTrialShare   = 0.06 // the share of trials with a persistent fault that last for longFault

	shortFault, longFault = 2 * time.Second, time.Minute
)

func (p trialPlan) String() string {
	var names []string
	for _, k := range p.kinds {
		names = append(names, k.name)
	}
	return strings.Join(names, " + ")
}

func (p trialPlan) edges() int {
	if p.twoEdges {
		return 2
	}
	return 1
}

func (p trialPlan) hasKind(has func(*kind) bool) bool { return slices.ContainsFunc(p.kinds, has) }

// hitsOneCluster reports whether all faults of the trial affect only the member cluster that has the Gateway.
func (p trialPlan) hitsOneCluster() bool {
	return !p.hasKind(func(k *kind) bool { return !k.clusterOnly })
}

// losesMajority reports whether the faults together leave no majority of healthy replicas.
func (p trialPlan) losesMajority() bool {
	return p.replicas == 3 && len(p.kinds) == 2 && p.kinds[0].weakensQuorum && p.kinds[1].weakensQuorum
}

// scheduleTrials returns trials with at least count faults in total. A larger count extends the schedule without
// changing its beginning. Kinds are drawn from a shuffled deck that holds each kind as many times as its weight, so
// that no kind is left out by chance.
func scheduleTrials(seed uint64, kinds []*kind, count int) (plans []trialPlan) {
	random := rand.New(rand.NewPCG(seed, 0))
	var deck []*kind
	for faults, paired := 0, 0; faults < count; {
		if len(deck) == 0 {
			deck = shuffledDeck(random, kinds)
		}
		p := trialPlan{number: len(plans) + 1, kinds: []*kind{deck[0]}, replicas: 3, leaderFault: random.IntN(3) - 1,
			gap: time.Duration(random.IntN(3000)) * time.Millisecond, minDuration: shortFault}
		deck = deck[1:]
		if i := slices.IndexFunc(deck, p.kinds[0].pairsWith); i >= 0 && float64(paired) < pairedShare*float64(faults) {
			p.kinds, paired = append(p.kinds, deck[i]), paired+2
			deck = slices.Delete(deck, i, i+1)
		}
		p.chooseParameters(random)
		plans, faults = append(plans, p), faults+len(p.kinds)
	}
	return plans
}

func (p *trialPlan) chooseParameters(random *rand.Rand) {
	five, long := random.Float64() < fiveReplicaShare, random.Float64() < longTrialShare
	if len(p.kinds) == 1 {
		p.leaderFault = random.IntN(2)
	}
	// In a group of three, a replica that has lost its state needs both of its peers to recover.
	endangered := p.losesMajority() && p.hasKind(func(k *kind) bool { return k.losesState })
	// In a group of more than three, a member cluster has only one owner.
	twoOwners := len(p.kinds) == 2 && p.kinds[0].victim == roleOwner && p.kinds[1].victim == roleOwner
	if five && p.kinds[0].target != targetGroup && !twoOwners || endangered {
		p.replicas = 5
	}
	p.twoEdges = random.Float64() < twoEdgeShare && p.replicas == 3
	for _, k := range p.kinds {
		p.replicas, p.minDuration = max(p.replicas, k.replicas), max(p.minDuration, k.minDuration)
		if k.target == targetEdge {
			p.twoEdges = k.twoEdges
		}
	}
	if long && p.hasKind(func(k *kind) bool { return k.persistent }) {
		p.minDuration = longFault
	}
}

func shuffledDeck(random *rand.Rand, kinds []*kind) (deck []*kind) {
	for _, k := range kinds {
		deck = append(deck, slices.Repeat([]*kind{k}, k.weight)...)
	}
	random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	return deck
}
