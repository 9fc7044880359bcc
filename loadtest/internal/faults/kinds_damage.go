// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"math/bits"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/damage"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// Files in a data directory.
const (
	storeFile    = "store/store.db"
	logIndexFile = "raft/raft/wal-meta.db"
	snapshotFile = "snapshot.incoming"
)

var damageKinds = []*kind{
	offlineDamage("bit-value", "a bit flips in a record of the store", (*fault).flipValue),
	{name: "bit-value-running", description: "the same, while the replica runs", weight: 2, weakensQuorum: true,
		losesState: true, inject: func(f *fault) {
			resume, err := machine.Suspend(f.victim.PID()) // Keep the database pages from moving.
			f.undoAtEnd(resume, err)
			f.flipValue()
			f.must(resume())
			f.afterRecovery = append(f.afterRecovery, func() { f.verifyReplica(f.victim) }, f.restartAndVerify)
		}},
	offlineDamage("bit-page-count", "a bit flips in a page's number of entries, which hides a protected route",
		(*fault).hideProtectedRoute),
	{name: "bit-page-count-copied", description: "the same, then that replica leads and another loses its volume",
		target: targetGroup, weight: 1, needsSnapshot: true, inject: (*fault).replicateDamage},
	offlineDamage("bit-bucket-name", "a bit flips in the name of the bucket of records", func(f *fault) {
		e := f.bucketEntries(storeFile, "", "records")[0]
		f.flipBit(storeFile, e.KeyOffset, len(e.Key))
	}),
	offlineDamage("bit-format", "a bit flips in the store's format level", func(f *fault) { f.flipMeta("format") }),
	offlineDamage("bit-members", "a bit flips in the store's list of members", func(f *fault) { f.flipMeta("config") }),
	offlineDamage("bit-applied-entry", "a bit flips in an old entry of the log", (*fault).flipOldEntry),
	offlineDamage("bit-last-entry", "a bit flips in the last entry of the log", func(f *fault) {
		file, frames := f.newestLogFrames()
		f.flipBit(file, frames[len(frames)-1].PayloadOffset, frames[len(frames)-1].Size)
	}),
	offlineDamage("bit-frame-header", "a bit flips in the header of an entry", func(f *fault) {
		file, frames := f.newestLogFrames()
		f.flipBit(file, frames[f.random.IntN(len(frames))].HeaderOffset, 8)
	}),
	offlineDamage("bit-log-index", "a bit flips in a page header of `wal-meta.db`", func(f *fault) {
		f.flipBit(logIndexFile, f.bucketEntries(logIndexFile, "", "")[0].PageOffset, 12)
	}),
	offlineDamage("truncated-log-index", "`wal-meta.db` is truncated", func(f *fault) {
		f.must(damage.Truncate(f.victim.dataPath(logIndexFile), 2*os.Getpagesize()))
	}),
	offlineDamage("truncated-store", "the store is truncated", func(f *fault) {
		f.must(damage.Truncate(f.victim.dataPath(storeFile), f.protectedRoutes()[0].PageOffset))
	}),
	offlineDamage("truncated-log", "the log is truncated", func(f *fault) {
		file, frames := f.newestLogFrames()
		f.must(damage.Truncate(f.victim.dataPath(file), frames[f.random.IntN(len(frames))].PayloadOffset))
	}),
	offlineDamage("empty-file", "the store, `group.json`, `boots.json` or `incarnation` has 0 bytes", func(f *fault) {
		files := []string{storeFile, "raft/group.json", "raft/boots.json", "raft/incarnation"}
		f.must(damage.Truncate(f.victim.dataPath(files[f.random.IntN(len(files))]), 0))
	}).withTrimmedLogs(),
	{name: "bit-snapshot", description: "a bit flips in a snapshot that a replica has received", weight: 2,
		weakensQuorum: true, losesState: true, needsSnapshot: true, inject: func(f *fault) {
			at, mask := f.random.Float64(), byte(1)<<f.random.IntN(8)
			f.duringSnapshot(f.wipeVictim, func() error {
				file := f.victim.dataPath(filepath.Join("raft", snapshotFile))
				info, err := os.Stat(file)
				if err != nil {
					return err
				}
				return damage.FlipBits(file, int(at*float64(info.Size())), mask)
			})
		}},
	{name: "bit-history-two",
		description: "a bit flips in the history of two running replicas, while the third is behind",
		target:      targetGroup, weight: 1, exemptions: []exemption{lateWithoutQuorum},
		inject: (*fault).damageTwoHistories},
	{name: "bit-log-two", description: "a bit flips in an old entry of the log of two replicas", target: targetGroup,
		weight: 1, exemptions: []exemption{lateWithoutQuorum}, manualFix: "`fleetgate recover`, if `status` says so",
		inject: (*fault).damageTwoLogs},
}

// offlineDamage returns a kind of fault that changes the files of a replica while it is stopped.
func offlineDamage(name, about string, change func(*fault)) *kind {
	return &kind{name: name, description: about, weight: 2, weakensQuorum: true, losesState: true,
		inject: func(f *fault) {
			f.victim.Kill()
			change(f)
			f.must(f.victim.Start())
			f.afterRecovery = append(f.afterRecovery, func() { f.verifyReplica(f.victim) })
		}}
}

// withTrimmedLogs makes a kind run against logs that lack their first entries, and so cannot rebuild a store.
func (k *kind) withTrimmedLogs() *kind {
	k.needsSnapshot = true
	return k
}

func (f *fault) restartAndVerify() {
	f.victim.Kill()
	f.must(f.victim.Start())
	f.awaitReady(f.victim)
	f.verifyReplica(f.victim)
}

// flipBit flips one random bit in a byte range of one of the victim's files.
func (f *fault) flipBit(file string, at, size int) {
	f.must(damage.FlipBits(f.victim.dataPath(file), at+f.random.IntN(size), 1<<f.random.IntN(8)))
}

// bucketEntries returns the entries of a bucket whose keys contain a text. It fails the trial if there are none.
func (f *fault) bucketEntries(file, bucket, text string) []damage.Entry {
	all, err := damage.Entries(f.victim.dataPath(file))
	f.must(err)
	all = slices.DeleteFunc(all, func(e damage.Entry) bool { return e.Bucket != bucket || !strings.Contains(e.Key, text) })
	f.must(expect(len(all) > 0, "%s has no key %q in the bucket %q", file, text, bucket))
	return all
}

// protectedRoutes returns the records of the protected routes, in a random order.
func (f *fault) protectedRoutes() []damage.Entry {
	all := f.bucketEntries(storeFile, "records", "HTTPRoute/vault")
	f.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (f *fault) flipValue() {
	e := f.protectedRoutes()[0]
	f.flipBit(storeFile, e.ValueOffset, e.ValueSize)
}

func (f *fault) flipMeta(key string) {
	e := f.bucketEntries(storeFile, "meta", key)[0]
	f.flipBit(storeFile, e.ValueOffset, e.ValueSize)
}

// hideProtectedRoute clears the highest set bit in the entry count of a page that holds a protected route. It prefers a
// page on which this hides the route itself, and not only later entries.
func (f *fault) hideProtectedRoute() {
	highest := func(e damage.Entry) int { return 1 << (bits.Len(uint(e.Count)) - 1) }
	all := f.protectedRoutes()
	e := all[max(0, slices.IndexFunc(all, func(e damage.Entry) bool { return e.Count-highest(e) <= e.Index }))]
	f.must(damage.FlipBits(f.victim.dataPath(storeFile), e.PageOffset+damage.CountOffset, byte(highest(e))))
}

func (f *fault) replicateDamage() {
	f.victim.Kill()
	f.hideProtectedRoute()
	f.must(f.victim.Start())
	f.awaitHealthy()
	f.await("a leader", func() error { return f.makeLeader(f.ctx, f.victim) })
	other := &fault{trial: f.trial, victim: f.nonVictims()[0]}
	other.duringSnapshot(other.wipeVictim, func() error { return nil })
}

func (f *fault) flipOldEntry() {
	file, frames := f.newestLogFrames()
	e := frames[f.random.IntN((len(frames)+1)/2)]
	f.flipBit(file, e.PayloadOffset, e.Size)
}

func (f *fault) damageTwoHistories() {
	damaged, sound := []*replica{f.victim, f.nonVictims()[0]}, f.nonVictims()[1]
	f.stopReplica(sound, syscall.SIGTERM)
	f.changeSettings(judge.Route)
	mark := f.judge.NewestVersions()
	f.await("changes", func() error { return expect(f.judge.HasVersions(f.a.name, mark), "Envoy a lacks some") })
	exits := map[*replica]int{}
	for _, p := range damaged {
		exits[p] = p.Exits()
		resume, err := machine.Suspend(p.PID()) // Keep the database pages from moving.
		f.undoAtEnd(resume, err)
		one := &fault{trial: f.trial, victim: p}
		e := slices.MaxFunc(one.bucketEntries(storeFile, "history", ""), func(a, b damage.Entry) int {
			return a.ValueSize - b.ValueSize
		})
		one.flipBit(storeFile, e.ValueOffset, e.ValueSize)
		f.must(resume())
	}
	for _, p := range damaged {
		f.await("the audit", func() error {
			marks, _ := filepath.Glob(p.dataPath("raft/damaged*")) // the pattern is valid
			return expect(len(marks) > 0 || p.Exits() > exits[p], "%s has not found its damage", p.name)
		})
	}
	f.must(sound.Start())
	f.awaitRepair(sound, damaged)
}

func (f *fault) damageTwoLogs() {
	damaged := []*replica{f.victim, f.nonVictims()[0]}
	f.forEachReplica(damaged, func(p *replica) error { p.Kill(); return nil })
	for _, p := range damaged {
		(&fault{trial: f.trial, victim: p}).flipOldEntry()
	}
	f.forEachReplica(damaged, (*replica).Start)
	f.awaitRepair(f.nonVictims()[1], damaged)
}

var (
	recoveryAdvice    = regexp.MustCompile("`fleetgate recover` with the settings of (replica-[0-9])")
	conditionalAdvice = regexp.MustCompile("lost for good|if possible")
)

// awaitRepair waits until the group has healed, or until fleetgate status advises a recovery on a specific replica. In
// the second case, it runs that recovery.
func (f *fault) awaitRepair(sound *replica, damaged []*replica) {
	var named string
	f.await("a repair, or the advice to recover", func() error {
		if checkAllReady(f.ctx, f.replicas) == nil && f.checkSameState(f.ctx) == nil {
			return nil
		}
		findings, err := f.statusFindings(f.ctx, sound)
		for _, finding := range findings {
			// Ignore conditional advice, which appears while a replica is still starting and applies only if its disk
			// is lost.
			if m := recoveryAdvice.FindStringSubmatch(finding); m != nil && !conditionalAdvice.MatchString(finding) {
				f.must(expect(f.kind.manualFix != "", "status advises a recovery: %s", finding))
				f.finding, named = finding, m[1]
				return nil
			}
		}
		return fmt.Errorf("status finds %.400q (%v)", findings, err)
	})
	for _, p := range f.replicas {
		if p.name == named {
			_, err := f.runFleetgate(f.ctx, p, "recover", "--config", p.configPath(), "--yes")
			f.failOnError(judge.NotHealed, "recover", err)
		}
	}
	f.awaitReady(f.replicas...)
	for _, p := range damaged {
		f.afterRecovery = append(f.afterRecovery, func() { f.verifyReplica(p) })
	}
}

// newestLogFrames returns the newest log file that has entries, and the frames in that file.
func (f *fault) newestLogFrames() (string, []damage.Frame) {
	files, _ := filepath.Glob(f.victim.dataPath("raft/raft/*.wal")) // the pattern is valid
	for _, file := range slices.Backward(files) {
		frames, err := damage.Frames(file)
		f.must(err)
		if len(frames) > 0 {
			return filepath.Join("raft/raft", filepath.Base(file)), frames
		}
	}
	f.must(fmt.Errorf("the log of %s has no entries", f.victim.name))
	return "", nil
}

// duringSnapshot calls cause, which must make the victim need a snapshot. It then calls act while the victim is blocked
// in the fsync of the first snapshot that it receives.
func (f *fault) duringSnapshot(cause func(), act func() error) {
	first, acted := make(chan struct{}, 1), make(chan error, 1)
	first <- struct{}{}
	f.victim.OnSync(func(path string) syscall.Errno {
		if filepath.Base(path) == snapshotFile {
			select {
			case <-first:
				acted <- act()
			default:
			}
		}
		return 0
	})
	defer f.victim.OnSync(nil)
	cause()
	f.confirmEffect("a snapshot", func() error { return expect(len(acted) > 0, "%s has received none", f.victim.name) })
	f.must(<-acted)
	f.afterRecovery = append(f.afterRecovery, func() { f.verifyReplica(f.victim) })
}
