// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"cmp"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var logKinds = []*kind{
	{name: "links-slow", description: "round trips between the voters take 10 to 100 ms", target: targetLinks, weight: 5,
		persistent: true, inject: func(f *fault) {
			roundTrip := drawRoundTrip(f.draws)
			f.noteDrawn("%v", roundTrip)
			f.delayVoters(roundTrip)
		}},
	{name: "long-log", target: targetGroup, weight: 5,
		description: "with such links and a long log, a replica returns after a while, with damage as drawn",
		prepare: func(f *fault) {
			r := drawLongRepair(f.draws)
			f.noteDrawn("%d more entries, round trips of %v, %s after %v", r.entries, r.roundTrip, r.damage, r.down)
			f.growLog(r.entries)
			f.injectPrepared = func() { f.repairWithLongLog(r) }
		}},
}

// longRepair describes a replica's return to a group with a long log.
type longRepair struct {
	entries   int // added to the log before the fault
	roundTrip time.Duration
	down      time.Duration
	damage    string
}

func drawRoundTrip(random *rand.Rand) time.Duration {
	return 10*time.Millisecond + upTo(random, 90*time.Millisecond)
}

func drawLongRepair(random *rand.Rand) longRepair {
	return longRepair{entries: 500 + random.IntN(3500), roundTrip: drawRoundTrip(random),
		down:   2*time.Second + upTo(random, 6*time.Second),
		damage: oneOf(random, "no damage", "a damaged store", "a damaged store", "a damaged log", "a lost volume")}
}

func (t *trial) delayVoters(roundTrip time.Duration) {
	var hosts []*machine.Host
	for _, p := range t.voters() {
		hosts = append(hosts, p.Host)
	}
	t.undoAtEnd(t.machine.Delay(roundTrip/2, hosts...))
}

// growLog adds entries to the log. Each entry ends the drain of a replica that is not drained, and so changes nothing.
func (t *trial) growLog(entries int) {
	var leader *replica
	t.await("a leader", func() (err error) {
		leader, err = t.findLeader(t.ctx, t.replicas[0])
		return err
	})
	before := t.appliedIndex(leader)
	var all errgroup.Group
	all.SetLimit(16)
	request := api.DrainRequest{Replica: replicaID(t.awaitView(leader), leader)}
	for range entries {
		all.Go(func() error { return leader.callAdmin(t.ctx, "/v1/replicas/drain", request, nil) })
	}
	t.must(all.Wait())
	grown := t.appliedIndex(leader) - before
	t.must(expect(grown >= uint64(entries), "the log has grown by %d of %d entries", grown, entries))
}

func (t *trial) appliedIndex(p *replica) uint64 {
	var state api.StoreHash
	t.await("the index", func() error { return p.callAdmin(t.ctx, "/v1/hash", nil, &state) })
	return state.Index
}

func (f *fault) repairWithLongLog(r longRepair) {
	f.delayVoters(r.roundTrip)
	f.victim.Kill()
	f.changeSettings(judge.Settings...)
	pause(f.ctx, r.down)
	switch r.damage {
	case "a damaged store":
		f.flipValue()
	case "a damaged log":
		f.flipOldEntry()
	case "a lost volume":
		f.must(f.victim.disk.Wipe())
	}
	f.must(f.victim.Start())
	f.awaitReturn()
	f.afterRecovery = append(f.afterRecovery, func() { f.verifyReplica(f.victim) })
}

// awaitReturn waits until the victim, which has just started, is ready and follows the log. Its index must grow,
// because a store that it has copied from a peer is also current for a moment.
func (f *fault) awaitReturn() {
	var first uint64
	peer := f.nonVictims()[0]
	f.awaitWithin(time.Now(), f.limits.repair, judge.LateRepair, f.victim.name, func() error {
		var own, others api.StoreHash
		if err := cmp.Or(f.victim.checkReady(f.ctx), peer.callAdmin(f.ctx, "/v1/hash", nil, &others),
			f.victim.callAdmin(f.ctx, "/v1/hash", nil, &own)); err != nil {
			return err
		}
		first = cmp.Or(first, own.Index)
		return expect(own.Index > first && own.Index >= others.Index, "it is at index %d, and %s at %d", own.Index,
			peer.name, others.Index)
	})
}
