// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

// target is the component that a fault is injected into.
type target int

const (
	targetReplica target = iota // one replica; two concurrent faults hit different replicas
	targetEnvoy                 // the Envoy rig.a
	targetEdge                  // an edge replica
	targetLinks                 // all links between the voters
	targetObjects               // objects of the member cluster
	targetGroup                 // several components; never paired with another fault
)

// kind is a kind of fault. The judge enforces all rules during the fault, except as listed in exemptions.
type kind struct {
	name, description string
	target            target
	weight            int // the relative probability of choosing this kind
	victim            victimRole
	replicas          int           // the group size that the fault needs; 0 means any
	minDuration       time.Duration // how long the fault lasts at least

	persistent    bool // the fault lasts until the trial ends it
	weakensQuorum bool // the victim does not count toward a majority of healthy replicas
	losesState    bool // the victim may lose its state
	followerOnly  bool // the victim is never the leader
	needsSnapshot bool // the logs must be trimmed, so that a replica without state needs a snapshot
	needsPrevious bool // the rig must run the previous release
	twoEdges      bool // the rig must have two edge replicas; other faults of an edge replica need it to be the only one

	clusterOnly bool // the fault hits only the member cluster; the leader and the quiet cluster must be unaffected
	harmless    bool // watches still work, so no shard may move, and changes must arrive within harmlessChangeLimit

	// findingPattern matches the finding with which fleetgate status reports the fault. VICTIM stands for the replica,
	// and POD for the Pod of the Envoy rig.a. The pattern is empty for faults that are over at once, or that leave
	// everything working.
	findingPattern string
	detectionDelay time.Duration // extra time allowed for the finding to appear
	exemptions     []exemption
	manualFix      string // what an operator must do, beyond ending the fault itself

	// inject begins the fault, and confirms its effect. It registers the function that ends the fault with undoAtEnd.
	inject func(*fault)
	// prepare replaces inject for a fault that needs work before the trial begins. It sets fault.injectPrepared.
	prepare func(*fault)
}

// An exemption suspends one of the judge's rules for the selected Envoys while a fault lasts.
type exemption struct {
	rule   judge.Rule
	envoys func(*rig) []*envoy
	effect string // the resulting behavior, as the manual describes it
}

func noEnvoy(*rig) []*envoy     { return nil }
func envoyA(r *rig) []*envoy    { return []*envoy{r.a} }
func edgeEnvoy(r *rig) []*envoy { return []*envoy{r.e} }

var (
	lateWithoutQuorum = exemption{judge.LateChange, (*rig).envoys, "until a majority is back"}
	lateWithoutEdge   = exemption{judge.LateChange, edgeEnvoy,
		"at its Envoys until it ends, as they know no other replica"}
	// The next two exemptions apply only while an Envoy restarts, so withEnvoyDowntime activates them.
	lostInRestart     = exemption{judge.RequestLost, noEnvoy, "an Envoy answers nothing while it restarts"}
	staleAfterRestart = exemption{judge.VersionRegressed, noEnvoy,
		"without a majority, it may start without the last changes"}
)

// allButEndpoints are the settings that need a majority.
var allButEndpoints = []judge.Setting{judge.Route, judge.Passwords, judge.Policy, judge.Deletions}

// harmlessChangeLimit is the time that a change may take during a harmless fault.
const harmlessChangeLimit = 3 * time.Second

// Patterns that match findings.
const (
	noLeaderPattern     = "no leader"
	unresponsivePattern = "VICTIM.*(does not answer|behind)"
)

func (k *kind) pairsWith(other *kind) bool {
	return k.name != other.name && k.target != targetGroup && other.target != targetGroup &&
		(k.target == targetReplica || k.target != other.target) && !(k.usesSecondAPIServer() && other.usesSecondAPIServer())
}

// mayStartStale reports whether an Envoy that starts during the fault may lack the last changes.
func (k *kind) mayStartStale() bool {
	return slices.ContainsFunc(k.exemptions, func(x exemption) bool { return x.rule == staleAfterRestart.rule })
}

func (k *kind) usesSecondAPIServer() bool { return strings.HasPrefix(k.name, "api-server-") }

// allKinds returns all kinds, in the order of the manual.
func allKinds() []*kind {
	return slices.Concat(diskKinds, damageKinds, volumeKinds, processKinds, networkKinds, oneWayKinds, nameKinds,
		logKinds, apiKinds, memberKinds, deletionKinds, clockKinds, tokenKinds, envoyKinds, edgeKinds, largeGroupKinds(),
		operationKinds(), upgradeKinds())
}

// kindsNamed returns the kinds with the given names, all with equal weight. If names is empty, it returns all kinds.
func kindsNamed(names []string) (found []*kind, err error) {
	all := allKinds()
	if len(names) == 0 {
		return all, nil
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(k *kind) bool { return k.name == name })
		if i < 0 {
			return nil, fmt.Errorf("there is no kind of fault %q: the kinds are %s", name, trialPlan{kinds: all})
		}
		once := *all[i]
		once.weight = 1
		found = append(found, &once)
	}
	return found, nil
}
