package status

import (
	"container/list"

	"github.com/fleetgate/fleetgate/translate/record"
)

// queue is a fair queue of the objects to process. Every operation takes constant time.
//
// A group is the objects of one kind in one namespace. Groups are served round-robin, and each group yields its newest
// change first. A namespace with thousands of changes therefore delays neither other namespaces nor the Gateway that
// counts its routes. A group that has not been served yet goes first. So while a cluster with thousands of routes is
// being added, a route that a user has just written gets its status at once.
//
// The oldest change and the backlog are also served periodically, so that newer changes cannot starve them.
type queue struct {
	groups     map[groupKey]*queueGroup
	groupOrder list.List // holds *group; the front is served next
	changes    list.List // holds *mark, oldest first
	backlog    list.List // holds the *marks that only a review has queued, oldest first
	popCount   int
}

// fairnessPeriod prevents starvation: of every fairnessPeriod pops, one serves the oldest change and one serves the
// backlog.
const fairnessPeriod = 8

type groupKey struct {
	namespace string
	kind      record.Kind
}

type queueGroup struct {
	changes      list.List // holds *mark, newest first
	orderElement *list.Element
	served       bool // the group has been served since it was last empty
}

// queuePosition holds a mark's elements in the lists of a queue. The zero value means that the mark is not queued.
type queuePosition struct{ inGroup, inChanges, inBacklog *list.Element }

func groupKeyOf(m *mark) groupKey { return groupKey{m.key.Namespace, m.key.Kind} }

// push adds a mark to the queue. A mark that is already queued becomes the newest change of its group.
func (q *queue) push(m *mark) {
	if m.fromReview {
		if m.queuePosition == (queuePosition{}) {
			m.inBacklog = q.backlog.PushBack(m)
		}
		return
	}
	if m.inBacklog != nil {
		q.remove(m)
	}
	g := q.ensureGroup(groupKeyOf(m))
	if !g.served {
		q.groupOrder.MoveToFront(g.orderElement)
	}
	if m.inGroup != nil {
		g.changes.MoveToFront(m.inGroup)
		return
	}
	m.inGroup, m.inChanges = g.changes.PushFront(m), q.changes.PushBack(m)
}

func (q *queue) ensureGroup(k groupKey) *queueGroup {
	g := q.groups[k]
	if g == nil {
		if q.groups == nil {
			q.groups = map[groupKey]*queueGroup{}
		}
		g = &queueGroup{}
		q.groups[k], g.orderElement = g, q.groupOrder.PushFront(g)
	}
	return g
}

// pop removes and returns the next mark, or nil if there is none.
func (q *queue) pop() *mark {
	var next *list.Element
	switch turn := (q.popCount + 1) % fairnessPeriod; {
	case q.changes.Len() == 0, turn == fairnessPeriod/2 && q.backlog.Len() > 0:
		next = q.backlog.Front()
	case turn == 0:
		next = q.changes.Front()
	default:
		g := q.groupOrder.Front().Value.(*queueGroup)
		q.groupOrder.MoveToBack(g.orderElement)
		next, g.served = g.changes.Front(), true
	}
	if next == nil {
		return nil
	}
	m := next.Value.(*mark)
	q.popCount++
	q.remove(m)
	return m
}

func (q *queue) remove(m *mark) {
	if m.inBacklog != nil {
		q.backlog.Remove(m.inBacklog)
	} else {
		g := q.groups[groupKeyOf(m)]
		q.changes.Remove(m.inChanges)
		g.changes.Remove(m.inGroup)
		if g.changes.Len() == 0 {
			q.groupOrder.Remove(g.orderElement)
			delete(q.groups, groupKeyOf(m))
		}
	}
	m.queuePosition = queuePosition{}
}
