// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A hold is a rollback that the leader begins because an edit of a route is known to fail, and ends once the edit would
// work, or the held version fails where the edit would not. Each edit is judged once, when it is committed. So a
// Service that loses its pods later begins no hold, and an edit that an operator has forced stays forced.

const (
	// holdAuthor is the author of a hold in the history.
	holdAuthor = "fleetgate"
	// reviewDelay is how long changes are collected before the holds are examined again.
	reviewDelay = 200 * time.Millisecond
	// fullReviewInterval is how often all holds are examined. The store has no record of the Gateways of other
	// controllers, so no event tells of their changes.
	fullReviewInterval = time.Minute
	// compileGrace is how long an edit may wait for the records of its backends before that counts as a failure. The
	// previous version is served meanwhile.
	compileGrace = time.Second
	// holdTimeout limits one attempt to hold an edit, during which all other edits wait.
	holdTimeout = 5 * time.Second
	// recentEdits is the age up to which an edit is still judged after an error or a change of leader.
	recentEdits = 30 * time.Second
)

// HoldFailingEdits runs on the leader until ctx is done. It begins, updates and ends the holds of routes whose Gateways
// ask for that.
func (v *Versions) HoldFailingEdits(ctx context.Context) {
	events, cancel := v.Store.Subscribe()
	defer cancel()
	h := newHolder(v, events)
	h.recall(time.Now().Add(-recentEdits).Unix())
	review := time.After(0) // nil while nothing has changed since the last review
	fullReview := time.Tick(fullReviewInterval)
	for {
		select {
		case <-ctx.Done():
			return
		case e, open := <-events:
			if !open {
				return
			}
			h.observe(e)
		case <-fullReview:
			h.changed[everything] = true
		case <-review:
			review = nil
			h.reviewHolds(ctx)
		}
		h.judgeEdits(ctx)
		if review == nil && len(h.changed)+len(h.edits) > 0 {
			review = time.After(reviewDelay)
		}
	}
}

// holder holds the edits that have not been judged yet, and what it takes to tell which holds need a review.
type holder struct {
	*Versions
	events  <-chan store.Event
	edits   map[record.Key]routeEdit
	inputs  map[record.Key][]input // by route: what the last review of its rollback depended on
	changed map[input]bool         // since the last review
}

// routeEdit is the oldest edit of a route that has not been judged. The newest version is compared with the version
// that was served before this edit.
type routeEdit struct {
	index uint64
	seen  time.Time
}

func newHolder(v *Versions, events <-chan store.Event) *holder {
	return &holder{Versions: v, events: events, edits: map[record.Key]routeEdit{}, changed: map[input]bool{}}
}

// observe notes the edits of routes in a log entry, and the inputs of holds that the entry changes.
func (h *holder) observe(e store.Event) {
	for _, in := range changedInputs(e) {
		h.changed[in] = true
	}
	for _, c := range e.Changes {
		if c.Key.Kind != record.KindRoute || c.Was == nil {
			continue
		}
		_, waits := h.edits[c.Key]
		switch same, edited := compareObjects(routeVersionsOf(c.Was).newest, routeVersionsOf(c.Record).newest); {
		case !same:
			delete(h.edits, c.Key)
		case edited && !waits:
			h.edits[c.Key] = routeEdit{c.Index, time.Now()}
		}
	}
}

// compareObjects reports whether two contents of a route exist and are from the same object, and whether that object
// was edited in between.
func compareObjects(before, after *store.Content) (same, edited bool) {
	a, b := record.ObjectIn(payloadOf(before)), record.ObjectIn(payloadOf(after))
	same = a.UID != "" && a.UID == b.UID
	return same, same && a.Generation != b.Generation
}

// recall notes the edits since a Unix time, because the previous leader may not have judged them. It skips the edits
// that have been rolled back.
func (h *holder) recall(since int64) {
	settled, rolledBack := map[record.Key]bool{}, map[string]bool{}
	err := h.Store.History(func(p store.Past, became *store.Content) bool {
		switch {
		case p.Time < since:
			return false
		case p.Key.Kind != record.KindRoute || settled[p.Key]:
		case p.Note != "":
			if p.Rollback != nil {
				rolledBack[p.Rollback.Replaces] = true
			}
		default:
			same, edited := compareObjects(p.Was, became)
			settled[p.Key] = !same || edited
			if edited && !rolledBack[objectVersion(became)] {
				h.edits[p.Key] = routeEdit{p.Index, time.Now()}
			}
		}
		return true
	})
	if err != nil {
		h.Log.Warn("cannot read the history, so recent edits of routes are not held", "err", err)
	}
}

var errNotCompiled = errors.New("its backends have not been compiled yet")

// judgeEdits observes the waiting events, and holds the edits that fail. It keeps the edits that must be tried again.
func (h *holder) judgeEdits(ctx context.Context) {
	for len(h.events) > 0 {
		h.observe(<-h.events)
	}
	for key, e := range h.edits {
		err := contain.Call(h.Log, "judging an edit of "+key.String(), func() error { return h.judgeEdit(ctx, key, e) })
		final := errors.As(err, new(RefusedError)) && !errors.Is(err, RefusedError{errRouteChanged})
		if err != nil && !final && time.Since(e.seen) < recentEdits {
			continue
		}
		if err != nil {
			h.Log.Info("an edit that may fail is not held", "record", key, "why", err)
		}
		delete(h.edits, key)
	}
}

// judgeEdit begins a hold if the newest version of a route has a problem that the route did not have before an edit.
func (h *holder) judgeEdit(ctx context.Context, key record.Key, e routeEdit) error {
	ctx, cancel := context.WithTimeout(ctx, holdTimeout)
	defer cancel()
	now, err := h.assembledVersions(ctx, key)
	if err != nil || now.newest == nil || now.rolledBack() || h.consentOf(key, now.newest).off ||
		len(h.problemsOf(key, now.newest))+len(h.emptyMatches(key, now.newest, nil)) == 0 {
		return err
	}
	if len(h.compiledRefs(now.newest)) < len(now.newest.Refs) && time.Since(e.seen) < compileGrace {
		return errNotCompiled
	}
	earlier, which, err := earlierVersion(h.Store, key, now, e.index-1)
	if err != nil {
		return RefusedError{err}
	}
	if h.consentOf(key, now.newest, earlier) != (consent{on: true}) ||
		h.holdDetails(key, now.newest, earlier, which).held == "" {
		return nil
	}
	if err := h.checkKindOfEdit(key, earlier, now.newest); err != nil {
		return err
	}
	back, _, err := h.checkedRollback(ctx, key, now, *earlier, false, h.checkWorthHolding)
	if err != nil {
		return err
	}
	// Compare again, because only now are the backends of the earlier version certain to be compiled.
	details := h.holdDetails(key, now.newest, &back.Content, which)
	if details.held == "" {
		h.dropPreparedRollback(ctx, key)
		return nil
	}
	_, err = h.beginRollback(ctx, key, back, details, holdAuthor)
	return err
}

// assembledVersions returns the versions of a route, once the pipeline has assembled them.
func (h *holder) assembledVersions(ctx context.Context, key record.Key) (routeVersions, error) {
	rec, err := h.Store.Get(key)
	if err == nil {
		err = h.Pipeline.Await(ctx, h.Store.Applied())
	}
	return routeVersionsOf(rec), err
}

// compiledRefs returns the references of a content whose records exist.
func (h *holder) compiledRefs(c *store.Content) []record.Key {
	state := h.Pipeline.Assembled()
	return slices.DeleteFunc(slices.Clone(c.Refs), func(k record.Key) bool { return state.Hash(k) == "" })
}

// holdDetails describes the hold that keeps an earlier content in place of the newest one. The field held of the result
// is empty if the newest content has no problem that the earlier content lacks. It is Pending if only pods are missing,
// so that Argo CD and Flux keep waiting.
func (h *holder) holdDetails(key record.Key, newest, earlier *store.Content, which string) rollbackDetails {
	const most = 3
	emptied := h.emptyMatches(key, newest, earlier)
	added := append(h.addedProblems(key, newest, earlier), emptied...)
	if len(added) == 0 {
		return rollbackDetails{}
	}
	out := rollbackDetails{versionDescription: which, held: "Pending",
		reason: "requests would fail: " + strings.Join(added[:min(len(added), most)], "; ")}
	mistakes := h.Pipeline.Preview(key, store.Content{Payload: newest.Payload, Refs: h.compiledRefs(newest)})
	if len(emptied) > 0 || slices.ContainsFunc(added, func(p string) bool { return slices.Contains(mistakes, p) }) {
		out.held = api.RolledBack
	}
	return out
}

// reviewHolds examines the holds whose inputs have changed. It ends the holds that are no longer needed, and updates
// the causes of the others. It judges new edits between two holds, because a failing edit is live until it is judged.
func (h *holder) reviewHolds(ctx context.Context) {
	for _, key := range h.takeAffectedRoutes() {
		err := contain.Call(h.Log, "examining the hold of "+key.String(), func() error { return h.reviewHold(ctx, key) })
		if err != nil {
			h.changed[input(key)] = true
		}
		h.judgeEdits(ctx)
	}
}

// takeAffectedRoutes returns the routes with a rollback that is new, or whose inputs have changed since the last call.
func (h *holder) takeAffectedRoutes() (out []record.Key) {
	unchanged := map[record.Key][]input{}
	for _, key := range h.Store.Rollbacks() {
		inputs, known := h.inputs[key]
		if known && !slices.ContainsFunc(inputs, func(in input) bool { return h.changed[in] }) {
			unchanged[key] = inputs
		} else {
			out = append(out, key)
		}
	}
	h.inputs, h.changed = unchanged, map[input]bool{}
	return out
}

func (h *holder) reviewHold(ctx context.Context, key record.Key) error {
	ctx, cancel := context.WithTimeout(ctx, holdTimeout)
	defer cancel()
	now, err := h.assembledVersions(ctx, key)
	if err != nil || !now.rolledBack() || now.rollback.Held == "" {
		h.inputs[key] = []input{everything, input(key)}
		return err
	}
	back, rec := now.rollback, &store.Record{Key: key, Rollback: now.rollback}
	h.inputs[key] = inputsOfHold(key, slices.Concat(now.newest.Refs, back.Content.Refs))
	// A held version may fail closed for a moment, until its AccessPolicies are compiled: see prepareRollback.
	failsClosed := record.AccessIn(back.Content.Payload) == record.ReasonNotEnforced
	switch details := h.holdDetails(key, now.newest, &back.Content, back.Version); {
	case details.held == "":
		_, err = h.endRollback(ctx, rec, holdAuthor, "the rollback ended, because the edit works now")
	case !failsClosed && h.failsAlone(key, &back.Content, now.newest):
		_, err = h.endRollback(ctx, rec, holdAuthor, "the rollback ended, because the earlier version fails too")
	case h.consentOf(key, now.newest, &back.Content).off:
		_, err = h.endRollback(ctx, rec, holdAuthor, "the rollback ended, because a Gateway does not hold edits")
	case details.held != back.Held || details.reason != back.Note:
		details.replaces = back.At // An operator may have ended the hold meanwhile.
		_, err = h.beginRollback(ctx, key, store.Rollback{Content: back.Content, Replaces: back.Replaces}, details,
			holdAuthor)
	}
	return err
}
