// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"
)

const failingDisk = "VICTIM.*(read-only|input/output)"

var diskKinds = []*kind{
	{name: "disk-full", about: "a replica's disk is full", weight: 5, lasting: true, weakens: true,
		named: "VICTIM.*full", operator: "free space", inject: func(f *fault) { f.untilEnd(f.victim.disk.Fill()) }},
	{name: "disk-full-start", about: "a replica starts on a full disk", weight: 2, lasting: true, weakens: true,
		named: "VICTIM.*(full|no space)", operator: "free space", inject: func(f *fault) {
			f.victim.Kill()
			f.untilEnd(f.victim.disk.Fill())
			f.must(f.victim.Start())
		}},
	{name: "disk-full-all", about: "the disks of all replicas are full", target: onGroup, weight: 1, lasting: true,
		named: noLeader + "|full", excuses: []excuse{noMajority}, operator: "free space", inject: func(f *fault) {
			for _, p := range f.replicas {
				f.untilEnd(p.disk.Fill())
			}
		}},
	{name: "disk-read-only", about: "the file system turns read-only", weight: 4, lasting: true, weakens: true,
		named: failingDisk, operator: "delete the pod, so that the volume is mounted again",
		inject: func(f *fault) { f.untilEnd(f.victim.remount, f.victim.disk.Abort()) }},
	{name: "disk-gone", about: "every access to the disk fails", weight: 3, lasting: true, weakens: true,
		named: failingDisk, operator: "delete the pod, so that the volume is mounted again",
		inject: func(f *fault) { f.untilEnd(f.victim.remount, f.victim.disk.Shutdown()) }},
	{name: "disk-hung", about: "writes to the disk never return", weight: 4, lasting: true, weakens: true,
		named:  "VICTIM.*(disk|volume|writ)",
		inject: func(f *fault) { f.untilEnd(f.victim.disk.Freeze()) }},
	{name: "disk-slow", about: "each fsync takes 200 ms", weight: 2, lasting: true, inject: func(f *fault) {
		f.onSyncs(f.victim, func() syscall.Errno {
			time.Sleep(200 * time.Millisecond)
			return 0
		})
	}},
	{name: "fsync-fails", about: "every fsync fails for 2 s", weight: 3, weakens: true, inject: func(f *fault) {
		f.onSyncs(f.victim, func() syscall.Errno { return syscall.EIO })
		pause(f.ctx, 2*time.Second)
		f.victim.OnSync(nil)
	}},
}

// remount restarts a replica with its volume mounted anew.
func (p *replica) remount() error {
	p.Kill()
	return errors.Join(p.disk.Remount(), p.Start())
}

// onSyncs passes a replica's calls of fsync through a function, and returns after the first.
func (t *trial) onSyncs(p *replica, do func() syscall.Errno) {
	var calls atomic.Int64
	p.OnSync(func(string) syscall.Errno {
		calls.Add(1)
		return do()
	})
	t.untilEnd(func() error { p.OnSync(nil); return nil }, nil)
	t.awaitFor(5*time.Second+t.limits.heal, notInjected, "an fsync", func() error {
		// Without a majority nothing is written, and nothing can be made to fail.
		return expect(calls.Load() > 0 || t.plan.losesMajority(), "%s has not called fsync", p.name)
	})
}
