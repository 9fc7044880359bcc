package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
)

// restTime is how long a group may take to come to rest after the last fault, without intervention.
const restTime = 30 * time.Second

// rest ends all faults and waits until the world has recovered from them, which is when unrest returns "".
func (w *world) rest(ctx context.Context, unrest func() string) {
	w.heal()
	deadline := time.Now().Add(w.patient(restTime))
	for {
		why := unrest()
		if why == "" {
			why = w.unreached()
		}
		if why == "" {
			return
		}
		if time.Now().After(deadline) {
			w.journal.violation("not at rest %s after the last fault: %s", w.patient(restTime), why)
			return
		}
		sleep(ctx, 100*time.Millisecond)
	}
}

// unrest returns why the group is not at rest, or "". At rest there is one leader, every replica that wants a vote
// has one, and all have the same index and state.
func (w *world) unrest() string {
	leader, why := w.settled()
	if why != "" {
		return why
	}
	index, hash := leader.db.StateHash()
	for _, r := range w.members() {
		p := r.process.Load()
		if p == nil {
			return r.pod + " does not run"
		}
		if i, h := p.db.StateHash(); i != index || h != hash {
			return fmt.Sprintf("%s is at index %d (%s), the leader at %d (%s)", r.pod, i, h, index, hash)
		}
	}
	return ""
}

// settled returns the leader if the members are exactly the running replicas, with the votes that they want. Otherwise
// it returns why they are not.
func (w *world) settled() (leader *process, why string) {
	var ids []string
	votes := map[string]bool{}
	for _, r := range w.members() {
		p := r.process.Load()
		if p == nil {
			why = r.pod + " does not run"
			if err := r.problem.Load(); err != nil {
				why += ": " + (*err).Error()
			}
			return nil, why
		}
		ids, votes[p.ID()] = append(ids, p.ID()), !r.noVote.Load()
		if !p.IsLeader() {
			continue
		}
		if leader != nil {
			return nil, fmt.Sprintf("%s and %s lead", leader.ID(), p.ID())
		}
		leader = p
	}
	if leader == nil {
		why := "no leader"
		for _, r := range w.members() {
			if p := r.process.Load(); p != nil {
				why += fmt.Sprintf("; %s: %v", r.pod, p.Trouble())
			}
		}
		return nil, why
	}
	slices.Sort(ids)
	members := leader.Members()
	if !slices.EqualFunc(members, ids, func(m group.Member, id string) bool {
		return m.ID == id && m.Voter == votes[id]
	}) {
		return nil, fmt.Sprintf("running are %v, members are %v", ids, members)
	}
	for _, r := range w.members() {
		p := r.process.Load()
		if p == nil {
			return nil, r.pod + " does not run"
		}
		if id, _ := p.Leader(); id != leader.ID() {
			return nil, fmt.Sprintf("%s follows %q, not %s", r.pod, id, leader.ID())
		}
	}
	return leader, ""
}
