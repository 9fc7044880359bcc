// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

var (
	powerCut = &kind{name: "power-cut", description: "a replica loses power twice, during bursts of changes", weight: 4,
		weakensQuorum: true, inject: func(f *fault) {
			for range 2 {
				f.duringBurst(func() { f.cutPower(f.victim) })
				pause(f.ctx, time.Duration(f.random.IntN(1000))*time.Millisecond)
			}
		}}
	volumeWiped = &kind{name: "volume-wiped", description: "a replica loses its volume", weight: 3, weakensQuorum: true,
		losesState: true, inject: func(f *fault) {
			f.wipeVictim()
			f.afterRecovery = append(f.afterRecovery, func() { f.verifyReplica(f.victim) })
		}}
)

var volumeKinds = []*kind{
	powerCut,
	{name: "power-cut-all", description: "all replicas lose power, and start without an API server; an Envoy restarts",
		target: targetGroup, weight: 2, exemptions: []exemption{lateWithoutAPIServer, lostInRestart},
		inject: func(f *fault) {
			f.changeSettings(judge.Route, judge.Passwords, judge.Policy)
			f.cutFromAPIServers(f.replicas...)
			f.cutPower(f.replicas...)
			f.awaitReady(f.replicas...)
			f.restartEnvoy(f.a, nil, nil)
		}},
	{name: "power-cut-snapshot", description: "a replica loses power while it receives a snapshot", weight: 2,
		weakensQuorum: true, losesState: true, needsSnapshot: true, inject: func(f *fault) {
			f.duringSnapshot(f.wipeVictim, f.victim.disk.Shutdown)
			f.must(f.victim.remount())
		}},
	{name: "behind-snapshot", description: "a replica returns after the leader's log has passed it", target: targetGroup,
		weight: 1, replicas: 5, needsSnapshot: true, inject: (*fault).forceSnapshotCatchUp},
	volumeWiped,
	{name: "volumes-wiped",
		description: "two of three replicas lose their volumes; a new Envoy first reaches one of them",
		target:      targetGroup, weight: 1, findingPattern: "recover",
		exemptions: []exemption{lateWithoutQuorum, lostInRestart, staleAfterRestart},
		manualFix:  "`fleetgate recover`", inject: (*fault).wipeMajority},
	{name: "volume-old", description: "a volume is replaced by an older copy", weight: 3, weakensQuorum: true,
		losesState: true, inject: func(f *fault) { f.revertVolume(func() { f.changeSettings(judge.Settings...) }) }},
	{name: "volume-old-key", description: "the same, with a copy from before a rotation of the seal key",
		target: targetGroup, weight: 1, inject: func(f *fault) { f.revertVolume(func() { f.beginRotation()() }) }},
	{name: "volumes-swapped", description: "two of three replicas get each other's volumes", target: targetGroup,
		weight: 1, persistent: true, findingPattern: noLeaderPattern, exemptions: []exemption{lateWithoutQuorum},
		manualFix: "swap them back", inject: func(f *fault) {
			f.statusReplica = f.nonVictims()[1]
			swap := func() error { return swapVolumes(f.victim, f.nonVictims()[0]) }
			f.undoAtEnd(swap, swap())
		}},
}

// duringBurst calls do while changes are being written as fast as the API server accepts them.
func (f *fault) duringBurst(do func()) {
	written := make(chan error, 1)
	go func() { written <- f.tenants.changeAll(f.ctx, judge.Route, judge.Route) }()
	pause(f.ctx, time.Duration(20+f.random.IntN(100))*time.Millisecond)
	do()
	f.must(<-written)
}

// cutPower simulates a power failure. It discards the replicas' unsynced writes, and restarts the replicas.
func (t *trial) cutPower(replicas ...*replica) {
	t.forEachReplica(replicas, func(p *replica) error { return p.disk.Shutdown() })
	t.forEachReplica(replicas, func(p *replica) error { p.Kill(); return nil })
	t.forEachReplica(replicas, (*replica).remount)
}

func (p *replica) wipeVolume() error {
	p.Kill()
	return errors.Join(p.disk.Wipe(), p.Start())
}

func (f *fault) wipeVictim() { f.must(f.victim.wipeVolume()) }

// forceSnapshotCatchUp makes the victim catch up from a snapshot. While the victim is down, it transfers leadership to
// a replica whose log begins with a snapshot.
func (f *fault) forceSnapshotCatchUp() {
	f.victim.Kill()
	f.changeSettings(judge.Route)
	f.awaitChanges()
	other := f.nonVictims()[0]
	f.must(other.wipeVolume())
	f.awaitReady(other)
	f.await("a leader", func() error { return f.makeLeader(f.ctx, other) })
	f.duringSnapshot(func() { f.must(f.victim.Start()) }, func() error { return nil })
}

func (f *fault) wipeMajority() {
	survivor, lost := f.nonVictims()[0], []*replica{f.victim, f.nonVictims()[1]}
	f.forEachReplica(lost, func(p *replica) error { p.Kill(); return nil })
	f.forEachReplica(lost, (*replica).wipeVolume)
	f.undoAtEnd(func() error {
		_, err := f.runFleetgate(f.ctx, survivor, "recover", "--config", survivor.configPath(), "--yes")
		f.failOnError(judge.NotHealed, "recover", err)
		f.awaitReady(f.replicas...)
		return nil
	}, nil)
	f.restartEnvoy(f.a, nil, f.victim)
}

// revertVolume copies the victim's volume, calls meanwhile, and then replaces the volume with the older copy.
func (f *fault) revertVolume(meanwhile func()) {
	image, err := f.victim.disk.Copy()
	f.must(err)
	later := f.victim.disk.Path("later")
	f.must(os.WriteFile(later, nil, 0o600))
	meanwhile()
	f.victim.Kill()
	f.must(f.victim.disk.Restore(image))
	_, err = os.Stat(later)
	f.must(expect(errors.Is(err, fs.ErrNotExist), "the copy has a file that is newer than it"))
	f.must(f.victim.Start())
	f.afterRecovery = append(f.afterRecovery, func() { f.verifyReplica(f.victim) })
}

func swapVolumes(a, b *replica) error {
	a.Kill()
	b.Kill()
	before, errBefore := os.ReadFile(a.dataPath("raft/incarnation"))
	err := a.disk.Swap(b.disk)
	after, errAfter := os.ReadFile(b.dataPath("raft/incarnation"))
	return errors.Join(errBefore, err, errAfter, expect(bytes.Equal(before, after), "the volumes were not swapped"),
		a.Start(), b.Start())
}

// peersOf returns all replicas except p.
func (r *rig) peersOf(p *replica) []*replica { return without(r.replicas, p) }

func without(all []*replica, p *replica) []*replica {
	return slices.DeleteFunc(slices.Clone(all), func(other *replica) bool { return other == p })
}
