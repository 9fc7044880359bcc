package status

import (
	"container/list"

	"github.com/fleetgate/fleetgate/translate/record"
)

// queue is a fair queue of the objects whose statuses must be checked. Every operation takes constant time.
//
// A group is the objects of one kind in one namespace. Groups take turns, so a namespace with thousands of changed
// routes delays neither other namespaces nor the status of the Gateway that those routes attach to. Each group yields
// its newest change first, and a group that has not had a turn yet goes first. So while a cluster with thousands of
// routes is being added, a route that a user has just written gets its status at once.
//
// To prevent starvation, pop periodically returns the oldest change instead, or an object that a background review has
// queued.
type queue struct {
	groups        map[namespaceAndKind]*queueGroup
	groupOrder    list.List // holds *queueGroup; the front is served next
	changes       list.List // holds *mark, oldest first
	reviewBacklog list.List // holds the *marks that only a review has queued, oldest first
	popCount      int
}

// fairnessPeriod prevents starvation in the status queue: of every fairnessPeriod pops, one returns the oldest change,
// and one returns an object that a background check has queued.
const fairnessPeriod = 8

type namespaceAndKind struct {
	namespace string
	kind      record.Kind
}

type queueGroup struct {
	changes      list.List // holds *mark, newest first
	orderElement *list.Element
	hadTurn      bool // the group has had a turn since it was last empty
}

// queuePosition holds an object's elements in the lists of the status queue. The zero value means that the object is
// not queued.
type queuePosition struct{ inGroup, inChanges, inBacklog *list.Element }

func groupKeyOf(m *mark) namespaceAndKind { return namespaceAndKind{m.key.Namespace, m.key.Kind} }

// push adds an object to the queue. An object that is already queued moves ahead of the other objects of its kind and
// namespace.
func (q *queue) push(m *mark) {
	if m.fromReview {
		if m.queuePosition == (queuePosition{}) {
			m.inBacklog = q.reviewBacklog.PushBack(m)
		}
		return
	}
	if m.inBacklog != nil {
		q.remove(m)
	}
	g := q.ensureGroup(groupKeyOf(m))
	if !g.hadTurn {
		q.groupOrder.MoveToFront(g.orderElement)
	}
	if m.inGroup != nil {
		g.changes.MoveToFront(m.inGroup)
		return
	}
	m.inGroup, m.inChanges = g.changes.PushFront(m), q.changes.PushBack(m)
}

func (q *queue) ensureGroup(k namespaceAndKind) *queueGroup {
	g := q.groups[k]
	if g == nil {
		if q.groups == nil {
			q.groups = map[namespaceAndKind]*queueGroup{}
		}
		g = &queueGroup{}
		q.groups[k], g.orderElement = g, q.groupOrder.PushFront(g)
	}
	return g
}

// pop removes and returns the next object whose status must be checked, or nil if there is none.
func (q *queue) pop() *mark {
	var next *list.Element
	switch turn := (q.popCount + 1) % fairnessPeriod; {
	case q.changes.Len() == 0, turn == fairnessPeriod/2 && q.reviewBacklog.Len() > 0:
		next = q.reviewBacklog.Front()
	case turn == 0:
		next = q.changes.Front()
	default:
		g := q.groupOrder.Front().Value.(*queueGroup)
		q.groupOrder.MoveToBack(g.orderElement)
		next, g.hadTurn = g.changes.Front(), true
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
		q.reviewBacklog.Remove(m.inBacklog)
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
