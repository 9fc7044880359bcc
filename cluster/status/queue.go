package status

import (
	"container/list"

	"github.com/fleetgate/fleetgate/translate/record"
)

// queue holds the objects to process, in the order in which they get their turn. Every operation takes constant time.
//
// Groups, which are the objects of one kind in one namespace, take turns, and each offers its newest change. A
// namespace with thousands of changes therefore does not delay the others, and its routes do not delay the Gateway that
// counts them. A group that has not had a turn yet comes first: while a cluster with thousands of routes is being
// added, a route that its author has just written gets its status at once.
//
// Some turns go to the oldest change and to the backlog, which could otherwise wait forever while newer changes arrive.
type queue struct {
	groups  map[groupKey]*group
	turns   list.List // holds *group; the front is served next
	changes list.List // holds *mark, oldest first
	backlog list.List // holds each *mark that only a review has found, oldest first
	taken   int
}

// fairEvery is the distance between two turns of the oldest change, and between two turns of the backlog.
const fairEvery = 8

type groupKey struct {
	namespace string
	kind      record.Kind
}

type group struct {
	changes list.List // holds *mark, newest first
	turn    *list.Element
	served  bool // the group has had a turn since it was last empty
}

// place is the position of a mark in a queue; the zero value means that it is not queued.
type place struct{ inGroup, inChanges, inBacklog *list.Element }

func groupOf(m *mark) groupKey { return groupKey{m.key.Namespace, m.key.Kind} }

// push adds a mark, or makes it the newest change of its group.
func (q *queue) push(m *mark) {
	if m.reviewed {
		if m.place == (place{}) {
			m.inBacklog = q.backlog.PushBack(m)
		}
		return
	}
	if m.inBacklog != nil {
		q.remove(m)
	}
	g := q.group(groupOf(m))
	if !g.served {
		q.turns.MoveToFront(g.turn)
	}
	if m.inGroup != nil {
		g.changes.MoveToFront(m.inGroup)
		return
	}
	m.inGroup, m.inChanges = g.changes.PushFront(m), q.changes.PushBack(m)
}

func (q *queue) group(k groupKey) *group {
	g := q.groups[k]
	if g == nil {
		if q.groups == nil {
			q.groups = map[groupKey]*group{}
		}
		g = &group{}
		q.groups[k], g.turn = g, q.turns.PushFront(g)
	}
	return g
}

// pop removes and returns the next mark, or nil if there is none.
func (q *queue) pop() *mark {
	var next *list.Element
	switch turn := (q.taken + 1) % fairEvery; {
	case q.changes.Len() == 0, turn == fairEvery/2 && q.backlog.Len() > 0:
		next = q.backlog.Front()
	case turn == 0:
		next = q.changes.Front()
	default:
		g := q.turns.Front().Value.(*group)
		q.turns.MoveToBack(g.turn)
		next, g.served = g.changes.Front(), true
	}
	if next == nil {
		return nil
	}
	m := next.Value.(*mark)
	q.taken++
	q.remove(m)
	return m
}

func (q *queue) remove(m *mark) {
	if m.inBacklog != nil {
		q.backlog.Remove(m.inBacklog)
	} else {
		g := q.groups[groupOf(m)]
		q.changes.Remove(m.inChanges)
		g.changes.Remove(m.inGroup)
		if g.changes.Len() == 0 {
			q.turns.Remove(g.turn)
			delete(q.groups, groupOf(m))
		}
	}
	m.place = place{}
}
