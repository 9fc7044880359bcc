// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

// target is what a fault is injected into.
type target int

const (
	onReplica target = iota // one replica; two such faults at once have different victims
	onEnvoy                 // the Envoy a
	onEdge                  // the edge replica
	onGroup                 // more than one part, so it is never paired
)

// kind is a kind of fault. Unless it has an excuse, the judge makes no exception for it.
type kind struct {
	name, about string
	target      target
	weight      int // how often it is drawn, compared with others
	victim      role
	replicas    int           // the size of the group that it needs; 0 = any
	lasts       time.Duration // at least

	lasting  bool // it lasts until the trial ends it
	weakens  bool // its victim does not count toward a majority of well replicas
	loses    bool // its victim may lose its state
	follower bool // its victim never leads
	snapshot bool // it needs logs that lack their first entries
	previous bool // it needs a rig that runs the previous release

	ofCluster bool // it hits only the member cluster, so the leader and the quiet cluster must not notice it
	harmless  bool // watches still deliver, so no shard may move, and changes take at most promptly

	// named matches the finding of status that names the fault. VICTIM stands for the replica, and POD for the Envoy a.
	// It is empty for faults that are over at once, or that leave everything working.
	named     string
	detection time.Duration // how much longer than for others that may take
	excuses   []excuse
	operator  string // what a person must do, beyond ending the fault itself

	// inject begins the fault, and confirms its effect. It registers what ends the fault with untilEnd.
	inject func(*fault)
}

// excuse suspends a rule for some Envoys while a fault lasts.
type excuse struct {
	rule   judge.Rule
	envoys func(*rig) []*envoy
	effect string // for the manual: what happens instead
}

func noEnvoy(*rig) []*envoy     { return nil }
func envoyA(r *rig) []*envoy    { return []*envoy{r.a} }
func edgeEnvoy(r *rig) []*envoy { return []*envoy{r.e} }

var (
	noMajority = excuse{judge.Late, (*rig).envoys, "until a majority is back"}
	noEdge     = excuse{judge.Late, edgeEnvoy, "at its Envoys until it ends, as they know no other replica"}
	// These two hold only while an Envoy restarts, so whileAway opens them.
	restarted = excuse{judge.Lost, noEnvoy, "an Envoy answers nothing while it restarts"}
	lastCopy  = excuse{judge.WentBack, noEnvoy, "without a majority, it may start without the last changes"}
)

// promptly is the time that a change may take during a harmless fault.
const promptly = 3 * time.Second

// Patterns of findings.
const (
	noLeader = "no leader"
	silent   = "VICTIM.*(does not answer|behind)"
)

func (k *kind) pairsWith(other *kind) bool {
	return k.name != other.name && k.target != onGroup && other.target != onGroup &&
		(k.target == onReplica || k.target != other.target) && !(k.usesSecondAPIServer() && other.usesSecondAPIServer())
}

// startsFromLastCopy reports whether an Envoy that starts during the fault may lack the last changes.
func (k *kind) startsFromLastCopy() bool {
	return slices.ContainsFunc(k.excuses, func(x excuse) bool { return x.rule == lastCopy.rule })
}

func (k *kind) usesSecondAPIServer() bool { return strings.HasPrefix(k.name, "api-server-") }

// allKinds returns all kinds, in the order of the manual.
func allKinds() []*kind {
	return slices.Concat(diskKinds, damageKinds, volumeKinds, processKinds, networkKinds, apiKinds, memberKinds,
		clockKinds, envoyKinds, edgeKinds, nineKinds(), operationKinds(), upgradeKinds())
}

// kindsNamed returns the kinds with the given names, which then have equal weights, or all if there are no names.
func kindsNamed(names []string) (found []*kind, err error) {
	all := allKinds()
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(k *kind) bool { return k.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no kind of fault %q: the kinds are %s", name, plan{kinds: all})
		}
		once := *all[i]
		once.weight = 1
		found = append(found, &once)
	}
	return found, nil
}
