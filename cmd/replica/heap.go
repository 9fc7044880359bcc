package replica

import (
	"context"
	"os"
	"runtime/debug"
	heapmetrics "runtime/metrics"
	"sync"
	"time"
)

// Garbage is collected when the heap has grown by this percentage since the last time, unless GOGC is set. While a
// replica starts, and serves no proxy yet, time counts more than memory, up to roomWhileStarting bytes of garbage.
// Afterwards it allocates little, 0.7 MB for a changed route, so that Go's default of 100 would cost much memory and
// save little time.
const (
	gcWhileStarting   = 400
	gcWhileServing    = 50
	roomWhileStarting = 256 << 20
)

// startingGC orders the changes of the percentage, which belongs to the whole process.
var startingGC struct {
	sync.Mutex
	ended bool
}

// collectLessWhileStarting adapts the percentage to the heap, until endStartingGC is called.
func collectLessWhileStarting() {
	for ended := false; !ended; time.Sleep(50 * time.Millisecond) {
		startingGC.Lock()
		if ended = startingGC.ended; !ended {
			setGCPercent(readHeap().percentWhileStarting())
		}
		startingGC.Unlock()
	}
}

func endStartingGC() {
	startingGC.Lock()
	defer startingGC.Unlock()
	startingGC.ended = true
	setGCPercent(gcWhileServing)
}

func (h heap) percentWhileStarting() int {
	return int(min(max(100*roomWhileStarting/max(h.live, 1), gcWhileServing), gcWhileStarting))
}

func setGCPercent(percent int) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(percent)
	}
}

// heap describes the heap of this process, in bytes.
type heap struct {
	allocated uint64 // in total since the process started
	live      uint64 // reachable at the end of the last garbage collection
	occupied  uint64 // live, allocated since then, or not swept yet
	free      uint64 // kept by the runtime for later
}

func readHeap() heap {
	s := []heapmetrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"}}
	heapmetrics.Read(s)
	return heap{s[0].Value.Uint64(), s[1].Value.Uint64(), s[2].Value.Uint64(), s[3].Value.Uint64()}
}

// returnMemory returns unused memory to the operating system whenever this replica is idle. The runtime would keep it
// for the next garbage collections: after a start or a large change, that is as much as the replica needs.
func returnMemory(ctx context.Context) {
	before := readHeap()
	every(ctx, 5*time.Second, func() {
		now := readHeap()
		if now.worthReturning(before) {
			debug.FreeOSMemory()
		}
		before = now
	})
}

// worthReturning reports whether little was allocated since before, and much can be returned. Returning memory costs a
// garbage collection, so it must free at least a quarter of the live heap.
func (h heap) worthReturning(before heap) bool {
	garbage := h.occupied - min(h.live, h.occupied)
	return h.allocated-before.allocated < h.live/20 && h.free+garbage > h.live/4
}
