package status

import (
	"container/heap"
	"time"

	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/translate/record"
)

// lane holds the pending status writes for one member cluster. It has one entry (a mark) for each object whose status
// may need a write. An entry is in one of three states: queued, being processed by a worker, or idle. An idle entry is
// woken by its timer or by an ACK from a fleet's proxies, so the entries never need to be scanned. Writer.mu guards all
// fields.
type lane struct {
	dirty   map[record.Key]*mark
	queue   queue
	waiting map[string]*waiterHeap // by fleet
	// reported holds the fleets whose ACKed index must be read again: some object's status waits for the fleet's ACK,
	// and one of the fleet's proxies has sent a report since the last call of AckedIndex. The value is true if the set
	// of resources that the fleet rejects may have changed.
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
	since      time.Time    // when due was set
	fromReview bool         // a background review queued the object, and the object has not changed since
	busy       bool         // a worker is processing the object
	waits      []*ackWaiter // the object is checked again when any of these fleets ACKs the awaited index
	// timer may be nil. When it fires, the object is queued if a check is due. Otherwise this entry is deleted.
	timer *time.Timer
	pace  *rate.Limiter // limits the rate of the object's writes
}

// wait is an ACK that an object's status waits for: the fleet's proxies must ACK this log index.
type wait struct {
	fleet string
	index uint64
}

// ackWaiter is an entry in a waiterHeap. It links an awaited ACK to the object whose status waits for that ACK.
type ackWaiter struct {
	wait
	mark      *mark
	heapIndex int // position in the fleet's waiterHeap
}

// waiterHeap is a min-heap of the waiters for one fleet, ordered by the log index that they wait for.
type waiterHeap []*ackWaiter

func (h *waiterHeap) Len() int           { return len(*h) }
func (h *waiterHeap) Less(i, j int) bool { return (*h)[i].index < (*h)[j].index }

func (h *waiterHeap) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].heapIndex, all[j].heapIndex = i, j
}

func (h *waiterHeap) Push(x any) {
	x.(*ackWaiter).heapIndex = len(*h)
	*h = append(*h, x.(*ackWaiter))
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

// touch queues an object for a status check. The boolean argument is true if a background check found the status
// outdated, and false if the object itself changed.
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
	if !m.busy { // If a worker is processing the object, that worker queues it again.
		l.enqueue(m)
	}
}

// enqueue adds an object to the queue, and cancels the object's timer and its waits for ACKs.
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

// await makes an object's status wait for ACKs from fleets.
//
// The last argument is the count of proxy reports (l.reports.all) from before the caller determined which ACKs are
// missing. A report that has arrived since then may already hold such an ACK, so in that case the fleets' ACKed indexes
// are read again.
func (l *lane) await(m *mark, waits []wait, seen uint64) {
	for _, x := range waits {
		if seen != l.reports.all {
			l.scheduleFleetRecheck(x.fleet, false)
		}
		if l.waiting[x.fleet] == nil {
			l.waiting[x.fleet] = &waiterHeap{}
		}
		m.waits = append(m.waits, &ackWaiter{wait: x, mark: m})
		heap.Push(l.waiting[x.fleet], m.waits[len(m.waits)-1])
	}
}

// noteReport counts a report from a proxy of a fleet. If objects wait for that fleet's ACKs, it schedules a check of
// the fleet's ACKed index. mayChangeRejections is true if the report may have changed which resources the fleet
// rejects.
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

// endWaits queues the objects whose statuses wait for the fleet to ACK the given index or a lower one.
func (l *lane) endWaits(fleet string, index uint64) {
	for all := l.waiting[fleet]; all != nil && all.Len() > 0 && (*all)[0].index <= index; {
		l.enqueue((*all)[0].mark)
	}
}
