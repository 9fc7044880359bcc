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
	stopped("bit-value", "a bit flips in a record of the store", (*fault).flipValue),
	{name: "bit-value-running", about: "the same, while the replica runs", weight: 2, weakens: true, loses: true,
		inject: func(f *fault) {
			resume, err := machine.Suspend(f.victim.PID()) // so that the pages stay where they are
			f.untilEnd(resume, err)
			f.flipValue()
			f.must(resume())
			f.after = append(f.after, func() { f.inspect(f.victim) }, f.restartAndInspect)
		}},
	stopped("bit-page-count", "a bit flips in a page's number of entries, which hides a protected route",
		(*fault).hideVault),
	{name: "bit-page-count-copied", about: "the same, then that replica leads and another loses its volume",
		target: onGroup, weight: 1, snapshot: true, inject: (*fault).copyDamage},
	stopped("bit-bucket-name", "a bit flips in the name of the bucket of records", func(f *fault) {
		e := f.entries(storeFile, "", "records")[0]
		f.flip(storeFile, e.KeyAt, len(e.Key))
	}),
	stopped("bit-format", "a bit flips in the store's format level", func(f *fault) { f.flipMeta("format") }),
	stopped("bit-members", "a bit flips in the store's list of members", func(f *fault) { f.flipMeta("config") }),
	stopped("bit-applied-entry", "a bit flips in an old entry of the log", (*fault).flipOldEntry),
	stopped("bit-last-entry", "a bit flips in the last entry of the log", func(f *fault) {
		file, frames := f.frames()
		f.flip(file, frames[len(frames)-1].PayloadAt, frames[len(frames)-1].Size)
	}),
	stopped("bit-frame-header", "a bit flips in the header of an entry", func(f *fault) {
		file, frames := f.frames()
		f.flip(file, frames[f.random.IntN(len(frames))].HeaderAt, 8)
	}),
	stopped("bit-log-index", "a bit flips in a page header of `wal-meta.db`", func(f *fault) {
		f.flip(logIndexFile, f.entries(logIndexFile, "", "")[0].PageAt, 12)
	}),
	stopped("truncated-log-index", "`wal-meta.db` is truncated", func(f *fault) {
		f.must(damage.Truncate(f.victim.file(logIndexFile), 2*os.Getpagesize()))
	}),
	stopped("truncated-store", "the store is truncated", func(f *fault) {
		f.must(damage.Truncate(f.victim.file(storeFile), f.vaults()[0].PageAt))
	}),
	stopped("truncated-log", "the log is truncated", func(f *fault) {
		file, frames := f.frames()
		f.must(damage.Truncate(f.victim.file(file), frames[f.random.IntN(len(frames))].PayloadAt))
	}),
	stopped("empty-file", "the store, `group.json`, `boots.json` or `incarnation` has 0 bytes", func(f *fault) {
		files := []string{storeFile, "raft/group.json", "raft/boots.json", "raft/incarnation"}
		f.must(damage.Truncate(f.victim.file(files[f.random.IntN(len(files))]), 0))
	}).afterSnapshot(),
	{name: "bit-snapshot", about: "a bit flips in a snapshot that a replica has received", weight: 2, weakens: true,
		loses: true, snapshot: true, inject: func(f *fault) {
			at, mask := f.random.Float64(), byte(1)<<f.random.IntN(8)
			f.duringSnapshot(f.wipeVictim, func() error {
				file := f.victim.file(filepath.Join("raft", snapshotFile))
				info, err := os.Stat(file)
				if err != nil {
					return err
				}
				return damage.Flip(file, int(at*float64(info.Size())), mask)
			})
		}},
	{name: "bit-history-two", about: "a bit flips in the history of two running replicas, while the third is behind",
		target: onGroup, weight: 1, excuses: []excuse{noMajority}, inject: (*fault).damageTwoHistories},
	{name: "bit-log-two", about: "a bit flips in an old entry of the log of two replicas", target: onGroup, weight: 1,
		excuses: []excuse{noMajority}, operator: "`fleetgate recover`, if `status` says so",
		inject: (*fault).damageTwoLogs},
}

// stopped returns a kind that changes the files of a replica while it is stopped.
func stopped(name, about string, change func(*fault)) *kind {
	return &kind{name: name, about: about, weight: 2, weakens: true, loses: true, inject: func(f *fault) {
		f.victim.Kill()
		change(f)
		f.must(f.victim.Start())
		f.after = append(f.after, func() { f.inspect(f.victim) })
	}}
}

// afterSnapshot lets a kind meet logs that lack their first entries, and so cannot rebuild a store.
func (k *kind) afterSnapshot() *kind {
	k.snapshot = true
	return k
}

func (f *fault) restartAndInspect() {
	f.victim.Kill()
	f.must(f.victim.Start())
	f.awaitReady(f.victim)
	f.inspect(f.victim)
}

// flip flips one bit in a range of a file.
func (f *fault) flip(file string, at, size int) {
	f.must(damage.Flip(f.victim.file(file), at+f.random.IntN(size), 1<<f.random.IntN(8)))
}

// entries returns the entries of a bucket whose keys contain a text, of which there must be some.
func (f *fault) entries(file, bucket, text string) []damage.Entry {
	all, err := damage.Entries(f.victim.file(file))
	f.must(err)
	all = slices.DeleteFunc(all, func(e damage.Entry) bool { return e.Bucket != bucket || !strings.Contains(e.Key, text) })
	f.must(expect(len(all) > 0, "%s has no key %q in the bucket %q", file, text, bucket))
	return all
}

// vaults returns the records of the protected routes, in a random order.
func (f *fault) vaults() []damage.Entry {
	all := f.entries(storeFile, "records", "HTTPRoute/vault")
	f.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (f *fault) flipValue() {
	e := f.vaults()[0]
	f.flip(storeFile, e.ValueAt, e.ValueSize)
}

func (f *fault) flipMeta(key string) {
	e := f.entries(storeFile, "meta", key)[0]
	f.flip(storeFile, e.ValueAt, e.ValueSize)
}

// hideVault clears the highest bit of the count of a page with a protected route. It prefers a page on which that hides
// the route itself, and not only what follows it.
func (f *fault) hideVault() {
	highest := func(e damage.Entry) int { return 1 << (bits.Len(uint(e.Count)) - 1) }
	all := f.vaults()
	e := all[max(0, slices.IndexFunc(all, func(e damage.Entry) bool { return e.Count-highest(e) <= e.Index }))]
	f.must(damage.Flip(f.victim.file(storeFile), e.PageAt+damage.CountOffset, byte(highest(e))))
}

func (f *fault) copyDamage() {
	f.victim.Kill()
	f.hideVault()
	f.must(f.victim.Start())
	f.awaitWell()
	f.await("a leader", func() error { return f.lead(f.ctx, f.victim) })
	other := &fault{trial: f.trial, victim: f.others()[0]}
	other.duringSnapshot(other.wipeVictim, func() error { return nil })
}

func (f *fault) flipOldEntry() {
	file, frames := f.frames()
	e := frames[f.random.IntN((len(frames)+1)/2)]
	f.flip(file, e.PayloadAt, e.Size)
}

func (f *fault) damageTwoHistories() {
	damaged, sound := []*replica{f.victim, f.others()[0]}, f.others()[1]
	f.stop(sound, syscall.SIGTERM)
	f.change(judge.Route)
	mark := f.judge.Mark()
	f.await("changes", func() error { return expect(f.judge.Has(f.a.name, mark), "Envoy a lacks some") })
	exits := map[*replica]int{}
	for _, p := range damaged {
		exits[p] = p.Exits()
		resume, err := machine.Suspend(p.PID()) // so that the pages stay where they are
		f.untilEnd(resume, err)
		one := &fault{trial: f.trial, victim: p}
		e := slices.MaxFunc(one.entries(storeFile, "history", ""), func(a, b damage.Entry) int {
			return a.ValueSize - b.ValueSize
		})
		one.flip(storeFile, e.ValueAt, e.ValueSize)
		f.must(resume())
	}
	for _, p := range damaged {
		f.await("the audit", func() error {
			marks, _ := filepath.Glob(p.file("raft/damaged*")) // the pattern is valid
			return expect(len(marks) > 0 || p.Exits() > exits[p], "%s has not found its damage", p.name)
		})
	}
	f.must(sound.Start())
	f.awaitRepair(sound, damaged)
}

func (f *fault) damageTwoLogs() {
	damaged := []*replica{f.victim, f.others()[0]}
	f.each(damaged, func(p *replica) error { p.Kill(); return nil })
	for _, p := range damaged {
		(&fault{trial: f.trial, victim: p}).flipOldEntry()
	}
	f.each(damaged, (*replica).Start)
	f.awaitRepair(f.others()[1], damaged)
}

var (
	recoveryAdvice = regexp.MustCompile("`fleetgate recover` with the settings of (replica-[0-9])")
	conditional    = regexp.MustCompile("lost for good|if possible")
)

// awaitRepair waits until the group has healed, or status names the replica on which to recover it, and does that.
func (f *fault) awaitRepair(sound *replica, damaged []*replica) {
	var named string
	f.await("a repair, or the advice to recover", func() error {
		if allReady(f.ctx, f.replicas) == nil && f.sameState(f.ctx) == nil {
			return nil
		}
		findings, err := f.status(f.ctx, sound)
		for _, finding := range findings {
			// While a replica is still starting, the advice holds only if its disk is lost for good.
			if m := recoveryAdvice.FindStringSubmatch(finding); m != nil && !conditional.MatchString(finding) {
				f.must(expect(f.kind.operator != "", "status advises a recovery: %s", finding))
				f.finding, named = finding, m[1]
				return nil
			}
		}
		return fmt.Errorf("status finds %.400q (%v)", findings, err)
	})
	for _, p := range f.replicas {
		if p.name == named {
			_, err := f.fleetgate(f.ctx, p, "recover", "--config", p.config(), "--yes")
			f.fail(judge.NotHealed, "recover", err)
		}
	}
	f.awaitReady(f.replicas...)
	for _, p := range damaged {
		f.after = append(f.after, func() { f.inspect(p) })
	}
}

// frames returns the newest file of the log that has entries, and these.
func (f *fault) frames() (string, []damage.Frame) {
	files, _ := filepath.Glob(f.victim.file("raft/raft/*.wal")) // the pattern is valid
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

// duringSnapshot calls cause, which must make the victim need a snapshot. It calls act while the victim waits for the
// fsync of the first snapshot that it has received.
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
	f.confirm("a snapshot", func() error { return expect(len(acted) > 0, "%s has received none", f.victim.name) })
	f.must(<-acted)
	f.after = append(f.after, func() { f.inspect(f.victim) })
}
