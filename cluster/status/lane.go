package status

import (
	"container/heap"
	"time"

	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/translate/record"
)

// lane holds the pending status writes for one member cluster. It has one mark for each object whose status may need a
// write. Each mark is either queued, or being processed by a worker, or idle until its timer fires or a fleet ACKs the
// log index that the mark waits for. So the marks never need to be scanned. Writer.mu guards all fields.
type lane struct {
	dirty   map[record.Key]*mark
	queue   queue
	waiting map[string]*waiterHeap // by fleet
	// reported holds the fleets whose ACKed index must be read again: objects wait for the fleet, and one of its
	// proxies has sent a report since the last call of AckedIndex. The value is true if the set of resources that the
	// fleet rejects may have changed.
	reported map[string]bool
	reports  reportCount
	review   reviewQueue
	wake     chan struct{}
	// the member cluster is unreachable, and writes are paused until this time; zero if it is reachable
	until time.Time
}

// reportCount counts the reports received from proxies.
type reportCount struct {
	all        uint64
	rejections uint64 // reports that may have changed the set of rejected resources
}

func (c *reportCount) add(mayChangeRejections bool) {
	c.all++
	if mayChangeRejections {
		c.rejections++
	}
}

// mark tracks an object whose status may need to be rewritten.
type mark struct {
	queuePosition
	key        record.Key
	due        bool
	since      time.Time // when due was set
	fromReview bool      // a background review queued the object, and the object has not changed since
	busy       bool      // a worker is processing the object
	waits      []*waiter // the object is checked again when any of these fleets ACKs the awaited index
	// when it fires, the object is queued if due is set, or else the mark is deleted; may be nil
	timer *time.Timer
	pace  *rate.Limiter // limits the rate of the object's writes
}

// wait is an ACK that an object's status waits for: the fleet's proxies must ACK this log index.
type wait struct {
	fleet string
	index uint64
}

// waiter is an entry in a waiterHeap: an awaited ACK, and the mark of the object that awaits it.
type waiter struct {
	wait
	mark      *mark
	heapIndex int // position in the fleet's waiterHeap
}

// waiterHeap is a min-heap of the waiters for one fleet, ordered by the log index that they wait for.
type waiterHeap []*waiter

func (h *waiterHeap) Len() int           { return len(*h) }
func (h *waiterHeap) Less(i, j int) bool { return (*h)[i].index < (*h)[j].index }

func (h *waiterHeap) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].heapIndex, all[j].heapIndex = i, j
}

func (h *waiterHeap) Push(x any) {
	x.(*waiter).heapIndex = len(*h)
	*h = append(*h, x.(*waiter))
}

func (h *waiterHeap) Pop() any {
	all, last := *h, len(*h)-1
	x := all[last]
	all[last], *h = nil, all[:last]
	return x
}

func newLane() *lane {
	return &lane{dirty: map[record.Key]*mark{}, waiting: map[string]*waiterHeap{}, reported: map[string]bool{},
		wake: make(chan struct{}, 1), review: reviewQueue{wake: make(chan struct{}, 1)}}
}

// touch queues an object for a status check. reviewed is true if a background review found the status outdated, and
// false if the object changed.
func (l *lane) touch(k record.Key, now time.Time, reviewed bool) {
	m := l.dirty[k]
	if m == nil {
		m = &mark{key: k, pace: rate.NewLimiter(rate.Every(interval), burst)}
		l.dirty[k] = m
	}
	m.fromReview = reviewed && (m.fromReview || !m.due && m.queuePosition == queuePosition{})
	if !m.due {
		m.due, m.since = true, now
	}
	if !m.busy { // A busy mark is queued again by its worker.
		l.enqueue(m)
	}
}

// enqueue cancels a mark's timer and waits, and adds the mark to the queue.
func (l *lane) enqueue(m *mark) {
	if m.timer != nil {
		m.timer.Stop()
	}
	for _, x := range m.waits {
		all := l.waiting[x.fleet]
		heap.Remove(all, x.heapIndex)
		if all.Len() == 0 {
			delete(l.waiting, x.fleet)
		}
	}
	m.timer, m.waits = nil, nil
	l.queue.push(m)
	signal(l.wake)
}

// await registers an object's mark as waiting for ACKs from fleets. seen is the value of l.reports.all from before the
// waits were computed. A proxy's report that arrived since then may already hold an awaited ACK, so in that case the
// fleets' ACKed indexes are read again.
func (l *lane) await(m *mark, waits []wait, seen uint64) {
	for _, x := range waits {
		if seen != l.reports.all {
			l.scheduleFleetRecheck(x.fleet, false)
		}
		if l.waiting[x.fleet] == nil {
			l.waiting[x.fleet] = &waiterHeap{}
		}
		m.waits = append(m.waits, &waiter{wait: x, mark: m})
		heap.Push(l.waiting[x.fleet], m.waits[len(m.waits)-1])
	}
}

// noteReport records that a proxy of a fleet has sent a report. rejections is true if the report may have changed which
// resources the fleet rejects.
func (l *lane) noteReport(fleet string, mayChangeRejections bool) {
	l.reports.add(mayChangeRejections)
	if l.waiting[fleet] != nil {
		l.scheduleFleetRecheck(fleet, mayChangeRejections)
	}
}

func (l *lane) scheduleFleetRecheck(fleet string, mayChangeRejections bool) {
	l.reported[fleet] = l.reported[fleet] || mayChangeRejections
	signal(l.wake)
}

// endWaits queues the marks that wait for the fleet to ACK the given index or a lower one.
func (l *lane) endWaits(fleet string, index uint64) {
	for all := l.waiting[fleet]; all != nil && all.Len() > 0 && (*all)[0].index <= index; {
		l.enqueue((*all)[0].mark)
	}
}
