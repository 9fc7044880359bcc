package kube

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// waiting is a set of objects of one kind whose deletion waits for an operator's confirmation.
type waiting struct {
	kind   *kind
	ids    []key
	then   doubt // their state after a release
	reason string
}

// waiting returns the objects whose deletion is held: those of which too many were missing from a relist, and those
// that disappeared with their CRD. The caller holds mu.
func (s *Source) waiting() []waiting {
	var out []waiting
	for _, k := range kinds {
		if ids := s.kept[k].doubted(tooMany); len(ids) > 0 {
			out = append(out, waiting{k, ids, unconfirmed, fmt.Sprintf(
				"%d of %d objects of kind %s were missing when the cluster could be read again", len(ids),
				len(s.kept[k].objects), k.name)})
		}
		if ids := s.lostWithKind(k); len(ids) > 0 {
			out = append(out, waiting{k, ids, released, fmt.Sprintf(
				"the cluster no longer serves %s, so its objects have disappeared with the CRD", k.definition())})
		}
	}
	return out
}

// lostWithKind returns the objects whose kind the cluster no longer serves, or whose CRD is being removed. The caller
// holds mu.
func (s *Source) lostWithKind(k *kind) []key {
	if !s.missing[k] {
		return s.kept[k].doubted(vanished)
	}
	var out []key
	for id := range s.kept[k].objects {
		if why, doubted := s.kept[k].gone[id]; !doubted || why != tooMany && why != released {
			out = append(out, id)
		}
	}
	return out
}

// Held implements member.DeletionHolder.
func (s *Source) Held() []member.Held {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []member.Held
	for _, w := range s.waiting() {
		out = append(out, member.Held{Objects: namesOf(w.kind, w.ids), Reason: w.reason})
	}
	return out
}

// ReleaseHeld implements member.DeletionHolder.
func (s *Source) ReleaseHeld(chosen func(objects []string) bool) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, w := range s.waiting() {
		if !chosen(namesOf(w.kind, w.ids)) {
			continue
		}
		for _, id := range w.ids {
			s.kept[w.kind].gone[id] = w.then
		}
		n += len(w.ids)
	}
	if n > 0 {
		s.inbox.signal()
	}
	return n
}

func namesOf(k *kind, ids []key) []string {
	out := make([]string, len(ids))
	for i, id := range ids {
		out[i] = k.ref(id).String()
	}
	return out
}
