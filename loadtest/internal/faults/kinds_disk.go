// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"
)

const diskErrorPattern = "VICTIM.*(read-only|input/output)"

var diskKinds = []*kind{
	{name: "disk-full", description: "a replica's disk is full", weight: 5, persistent: true, weakensQuorum: true,
		findingPattern: "VICTIM.*full", manualFix: "free space",
		inject: func(f *fault) { f.undoAtEnd(f.victim.disk.Fill()) }},
	{name: "disk-full-start", description: "a replica starts on a full disk", weight: 2, persistent: true,
		weakensQuorum: true, findingPattern: "VICTIM.*(full|no space)", manualFix: "free space", inject: func(f *fault) {
			f.victim.Kill()
			f.undoAtEnd(f.victim.disk.Fill())
			f.must(f.victim.Start())
		}},
	{name: "disk-full-all", description: "the disks of all replicas are full", target: targetGroup, weight: 1,
		persistent: true, findingPattern: noLeaderPattern + "|full", exemptions: []exemption{lateWithoutQuorum},
		manualFix: "free space", inject: func(f *fault) {
			for _, p := range f.replicas {
				f.undoAtEnd(p.disk.Fill())
			}
		}},
	{name: "disk-read-only", description: "the file system turns read-only", weight: 4, persistent: true,
		weakensQuorum: true, findingPattern: diskErrorPattern,
		manualFix: "delete the pod, so that the volume is mounted again",
		inject:    func(f *fault) { f.undoAtEnd(f.victim.remount, f.victim.disk.Abort()) }},
	{name: "disk-gone", description: "every access to the disk fails", weight: 3, persistent: true, weakensQuorum: true,
		findingPattern: diskErrorPattern, manualFix: "delete the pod, so that the volume is mounted again",
		inject: func(f *fault) { f.undoAtEnd(f.victim.remount, f.victim.disk.Shutdown()) }},
	{name: "disk-hung", description: "writes to the disk never return", weight: 4, persistent: true, weakensQuorum: true,
		findingPattern: "VICTIM.*(disk|volume|writ)",
		inject:         func(f *fault) { f.undoAtEnd(f.victim.disk.Freeze()) }},
	{name: "disk-slow", description: "each fsync takes 200 ms", weight: 2, persistent: true, inject: func(f *fault) {
		f.interceptFsync(f.victim, func() syscall.Errno {
			time.Sleep(200 * time.Millisecond)
			return 0
		})
	}},
	{name: "fsync-fails", description: "every fsync fails for 2 s", weight: 3, weakensQuorum: true,
		inject: func(f *fault) {
			f.interceptFsync(f.victim, func() syscall.Errno { return syscall.EIO })
			pause(f.ctx, 2*time.Second)
			f.victim.OnSync(nil)
		}},
}

// remount restarts a replica with its volume mounted anew.
func (p *replica) remount() error {
	p.Kill()
	return errors.Join(p.disk.Remount(), p.Start())
}

// interceptFsync runs do for each fsync of a replica until the fault ends. It returns after the first fsync.
func (t *trial) interceptFsync(p *replica, do func() syscall.Errno) {
	var calls atomic.Int64
	p.OnSync(func(string) syscall.Errno {
		calls.Add(1)
		return do()
	})
	t.undoAtEnd(func() error { p.OnSync(nil); return nil }, nil)
	t.confirmEffect("an fsync", func() error {
		// Without a majority nothing is written, so there may be no fsync to intercept.
		return expect(calls.Load() > 0 || t.plan.losesMajority(), "%s has not called fsync", p.name)
	})
}
