package status

import (
	"container/heap"
	"time"

	"golang.org/x/time/rate"

	"github.com/fleetgate/fleetgate/translate/record"
)

// lane holds the work for one member cluster. Nothing iterates over its marks: a mark is either in the queue, or with a
// worker, or at rest until its timer fires or a fleet ends one of its waits. Writer.mu guards all fields.
type lane struct {
	dirty   map[record.Key]*mark
	queue   queue
	waiting map[string]*waiters // by fleet
	// fleets with waiters whose proxies have reported since AckedIndex was called; true = their rejections may have
	// changed
	reported map[string]bool
	reports  reportCount
	review   review
	wake     chan struct{}
	until    time.Time // no writes before this time, because the cluster does not answer; zero = it does
}

// reportCount counts the reports of proxies.
type reportCount struct {
	all        uint64
	rejections uint64 // reports that may have changed rejections
}

func (c *reportCount) add(rejections bool) {
	c.all++
	if rejections {
		c.rejections++
	}
}

// mark is an object whose status may have to change.
type mark struct {
	place
	key      record.Key
	due      bool
	since    time.Time     // when due was set
	reviewed bool          // a review found the object, which has not changed since
	busy     bool          // a worker is processing the object
	waits    []*waiter     // the object is checked again when one of these waits ends
	timer    *time.Timer   // queues the object if it is due, and else deletes the mark; nil = none
	pace     *rate.Limiter // limits the rate of the object's writes
}

// wait is a fleet and the index that it has to ACK.
type wait struct {
	fleet string
	index uint64
}

// waiter is a wait of a mark.
type waiter struct {
	wait
	mark *mark
	at   int // position in the waiters of the fleet
}

// waiters is a heap of the waits for one fleet, the lowest index first.
type waiters []*waiter

func (h *waiters) Len() int           { return len(*h) }
func (h *waiters) Less(i, j int) bool { return (*h)[i].index < (*h)[j].index }

func (h *waiters) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].at, all[j].at = i, j
}

func (h *waiters) Push(x any) {
	x.(*waiter).at = len(*h)
	*h = append(*h, x.(*waiter))
}

func (h *waiters) Pop() any {
	all, last := *h, len(*h)-1
	x := all[last]
	all[last], *h = nil, all[:last]
	return x
}

func newLane() *lane {
	return &lane{dirty: map[record.Key]*mark{}, waiting: map[string]*waiters{}, reported: map[string]bool{},
		wake: make(chan struct{}, 1), review: review{wake: make(chan struct{}, 1)}}
}

// touch makes an object due.
func (l *lane) touch(k record.Key, now time.Time, reviewed bool) {
	m := l.dirty[k]
	if m == nil {
		m = &mark{key: k, pace: rate.NewLimiter(rate.Every(interval), burst)}
		l.dirty[k] = m
	}
	m.reviewed = reviewed && (m.reviewed || !m.due && m.place == place{})
	if !m.due {
		m.due, m.since = true, now
	}
	if !m.busy { // else its worker queues it
		l.enqueue(m)
	}
}

// enqueue ends the rest of a mark.
func (l *lane) enqueue(m *mark) {
	if m.timer != nil {
		m.timer.Stop()
	}
	for _, x := range m.waits {
		all := l.waiting[x.fleet]
		heap.Remove(all, x.at)
		if all.Len() == 0 {
			delete(l.waiting, x.fleet)
		}
	}
	m.timer, m.waits = nil, nil
	l.queue.push(m)
	signal(l.wake)
}

// await makes a mark wait for fleets. seen is the count of reports before the waits were determined: a later report may
// have ended them already.
func (l *lane) await(m *mark, waits []wait, seen uint64) {
	for _, x := range waits {
		if seen != l.reports.all {
			l.askAgain(x.fleet, false)
		}
		if l.waiting[x.fleet] == nil {
			l.waiting[x.fleet] = &waiters{}
		}
		m.waits = append(m.waits, &waiter{wait: x, mark: m})
		heap.Push(l.waiting[x.fleet], m.waits[len(m.waits)-1])
	}
}

// noteReport records that a proxy of a fleet has reported.
func (l *lane) noteReport(fleet string, rejections bool) {
	l.reports.add(rejections)
	if l.waiting[fleet] != nil {
		l.askAgain(fleet, rejections)
	}
}

func (l *lane) askAgain(fleet string, rejections bool) {
	l.reported[fleet] = l.reported[fleet] || rejections
	signal(l.wake)
}

// endWaits queues the marks that wait for a fleet to ACK at most an index.
func (l *lane) endWaits(fleet string, index uint64) {
	for all := l.waiting[fleet]; all != nil && all.Len() > 0 && (*all)[0].index <= index; {
		l.enqueue((*all)[0].mark)
	}
}
