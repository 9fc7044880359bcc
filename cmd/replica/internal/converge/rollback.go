package converge

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// rollbackTimeout limits how long a rollback request may take after the leader has returned its commit index.
const rollbackTimeout = 20 * time.Second

// RollBack carries out a rollback request. It first waits until this replica serves commitIndex, the leader's commit
// index, because this replica may lag behind the state that the operator has seen.
func (v *Versions) RollBack(ctx context.Context, q api.RollbackRequest, commitIndex uint64) (answer api.RollbackAnswer,
	err error) {
	ctx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	key := record.Key{Cluster: q.Cluster, Namespace: q.Namespace, Kind: record.KindRoute, Name: q.Kind + "/" + q.Name}
	if err = v.Pipeline.Await(ctx, commitIndex); err == nil {
		answer, err = v.changeServedVersion(ctx, key, q)
	}
	if err == nil && !v.dryRun && v.Pipeline.Await(ctx, answer.Index) == nil {
		rec, _ := v.Store.Get(key) // Ignore the error: the change has been made either way.
		answer.Problems = v.problemsOf(key, ServedContent(rec))
	}
	return answer, err
}

// RefusedError is an error that the sender of a request can correct.
type RefusedError struct{ error }

// HTTPStatus returns the status with which the admin API answers.
func (RefusedError) HTTPStatus() int { return http.StatusConflict }

func refusef(format string, args ...any) error { return RefusedError{fmt.Errorf(format, args...)} }

// changeServedVersion changes which version of a route is served.
func (v *Versions) changeServedVersion(ctx context.Context, key record.Key,
	q api.RollbackRequest) (none api.RollbackAnswer,
	err error) {
	rec, err := v.Store.Get(key)
	if err != nil {
		return none, err
	}
	now := routeVersionsOf(rec)
	switch rolledBack := now.rolledBack(); {
	case q.Undo && !rolledBack:
		return none, refusef("it is not rolled back")
	case q.Undo:
		return v.undoRollback(ctx, rec, q)
	case q.To > v.Store.Applied():
		return none, refusef("there is no index %d yet: see fleetgate history", q.To)
	case q.To == 0 && rolledBack:
		return v.amendRollback(ctx, rec, q)
	}
	earlier, which, err := earlierVersion(v.Store, key, now, q.To)
	if err != nil {
		return none, RefusedError{err}
	}
	if objectVersion(earlier) == objectVersion(now.newest) {
		if now.rolledBack() {
			return v.undoRollback(ctx, rec, q)
		}
		return api.RollbackAnswer{Serves: fmt.Sprintf("the route itself has not changed since index %d", q.To)}, nil
	}
	return v.serveEarlier(ctx, key, now, *earlier, requestedRollbackDetails(now, q, which), q)
}

// serveEarlier commits the rollback to an earlier version of a route, if checkedRollback allows it.
func (v *Versions) serveEarlier(ctx context.Context, key record.Key, now routeVersions, earlier store.Content,
	t rollbackDetails, q api.RollbackRequest) (none api.RollbackAnswer, err error) {
	back, losses, err := v.checkedRollback(ctx, key, now, earlier, q.Force, v.checkNoNewProblems)
	if err != nil {
		return none, err
	}
	answer, err := v.beginRollback(ctx, key, back, t, q.By)
	answer.Losses = losses
	return answer, err
}

// checkedRollback checks that an earlier version of a route can be served without losing access checks or failing
// requests, and prepares the rollback to that version. It also returns the access checks that force gives up.
func (v *Versions) checkedRollback(ctx context.Context, key record.Key, now routeVersions, earlier store.Content,
	force bool, check problemCheck) (back store.Rollback, losses []string, err error) {
	access := v.Shards.Protection(key, earlier)
	entry, _ := v.Store.Cluster(key.Cluster)
	if want := record.AccessIn(payloadOf(now.newest)); entry.Paused && now.newest != nil && want != access &&
		want != record.ReasonNotEnforced {
		return back, nil, refusef("that version would now have other AccessPolicies than the route had when its " +
			"cluster was paused: resume the cluster first")
	}
	if err := v.checkServable(now.newest, access); err != nil {
		return back, nil, err
	}
	if losses, err = v.checkAccessLosses(ctx, key, now, &earlier, force); err != nil {
		return back, nil, err
	}
	back, err = v.prepareRollback(ctx, key, now, earlier, access, force, check)
	return back, losses, err
}

// undoRollback ends a rollback at the request of an operator.
func (v *Versions) undoRollback(ctx context.Context, rec *store.Record, q api.RollbackRequest) (api.RollbackAnswer,
	error) {
	losses, err := v.checkAccessLosses(ctx, rec.Key, routeVersionsOf(rec), nil, q.Force)
	if err != nil {
		return api.RollbackAnswer{}, err
	}
	answer := api.RollbackAnswer{Serves: "the newest version " + v.isOrWouldBe() + " served", Losses: losses}
	if rec.Absent {
		answer.Serves = "it " + v.isOrWouldBe() + " deleted again"
	}
	if v.dryRun {
		return v.completePreview(ctx, rec.Key, routeVersionsOf(rec).newest, answer)
	}
	res, err := v.endRollback(ctx, rec, q.By, "the rollback was undone")
	if err == nil && res.Code != "" {
		err = refusef("its rollback has changed in the meantime: see fleetgate history")
	}
	answer.Index = res.Index
	return answer, err
}

// amendRollback handles a request to roll back a route that is already rolled back. It can change the rollback's reason
// and end time.
func (v *Versions) amendRollback(ctx context.Context, rec *store.Record, q api.RollbackRequest) (out api.RollbackAnswer,
	err error) {
	t := requestedRollbackDetails(routeVersionsOf(rec), q, "")
	if q.Seconds > 0 || q.Reason != "" { // This turns a hold into the operator's rollback.
		out, err = v.beginRollback(ctx, rec.Key,
			store.Rollback{Content: rec.Rollback.Content, Replaces: rec.Rollback.Replaces}, t, q.By)
	} else {
		t.held = rec.Rollback.Held
		out = api.RollbackAnswer{Serves: t.describeServed(v.isOrWouldBe()), RolledBack: true}
	}
	out.Serves = "already rolled back (--to goes further): " + out.Serves
	return out, err
}

// beginRollback commits a prepared rollback.
func (v *Versions) beginRollback(ctx context.Context, key record.Key, back store.Rollback, t rollbackDetails,
	by string) (none api.RollbackAnswer, err error) {
	if v.dryRun {
		return v.completePreview(ctx, key, &back.Content,
			api.RollbackAnswer{Serves: t.describeServed(v.isOrWouldBe()), RolledBack: true})
	}
	back.Until, back.Reason, back.Held = t.until, t.String(), t.held
	if v.Store.Level() >= format.Causes {
		back.Version, back.Note = t.versionDescription, t.reason
	}
	res, err := v.Group.Propose(ctx, store.Command{Rollback: &store.RollbackCommand{Key: key, Rollback: &back,
		At: t.replaces, Time: time.Now().Unix(), By: by, Why: back.Reason}})
	if err == nil {
		err = v.Store.WaitApplied(ctx, res.Index)
	}
	if err != nil {
		return none, err
	}
	if rec, err := v.Store.Get(key); err != nil || res.Code != "" || !routeVersionsOf(rec).rolledBack() {
		return none, RefusedError{errRouteChanged}
	}
	return api.RollbackAnswer{Serves: t.describeServed(v.isOrWouldBe()), Index: res.Index, RolledBack: true}, nil
}

var errRouteChanged = errors.New("the route has changed in the meantime: see fleetgate history, and try again")

// isOrWouldBe returns the verb for a response message: "would be" in a dry run, and "is" otherwise.
func (v *Versions) isOrWouldBe() string {
	if v.dryRun {
		return "would be"
	}
	return "is"
}

// These constants are the fixed parts of the sentence in store.Rollback.Reason. They must not change, because
// parseRollbackReason and v0.4.0 replicas split the sentence at them.
const (
	reasonPrefix       = "rolled back: "
	reasonServedMarker = " served"
	reasonUntilMarker  = " until "
	reasonNoteMarker   = " ("
)

// parseRollbackReason extracts the description of the served version and the operator's note from the sentence in
// store.Rollback.Reason. A rollback that began at a format level below format.Causes has no separate fields for these
// two values. Earlier releases have stored such sentences, so the wording of rollbackDetails.String must not change.
func parseRollbackReason(message string) (which, note string) {
	which, rest, _ := strings.Cut(strings.TrimPrefix(message, reasonPrefix), " is"+reasonServedMarker)
	_, note, _ = strings.Cut(rest, reasonNoteMarker)
	return which, strings.TrimSuffix(note, ")")
}

// rollbackDetails describes a rollback. Its String method produces store.Rollback.Reason.
type rollbackDetails struct {
	versionDescription string // describes the version that is served
	until              int64  // Unix seconds; 0 means until the route changes
	reason             string
	routeDeleted       bool   // whether the version replaces a deleted route
	held               string // see store.Rollback.Held
	replaces           uint64 // the index of the rollback that must still be in force; 0 means any or none
}

// requestedRollbackDetails returns the details of the requested rollback. Fields that the request leaves empty keep
// their values from the current rollback. The argument which describes the version to serve, or is "" to keep the
// current description.
func requestedRollbackDetails(now routeVersions, q api.RollbackRequest, which string) rollbackDetails {
	t := rollbackDetails{routeDeleted: now.newest == nil}
	if back := now.rollback; now.rolledBack() {
		t.versionDescription, t.until, t.reason = back.Version, back.Until, back.Note
		if back.Version == "" {
			t.versionDescription, t.reason = parseRollbackReason(back.Reason)
		}
	}
	if which != "" {
		t.versionDescription, t.until = which, 0
	}
	if q.Seconds > 0 {
		t.until = time.Now().Unix() + q.Seconds
	}
	if q.Reason != "" {
		t.reason = q.Reason
	}
	return t
}

func (t rollbackDetails) describeServed(is string) string {
	text := t.versionDescription + " " + is + reasonServedMarker
	if t.routeDeleted {
		text += " in place of the deleted route"
	}
	if t.held != "" {
		return text + reasonUntilMarker + "the edit would work"
	}
	if t.until == 0 {
		return text + reasonUntilMarker + "the route changes"
	}
	return text + reasonUntilMarker + time.Unix(t.until, 0).UTC().Format(time.DateTime) + " UTC, or the route changes"
}

func (t rollbackDetails) String() string {
	text := reasonPrefix + t.describeServed("is")
	if t.reason != "" {
		text += reasonNoteMarker + t.reason + ")"
	}
	return text
}
