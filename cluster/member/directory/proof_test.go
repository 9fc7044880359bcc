// SPDX-License-Identifier: Apache-2.0

package directory

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"testing"
	"time"
)

// deaf is a watcher that reports nothing, like one whose process has just been continued.
type deaf struct{}

func (deaf) add(string) error { return nil }
func (deaf) close() error     { return nil }

// catchUp calls CatchUp, and applies the events that were delivered before it returned.
func (w *world) catchUp() error {
	err := w.source.CatchUp(w.t.Context(), nil)
	for len(w.told) > 0 {
		w.apply(<-w.told)
	}
	return err
}

func TestCatchUpDeliversWhatNoEventHasReported(t *testing.T) {
	w := start(t, map[string]string{"a.yaml": service("a", 1), "b.yaml": service("b", 1)},
		func(*eventQueue) (watcher, error) { return deaf{}, nil })
	w.awaitSynced()
	w.write("a.yaml", service("a", 22))
	w.write("c.yaml", service("c", 3))
	w.write("broken.yaml", "{")
	w.must(os.Remove(w.path("b.yaml")))
	w.must(w.catchUp())
	if w.port("a") != 22 || w.port("b") != 0 || w.port("c") != 3 {
		t.Errorf("the ports are %d, %d and %d", w.port("a"), w.port("b"), w.port("c"))
	}
}

func TestCatchUpWaitsForIdentities(t *testing.T) {
	w := start(t, map[string]string{"a.yaml": service("a", 1)}, newWatcher)
	w.awaitSynced()
	w.ids.failWith(errors.New("the store stands still"))
	w.write("a.yaml", service("a", 22))
	defer time.AfterFunc(2*quiet, func() { w.ids.failWith(nil) }).Stop()
	w.must(w.catchUp())
	if w.port("a") != 22 {
		t.Errorf("the port is %d", w.port("a"))
	}
}

func TestVanishedDirectoryIsNotCurrent(t *testing.T) {
	w := start(t, map[string]string{"a.yaml": service("a", 1)}, newWatcher)
	w.awaitSynced()
	w.must(os.Rename(w.dir, w.dir+".away"))
	if err := w.catchUp(); err == nil || w.source.Connected() {
		t.Errorf("CatchUp returns %v, and Connected %t", err, w.source.Connected())
	}
	w.must(os.Rename(w.dir+".away", w.dir))
	w.awaitNoProblem()
	if err := w.catchUp(); err != nil || !w.source.Connected() {
		t.Errorf("after its return, CatchUp returns %v, and Connected %t", err, w.source.Connected())
	}
}

func TestOnlyOwnFaultsMakeATreeBlind(t *testing.T) {
	files, at := newTree([]string{"d"}, "s", 1), place{0, "d/a.yaml"}
	for _, c := range []struct {
		err   error
		blind bool
	}{{syscall.EMFILE, true}, {syscall.EACCES, false}, {syscall.EIO, true}, {syscall.ENOENT, false}} {
		files.noteStarved(time.Now(), at, &fs.PathError{Op: "open", Path: at.path, Err: c.err})
		if got := files.localReadError(); (got != nil) != c.blind {
			t.Errorf("after %v, blind returns %v", c.err, got)
		}
	}
}

func TestLastingLossMakesObjectsUnknown(t *testing.T) {
	w := start(t, map[string]string{"a.yaml": service("a", 1)}, newWatcher)
	w.awaitSynced()
	w.must(os.Rename(w.dir, w.dir+".away"))
	if w.catchUp() == nil {
		t.Fatal("a proof succeeds at once")
	}
	w.clock.Lock()
	w.still = time.Now().Add(unreadableTimeout)
	w.clock.Unlock()
	w.must(w.catchUp())
	if last := w.events[len(w.events)-1]; !last.Unknown || last.Kind != "" || w.port("a") != 1 {
		t.Errorf("the last event is %+v, and the port %d", last, w.port("a"))
	}
}
