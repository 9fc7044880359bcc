package directory

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// readAtOnce limits the bytes that one call of update reads during the first scan, which may take minutes. Between two
// calls, the source can stop, and others can lock its mutex. After the first scan, one call reads all files that are
// due: otherwise an object that moved from one file to another could look deleted.
const readAtOnce = 256 << 10

// readDue reads the files that are due, in order.
func (t *tree) readDue(now time.Time) {
	t.behind, t.bytes = false, 0
	var due []place
	for at, p := range t.pending {
		if !t.due(at, p).After(now) {
			due = append(due, at)
		}
	}
	slices.SortFunc(due, comparePlaces)
	for _, at := range due {
		if len(t.first) > 0 && t.bytes > readAtOnce {
			t.behind = true
			return
		}
		if p, still := t.pending[at]; still { // an earlier read may have found that the whole directory vanished
			t.read(now, at, p)
		}
	}
}

// read reads a pending file into the inventory.
func (t *tree) read(now time.Time, at place, p pending) {
	delete(t.pending, at)
	content, info, err := t.load(at.path)
	t.bytes += len(content)
	t.noteStarved(now, at, err)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		t.absentFile(now, at, p)
		return
	case err != nil:
		t.restore(at)
		t.known[at] = known{}
		t.inventory.setProblems(at.path, []member.Problem{unreadable(at.path, err)})
		return
	case info.Size() > t.maxFile || int64(len(content)) > t.maxFile:
		t.restore(at)
		t.known[at] = stat(info, "too large", true)
		t.inventory.setProblems(at.path, []member.Problem{manifest.TooLarge(at.path, t.maxFile)})
		return
	}
	t.take(now, at, p, content, info)
}

func unreadable(path string, err error) member.Problem {
	return member.Problem{File: path,
		Message: fmt.Sprintf("the file cannot be read: %v. Its last valid objects are kept; make it readable, or delete it",
			err)}
}

// load reads a file, unless it is too large. Of a file that grows meanwhile, it reads one byte more than the limit.
func (t *tree) load(path string) ([]byte, fs.FileInfo, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a named pipe must not block the source
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, nil, fmt.Errorf("%s is not a regular file", path)
	}
	if info.Size() > t.maxFile {
		return nil, info, nil
	}
	content, err := io.ReadAll(io.LimitReader(f, t.maxFile+1))
	return content, info, err
}

func stat(info fs.FileInfo, hash string, settled bool) known {
	return known{info.ModTime(), info.Size(), inode(info), hash, settled}
}

func (k known) same(info fs.FileInfo) bool {
	return k.settled && k.hash != "" && k.modified.Equal(info.ModTime()) && k.size == info.Size() &&
		k.ino == inode(info)
}

// take parses a file's content and puts it into the inventory. If the content could be a half-finished save, the file
// must first be unchanged for a while.
func (t *tree) take(now time.Time, at place, p pending, content []byte, info fs.FileInfo) {
	hash := manifest.Hash(content)
	before := t.known[at]
	if before.hash == hash && before.settled {
		t.known[at] = stat(info, hash, true)
		delete(t.first, at)
		return
	}
	file := manifest.Reparse(at.path, content, t.inventory.files[at].Entries)
	if file.Foreign || len(file.Entries) == 0 && len(file.Skipped) > 0 {
		content = nil // no backup: the values of a chart, or a kubeconfig, may hold passwords
	}
	if file.Foreign && !t.heldObjects(at) {
		file = manifest.File{}
	}
	file.Skipped = nil
	doubtful := len(file.Problems) > 0 || len(file.Entries) == 0 && len(t.inventory.files[at].Entries) > 0
	if doubtful && p.ready.IsZero() && p.what != writing && !t.first[at] {
		t.known[at] = stat(info, hash, false)
		t.pending[at] = pending{what: written, since: p.since, at: now, ready: now.Add(quiet)}
		return
	}
	t.known[at] = stat(info, hash, true)
	if len(file.Problems) > 0 {
		t.restore(at)
	} else {
		delete(t.neverValid, at)
		t.good[at] = content
		if holdsSecret(file) {
			t.good[at] = nil
		}
	}
	delete(t.first, at)
	t.inventory.set(at, file)
}

// heldObjects reports whether a file was a manifest. If it now looks like a file for another tool, it was overwritten
// by mistake, and its objects are kept.
func (t *tree) heldObjects(at place) bool {
	return len(t.inventory.files[at].Entries) > 0 || t.first[at] && t.backup.load(at.path) != nil
}

// restore restores the last valid content of a file that became invalid before this process started.
func (t *tree) restore(at place) {
	if !t.first[at] {
		return
	}
	delete(t.first, at)
	if content := t.backup.load(at.path); content != nil {
		before := manifest.Parse(at.path, content)
		before.Problems = nil
		t.inventory.set(at, before)
		return
	}
	t.neverValid[at] = true
}

// holdsSecret reports whether a file holds a Secret, so that no copy of it may be stored.
func holdsSecret(file manifest.File) bool {
	return slices.ContainsFunc(file.Entries, func(e manifest.Entry) bool { return e.Ref.Kind == "Secret" })
}

// absentFile handles a missing file. Its objects are deleted, unless its whole directory vanished.
func (t *tree) absentFile(now time.Time, at place, p pending) {
	r := t.roots[at.dir]
	if info, err := os.Stat(r.path); err != nil || inode(info) != r.ino {
		t.scanRoot(now, at.dir)
		return
	}
	if p.what != removed { // it vanished after the event, so a save may be in progress
		t.pend(now, at, removed)
		return
	}
	delete(t.first, at)
	delete(t.known, at)
	delete(t.neverValid, at)
	t.good[at] = nil
	t.inventory.remove(at)
}
