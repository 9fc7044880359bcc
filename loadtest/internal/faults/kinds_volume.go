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
	powerCut = &kind{name: "power-cut", about: "a replica loses power twice, during bursts of changes", weight: 4,
		weakens: true, inject: func(f *fault) {
			for range 2 {
				f.duringBurst(func() { f.cutPower(f.victim) })
				pause(f.ctx, time.Duration(f.random.IntN(1000))*time.Millisecond)
			}
		}}
	wiped = &kind{name: "volume-wiped", about: "a replica loses its volume", weight: 3, weakens: true, loses: true,
		inject: func(f *fault) {
			f.wipeVictim()
			f.after = append(f.after, func() { f.inspect(f.victim) })
		}}
)

var volumeKinds = []*kind{
	powerCut,
	{name: "power-cut-all", about: "all replicas lose power, and start without an API server; an Envoy restarts",
		target: onGroup, weight: 2, excuses: []excuse{noAPIServer, restarted}, inject: func(f *fault) {
			f.change(judge.Route, judge.Passwords, judge.Policy)
			f.cutFromAPIServers(f.replicas...)
			f.cutPower(f.replicas...)
			f.awaitReady(f.replicas...)
			f.restartEnvoy(f.a, nil, nil)
		}},
	{name: "power-cut-snapshot", about: "a replica loses power while it receives a snapshot", weight: 2, weakens: true,
		loses: true, snapshot: true, inject: func(f *fault) {
			f.duringSnapshot(f.wipeVictim, f.victim.disk.Shutdown)
			f.must(f.victim.remount())
		}},
	{name: "behind-snapshot", about: "a replica returns after the leader's log has passed it", target: onGroup,
		weight: 1, replicas: 5, snapshot: true, inject: (*fault).fallBehind},
	wiped,
	{name: "volumes-wiped", about: "two of three replicas lose their volumes; a new Envoy first reaches one of them",
		target: onGroup, weight: 1, named: "recover", excuses: []excuse{noMajority, restarted, lastCopy},
		operator: "`fleetgate recover`", inject: (*fault).loseMajority},
	{name: "volume-old", about: "a volume is replaced by an older copy", weight: 3, weakens: true, loses: true,
		inject: func(f *fault) { f.revertVolume(func() { f.change(judge.Settings...) }) }},
	{name: "volume-old-key", about: "the same, with a copy from before a rotation of the seal key", target: onGroup,
		weight: 1, inject: func(f *fault) { f.revertVolume(func() { f.beginRotation()() }) }},
	{name: "volumes-swapped", about: "two of three replicas get each other's volumes", target: onGroup, weight: 1,
		lasting: true, named: noLeader, excuses: []excuse{noMajority}, operator: "swap them back",
		inject: func(f *fault) {
			f.witness = f.others()[1]
			swap := func() error { return swapVolumes(f.victim, f.others()[0]) }
			f.untilEnd(swap, swap())
		}},
}

// duringBurst calls a function while changes are written as fast as the API server takes them.
func (f *fault) duringBurst(do func()) {
	written := make(chan error, 1)
	go func() { written <- f.tenants.changeAll(f.ctx, judge.Route, judge.Route) }()
	pause(f.ctx, time.Duration(20+f.random.IntN(100))*time.Millisecond)
	do()
	f.must(<-written)
}

// cutPower discards what replicas have not synced, and starts them again.
func (t *trial) cutPower(replicas ...*replica) {
	t.each(replicas, func(p *replica) error { return p.disk.Shutdown() })
	t.each(replicas, func(p *replica) error { p.Kill(); return nil })
	t.each(replicas, (*replica).remount)
}

func (p *replica) wipe() error {
	p.Kill()
	return errors.Join(p.disk.Wipe(), p.Start())
}

func (f *fault) wipeVictim() { f.must(f.victim.wipe()) }

// fallBehind lets a replica whose log begins with a snapshot lead, while the victim is down.
func (f *fault) fallBehind() {
	f.victim.Kill()
	f.change(judge.Route)
	f.awaitChanges()
	other := f.others()[0]
	f.must(other.wipe())
	f.awaitReady(other)
	f.await("a leader", func() error { return f.lead(f.ctx, other) })
	f.duringSnapshot(func() { f.must(f.victim.Start()) }, func() error { return nil })
}

func (f *fault) loseMajority() {
	survivor, lost := f.others()[0], []*replica{f.victim, f.others()[1]}
	f.each(lost, func(p *replica) error { p.Kill(); return nil })
	f.each(lost, (*replica).wipe)
	f.untilEnd(func() error {
		_, err := f.fleetgate(f.ctx, survivor, "recover", "--config", survivor.config(), "--yes")
		f.fail(judge.NotHealed, "recover", err)
		f.awaitReady(f.replicas...)
		return nil
	}, nil)
	f.restartEnvoy(f.a, nil, f.victim)
}

// revertVolume copies the victim's volume, calls meanwhile, and puts the copy in the volume's place.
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
	f.after = append(f.after, func() { f.inspect(f.victim) })
}

func swapVolumes(a, b *replica) error {
	a.Kill()
	b.Kill()
	before, errBefore := os.ReadFile(a.file("raft/incarnation"))
	err := a.disk.Swap(b.disk)
	after, errAfter := os.ReadFile(b.file("raft/incarnation"))
	return errors.Join(errBefore, err, errAfter, expect(bytes.Equal(before, after), "the volumes were not swapped"),
		a.Start(), b.Start())
}

// peersOf returns the replicas other than one.
func (r *rig) peersOf(p *replica) []*replica {
	return slices.DeleteFunc(slices.Clone(r.replicas), func(other *replica) bool { return other == p })
}
