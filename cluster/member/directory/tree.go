package directory

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// tree tracks the files of all directories: the last known state of each file, and whether and when to read it again.
// It reads files, but uses no clock and starts no goroutine.
type tree struct {
	roots      []*root
	skip       string // the status directory, in case it lies inside a root
	maxFile    int64
	inventory  *inventory
	known      map[place]known
	pending    map[place]pending
	first      map[place]bool // found by the first scan of their directory, and not read yet
	behind     bool           // update has reached readAtOnce before it read all files that are due
	bytes      int            // read by the current call of update
	watched    map[string]bool
	unwatched  []string        // found directories that the caller must watch
	neverValid map[place]bool  // invalid since they were first seen, and without a backup: their objects are unknown
	starved    map[place]error // files that this process could not read, although others may
	incomplete bool            // any object may be in the files that cannot be read
	backup     *backup
	good       map[place][]byte // valid contents to back up; nil = delete the backup
}

// root is one of the configured directories.
type root struct {
	path  string
	state rootState
	ino   uint64 // of the directory when last scanned
	fault error  // why it cannot be read
	// returned is when a directory that had vanished last changed after it came back. Zero means that its missing files
	// count as deleted.
	returned    time.Time
	lastRemoval time.Time
	nextScan    time.Time // time of the next full scan without an event; zero = none
}

type rootState uint8

const (
	unseen  rootState = iota // never scanned completely
	present                  // scanned
	absent                   // scanned before, but unreadable now: none of its files count as deleted
)

// known is the state of a file when it was last read.
type known struct {
	modified time.Time
	size     int64
	ino      uint64
	hash     string // "" = the file could not be read
	settled  bool   // its content is in the inventory
}

// pending is a file to read again.
type pending struct {
	what  eventKind
	since time.Time // of the first event
	at    time.Time // of the last event
	ready time.Time // when to read it; zero = depends on what
}

// newTree returns a tree of the given directories. status is the status directory, which holds no manifests.
func newTree(dirs []string, status string, maxFile int64) *tree {
	t := &tree{
		backup: &backup{dir: filepath.Join(status, ".last-good")}, good: map[place][]byte{},
		skip: absolute(status), maxFile: maxFile, inventory: newInventory(), known: map[place]known{},
		pending: map[place]pending{},
		first:   map[place]bool{}, neverValid: map[place]bool{}, watched: map[string]bool{},
		starved: map[place]error{},
	}
	for _, dir := range dirs {
		t.roots = append(t.roots, &root{path: filepath.Clean(dir)})
	}
	t.inventory.holder = t.backup.holders()
	return t
}

// absolute makes paths comparable. It only fails without a working directory, and then no relative path can be read
// anyway.
func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return filepath.Clean(path)
}

// complete reports whether every directory has been scanned, and every file found by that first scan has been read.
func (t *tree) complete() bool {
	for _, r := range t.roots {
		if r.state == unseen {
			return false
		}
	}
	return len(t.first) == 0
}

// update processes events, and reads the files that are due. It returns the directories that the caller must watch, and
// the objects that may have changed.
func (t *tree) update(now time.Time, what map[string]eventKind) (unwatched []string, changed []member.Ref) {
	everything := false
	for _, path := range slices.Sorted(maps.Keys(what)) {
		if what[path] == lost {
			clear(t.watched)
			everything = true
			continue
		}
		t.note(now, path, what[path])
	}
	for i, r := range t.roots {
		if everything || !r.nextScan.IsZero() && !r.nextScan.After(now) {
			t.scanRoot(now, i)
		}
	}
	t.readDue(now)
	unwatched, t.unwatched = t.unwatched, nil
	if len(t.first) > 0 { // holders can only be decided once all files of the first scan are known
		return unwatched, nil
	}
	return unwatched, t.inventory.settle()
}

// note processes an event for one path.
func (t *tree) note(now time.Time, path string, what eventKind) {
	i, ok := t.rootOf(path)
	if !ok {
		return
	}
	if r := t.roots[i]; !r.returned.IsZero() {
		r.returned, r.nextScan = now, now.Add(returning)
	}
	switch {
	case isSwap(path): // a ConfigMap volume changes by one rename of ..data, without events for the files
		t.scanRoot(now, i)
	case what == newDir:
		t.scanBelow(now, i, path)
	case what == removed && !IsManifest(path):
		t.removeBelow(now, i, path)
	case !IsManifest(path):
		if what != removed && isDir(path) { // a link to a directory, or a watcher that does not report directories
			t.scanBelow(now, i, path)
		}
	default:
		t.pend(now, place{i, path}, what)
	}
}

func (t *tree) pend(now time.Time, at place, what eventKind) {
	since := now
	if p, already := t.pending[at]; already {
		since = p.since
	}
	if what == removed {
		t.roots[at.dir].lastRemoval = now
	}
	t.pending[at] = pending{what: what, since: since, at: now}
}

// rootOf returns the directory that contains a path, or the innermost one if they are nested.
func (t *tree) rootOf(path string) (found int, ok bool) {
	for i, r := range t.roots {
		if within(path, r.path) && (!ok || len(r.path) > len(t.roots[found].path)) {
			found, ok = i, true
		}
	}
	return found, ok
}

func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/") || dir == "." &&
		!filepath.IsAbs(path)
}

// due returns when to read a pending file.
func (t *tree) due(at place, p pending) time.Time {
	switch {
	case !p.ready.IsZero():
		return p.ready
	case p.what == writing && t.first[at]: // nothing is delivered before this file is read, so the wait is bounded
		return earlier(p.at.Add(quiet), p.since.Add(longestGrace))
	case p.what == writing:
		return p.at.Add(quiet)
	case p.what == removed:
		due := p.at.Add(grace)
		if last := t.roots[at.dir].lastRemoval.Add(grace); last.After(due) {
			due = last
		}
		return earlier(due, p.since.Add(longestGrace))
	default:
		return p.at
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// nextDue returns when update must run even without events; zero = never.
func (t *tree) nextDue() time.Time {
	var next time.Time
	consider := func(at time.Time) {
		if next.IsZero() || at.Before(next) {
			next = at
		}
	}
	for at, p := range t.pending {
		consider(t.due(at, p))
	}
	for _, r := range t.roots {
		if !r.nextScan.IsZero() {
			consider(r.nextScan)
		}
	}
	return next
}

// unknown returns the objects whose existence is unknown; Ref{} stands for all objects. A file that has been invalid
// since it was first seen does not prove that an object is absent.
func (t *tree) unknown() map[member.Ref]bool {
	out := map[member.Ref]bool{}
	if t.incomplete {
		out[member.Ref{}] = true
	}
	for at := range t.neverValid {
		file, parsed := t.inventory.files[at]
		if !parsed || file.Opaque {
			out[member.Ref{}] = true
		}
		for key := range file.Refused {
			out[key] = true
			if key.Namespace != "" {
				out[member.Ref{Kind: "Namespace", Name: key.Namespace}] = true
			}
		}
	}
	for at := range t.inventory.faulty {
		for _, key := range t.inventory.files[at].RefusedAccess {
			out[key] = true // even in a file that was valid: its routes must not be served without it
		}
	}
	for key := range out {
		if _, there := t.inventory.desired[key]; there {
			delete(out, key)
		}
	}
	return out
}

// problems returns all problems of files and directories.
func (t *tree) problems() []member.Problem {
	var all []member.Problem
	for _, r := range t.roots {
		switch {
		case r.fault != nil && r.state == unseen:
			all = append(all, member.Problem{File: r.path,
				Message: fmt.Sprintf("the directory of manifests cannot be read: %v. Create it or make it readable",
					r.fault)})
		case r.fault != nil:
			all = append(all, member.Problem{File: r.path,
				Message: fmt.Sprintf("the directory of manifests can no longer be read: %v. Its objects are "+
					"kept; restore the directory", r.fault)})
		case !r.returned.IsZero():
			all = append(all, member.Problem{File: r.path,
				Message: "the directory of manifests had vanished, and now lacks files. Their objects are kept for " +
					"now; if it stays empty, restore the manifests, or restart to delete their objects"})
		}
	}
	slices.SortFunc(all, func(a, b member.Problem) int { return cmp.Compare(a.File, b.File) })
	return append(all, sortProblems(append(t.inventory.allProblems(), t.inventory.advice()...))...)
}
