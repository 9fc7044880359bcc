package status

import (
	"container/heap"
	"time"

	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/translate/record"
)

// lane holds the pending status writes for one member cluster, as one mark per object. No code iterates over the marks.
// Each mark is queued, or held by a worker, or idle until its timer fires or a fleet ACKs the index that the mark waits
// for. Writer.mu guards all fields.
type lane struct {
	dirty   map[record.Key]*mark
	queue   queue
	waiting map[string]*waiterHeap // by fleet
	// reported holds the fleets that have waiters and whose proxies have reported since the last call of AckedIndex.
	// The value is true if the fleet's rejections may have changed.
	reported map[string]bool
	reports  reportCount
	review   reviewQueue
	wake     chan struct{}
	until    time.Time // writes pause until then because the cluster is unreachable; zero if it is reachable
}

// reportCount counts the reports received from proxies.
type reportCount struct {
	all        uint64
	rejections uint64 // reports that may have changed the set of rejected resources
}

func (c *reportCount) add(rejections bool) {
	c.all++
	if rejections {
		c.rejections++
	}
}

// mark tracks an object whose status may need to be rewritten.
type mark struct {
	queuePosition
	key        record.Key
	due        bool
	since      time.Time     // when due was set
	fromReview bool          // only a review queued the object, and it has not changed since
	busy       bool          // a worker is processing the object
	waits      []*waiter     // the object is checked again when one of these waits ends
	timer      *time.Timer   // queues the object if it is due, or else deletes the mark; may be nil
	pace       *rate.Limiter // limits the rate of the object's writes
}

// wait names a fleet and the index that the fleet must ACK.
type wait struct {
	fleet string
	index uint64
}

// waiter links a wait to the mark that is waiting.
type waiter struct {
	wait
	mark      *mark
	heapIndex int // position in the fleet's waiterHeap
}

// waiterHeap is a min-heap of the waiters for one fleet, ordered by index.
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

// touch marks an object as due for a status check, and queues it. reviewed means that the caller is a background
// review.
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

// await registers a mark as waiting for ACKs from fleets. seen is the report count from before the waits were computed.
// If a report has arrived since, it may already have ended a wait, so the fleets are checked again.
func (l *lane) await(m *mark, waits []wait, seen uint64) {
	for _, x := range waits {
		if seen != l.reports.all {
			l.recheckFleet(x.fleet, false)
		}
		if l.waiting[x.fleet] == nil {
			l.waiting[x.fleet] = &waiterHeap{}
		}
		m.waits = append(m.waits, &waiter{wait: x, mark: m})
		heap.Push(l.waiting[x.fleet], m.waits[len(m.waits)-1])
	}
}

// noteReport records that a proxy of a fleet has sent a report.
func (l *lane) noteReport(fleet string, rejections bool) {
	l.reports.add(rejections)
	if l.waiting[fleet] != nil {
		l.recheckFleet(fleet, rejections)
	}
}

func (l *lane) recheckFleet(fleet string, rejections bool) {
	l.reported[fleet] = l.reported[fleet] || rejections
	signal(l.wake)
}

// endWaits queues the marks that wait for the fleet to ACK the given index or a lower one.
func (l *lane) endWaits(fleet string, index uint64) {
	for all := l.waiting[fleet]; all != nil && all.Len() > 0 && (*all)[0].index <= index; {
		l.enqueue((*all)[0].mark)
	}
}
