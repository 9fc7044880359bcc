// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// plan is what a trial does. The seed and the trial's number decide the rest, such as which bit is flipped.
type plan struct {
	number   int
	kinds    []*kind // one or two
	replicas int
	leader   int           // the index of the fault whose victim leads; none if there is no such fault
	gap      time.Duration // between the beginnings of two faults
	lasts    time.Duration // at least
}

const (
	pairedShare = 0.35 // of the faults, if the kinds allow it
	fiveShare   = 0.15
	longShare   = 0.06 // of the trials whose faults last until they are ended

	shortFault, longFault = 2 * time.Second, time.Minute
)

func (p plan) String() string {
	var names []string
	for _, k := range p.kinds {
		names = append(names, k.name)
	}
	return strings.Join(names, " + ")
}

func (p plan) any(has func(*kind) bool) bool { return slices.ContainsFunc(p.kinds, has) }

// hitsOneCluster reports whether all faults are faults of the member cluster with the Gateway.
func (p plan) hitsOneCluster() bool { return !p.any(func(k *kind) bool { return !k.ofCluster }) }

// losesMajority reports whether the faults together leave no majority of well replicas.
func (p plan) losesMajority() bool {
	return p.replicas == 3 && len(p.kinds) == 2 && p.kinds[0].weakens && p.kinds[1].weakens
}

// schedule returns trials with at least count faults. A longer schedule begins with the shorter one. The kinds are
// dealt from a deck that has each as often as its weight, so none is left out by chance.
func schedule(seed uint64, kinds []*kind, count int) (plans []plan) {
	random := rand.New(rand.NewPCG(seed, 0))
	var deck []*kind
	for faults, paired := 0, 0; faults < count; {
		if len(deck) == 0 {
			deck = shuffled(random, kinds)
		}
		p := plan{number: len(plans) + 1, kinds: []*kind{deck[0]}, replicas: 3, leader: random.IntN(3) - 1,
			gap: time.Duration(random.IntN(3000)) * time.Millisecond, lasts: shortFault}
		deck = deck[1:]
		if i := slices.IndexFunc(deck, p.kinds[0].pairsWith); i >= 0 && float64(paired) < pairedShare*float64(faults) {
			p.kinds, paired = append(p.kinds, deck[i]), paired+2
			deck = slices.Delete(deck, i, i+1)
		}
		p.complete(random)
		plans, faults = append(plans, p), faults+len(p.kinds)
	}
	return plans
}

func (p *plan) complete(random *rand.Rand) {
	five, long := random.Float64() < fiveShare, random.Float64() < longShare
	if len(p.kinds) == 1 {
		p.leader = random.IntN(2)
	}
	// Of three replicas, one that has lost its state needs both others.
	endangered := p.losesMajority() && p.any(func(k *kind) bool { return k.loses })
	// In a larger group, a member cluster has only one owner.
	twoOwners := len(p.kinds) == 2 && p.kinds[0].victim == anOwner && p.kinds[1].victim == anOwner
	if five && p.kinds[0].target != onGroup && !twoOwners || endangered {
		p.replicas = 5
	}
	for _, k := range p.kinds {
		p.replicas, p.lasts = max(p.replicas, k.replicas), max(p.lasts, k.lasts)
	}
	if long && p.any(func(k *kind) bool { return k.lasting }) {
		p.lasts = longFault
	}
}

func shuffled(random *rand.Rand, kinds []*kind) (deck []*kind) {
	for _, k := range kinds {
		deck = append(deck, slices.Repeat([]*kind{k}, k.weight)...)
	}
	random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	return deck
}
