// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"fmt"
	"net/http"
	"slices"
	"time"
)

// NoResponse is the status in an Effect for a connection that is refused or closed.
const NoResponse = 0

// Effect says how a deletion changes the status with which a request is answered.
type Effect struct {
	Before    int
	After     []int
	Meanwhile []int // statuses that are allowed during the deletion, but are not its result
	Protected bool  // the request needs the agent
}

// Witness is a request that shows whether a deletion has taken effect. Only the Judge may touch its fields.
type Witness struct {
	Effect
	name      string
	begun     bool
	deletedAt time.Time // zero until the deletion has returned
	hold      exemption
	arrived   map[string]bool // the Envoys that have shown the effect
}

// Follow returns a witness for a request that all Envoys answer with effect.Before.
func (j *Judge) Follow(name string, effect Effect) *Witness {
	j.mu.Lock()
	defer j.mu.Unlock()
	w := &Witness{Effect: effect, name: name, arrived: map[string]bool{}}
	j.witnesses = append(j.witnesses, w)
	return w
}

// ForgetWitnesses makes the judge ignore all witnesses so far.
func (j *Judge) ForgetWitnesses() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.witnesses = nil
}

// BeginDeletion allows the witnesses to show their effect.
func (j *Judge) BeginDeletion(witnesses ...*Witness) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, w := range witnesses {
		w.begun = true
	}
}

// EndDeletion records the time from which the witnesses must show their effect.
func (j *Judge) EndDeletion(at time.Time, witnesses ...*Witness) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, w := range witnesses {
		w.deletedAt = at
	}
}

// AllowLateDeletion suspends the LateChange rule for the given witnesses at all Envoys, until end is called.
func (j *Judge) AllowLateDeletion(witnesses ...*Witness) (end func(time.Time)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	var held []*exemption
	for _, w := range witnesses {
		held = append(held, &w.hold)
	}
	return j.activate(held...)
}

// HaveArrived reports whether all Envoys have shown the effect of the given witnesses.
func (j *Judge) HaveArrived(witnesses ...*Witness) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return !slices.ContainsFunc(witnesses, func(w *Witness) bool { return len(w.arrived) < len(j.envoys) })
}

// describeMissingDeletion describes a deletion that is due at an Envoy, or returns "" if there is none.
func (j *Judge) describeMissingDeletion(e *envoyState) string {
	for _, w := range j.witnesses {
		if !w.deletedAt.IsZero() && !w.arrived[e.name] &&
			e.exemptions[LateChange].active+j.lateExemptions[Deletions].active+w.hold.active == 0 {
			return fmt.Sprintf("Envoy %s lacks the deletion of %s", e.name, w.name)
		}
	}
	return ""
}

// Outcome returns the status of the answer, or NoResponse.
func (a Answer) Outcome() int {
	if a.Err != nil {
		return NoResponse
	}
	return a.Status
}

// CheckWitness checks the answer to the request of a witness.
func (j *Judge) CheckWitness(envoy string, w *Witness, a Answer) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if !slices.Contains(j.witnesses, w) {
		return
	}
	j.verdict.Requests++
	e, place, got := j.envoys[envoy], "Envoy "+envoy, a.Outcome()
	deletion := change{fmt.Sprintf("the deletion of %s (status %d)", w.name, got), w.deletedAt,
		[]*exemption{j.lateExemptions[Deletions], &w.hold}}
	switch {
	case a.isLoss() && (e.excuses(a, w.Protected) || a.cause() == causeTimeout):
		j.recordLoss(e, w.name, w.Protected, a) // This answer says nothing about the deletion.
	case w.begun && slices.Contains(w.After, got):
		if !w.arrived[envoy] {
			j.recordWait(e, deletion, a.Sent, true)
		}
		w.arrived[envoy] = true
	case got == w.Before && w.arrived[envoy] && !e.isExempt(VersionRegressed, a.Sent):
		j.addViolationLocked(a.Sent, VersionRegressed, place, "%s is back after its deletion", w.name)
	case got == w.Before:
		delete(w.arrived, envoy)
		j.recordWait(e, deletion, a.Sent, false)
	case w.begun && slices.Contains(w.Meanwhile, got):
		if !w.arrived[envoy] {
			j.recordWait(e, deletion, a.Sent, false)
		}
	case got == http.StatusOK:
		j.addViolationLocked(a.Sent, OpenRoute, place, "%s lets the request pass", w.name)
	case a.isLoss():
		j.recordLoss(e, w.name, w.Protected, a)
	default:
		j.addViolationLocked(a.Sent, WrongAnswer, place, "%s has status %d", w.name, got)
	}
}
