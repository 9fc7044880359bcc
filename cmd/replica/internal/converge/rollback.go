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

// rollbackTimeout limits the work on a request, once a leader has answered.
const rollbackTimeout = 20 * time.Second

// RollBack carries out a request, once this replica serves everything up to the leader's commit index: it may lag
// behind what the operator has seen.
func (v *Versions) RollBack(ctx context.Context, q api.RollbackRequest, committed uint64) (answer api.RollbackAnswer,
	err error) {
	ctx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	key := record.Key{Cluster: q.Cluster, Namespace: q.Namespace, Kind: record.KindRoute, Name: q.Kind + "/" + q.Name}
	if err = v.Pipeline.Await(ctx, committed); err == nil {
		answer, err = v.rollBack(ctx, key, q)
	}
	if err == nil && !v.dryRun && v.Pipeline.Await(ctx, answer.Index) == nil {
		rec, _ := v.Store.Get(key) // the change is made, whether or not this can be read
		answer.Problems = v.problemsOf(key, Served(rec))
	}
	return answer, err
}

// Refusal is an error that the author of a request can correct.
type Refusal struct{ error }

// HTTPStatus returns the status with which the admin API answers.
func (Refusal) HTTPStatus() int { return http.StatusConflict }

func refused(format string, args ...any) error { return Refusal{fmt.Errorf(format, args...)} }

// rollBack changes which version of a route is served.
func (v *Versions) rollBack(ctx context.Context, key record.Key, q api.RollbackRequest) (none api.RollbackAnswer,
	err error) {
	rec, err := v.Store.Get(key)
	if err != nil {
		return none, err
	}
	now := routeVersionsOf(rec)
	switch rolledBack := now.rolledBack(); {
	case q.Undo && !rolledBack:
		return none, refused("it is not rolled back")
	case q.Undo:
		return v.undo(ctx, rec, q)
	case q.To > v.Store.Applied():
		return none, refused("there is no index %d yet: see fleetgate history", q.To)
	case q.To == 0 && rolledBack:
		return v.amend(ctx, rec, q)
	}
	earlier, which, err := earlierVersion(v.Store, key, now, q.To)
	if err != nil {
		return none, Refusal{err}
	}
	if objectVersion(earlier) == objectVersion(now.newest) {
		if now.rolledBack() {
			return v.undo(ctx, rec, q)
		}
		return api.RollbackAnswer{Serves: fmt.Sprintf("the route itself has not changed since index %d", q.To)}, nil
	}
	return v.serveEarlier(ctx, key, now, *earlier, termsOf(now, q, which), q)
}

// serveEarlier checks an earlier content of a route, and puts it in force.
func (v *Versions) serveEarlier(ctx context.Context, key record.Key, now routeVersions, earlier store.Content, t terms,
	q api.RollbackRequest) (none api.RollbackAnswer, err error) {
	access := v.Shards.Protection(key, earlier)
	entry, _ := v.Store.Cluster(key.Cluster)
	if want := record.AccessIn(payloadOf(now.newest)); entry.Paused && now.newest != nil && want != access &&
		want != record.ReasonNotEnforced {
		return none, refused("that version would now have other AccessPolicies than the route had when its " +
			"cluster was paused: resume the cluster first")
	}
	if err := v.servable(now.newest, access); err != nil {
		return none, err
	}
	losses, err := v.lostProtection(ctx, key, now, &earlier, q.Force)
	if err != nil {
		return none, err
	}
	back, err := v.prepare(ctx, key, now, earlier, access, q.Force)
	if err != nil {
		return none, err
	}
	answer, err := v.begin(ctx, key, back, t, q.By)
	answer.Losses = losses
	return answer, err
}

// undo ends a rollback at the request of an operator.
func (v *Versions) undo(ctx context.Context, rec *store.Record, q api.RollbackRequest) (api.RollbackAnswer, error) {
	losses, err := v.lostProtection(ctx, rec.Key, routeVersionsOf(rec), nil, q.Force)
	if err != nil {
		return api.RollbackAnswer{}, err
	}
	answer := api.RollbackAnswer{Serves: "the newest version " + v.is() + " served", Losses: losses}
	if rec.Absent {
		answer.Serves = "it " + v.is() + " deleted again"
	}
	if v.dryRun {
		return v.previewed(ctx, rec.Key, routeVersionsOf(rec).newest, answer)
	}
	res, err := v.endRollback(ctx, rec, q.By, "the rollback was undone")
	if err == nil && res.Code != "" {
		err = refused("its rollback has changed in the meantime: see fleetgate history")
	}
	answer.Index = res.Index
	return answer, err
}

// amend answers a request to roll back a route that is rolled back. It can change the reason and the end.
func (v *Versions) amend(ctx context.Context, rec *store.Record, q api.RollbackRequest) (out api.RollbackAnswer,
	err error) {
	t := termsOf(routeVersionsOf(rec), q, "")
	out = api.RollbackAnswer{Serves: t.serves(v.is()), RolledBack: true}
	if q.Seconds > 0 || q.Reason != "" {
		out, err = v.begin(ctx, rec.Key, store.Rollback{Content: rec.Rollback.Content, Replaces: rec.Rollback.Replaces},
			t,
			q.By)
	}
	out.Serves = "already rolled back (--to goes further): " + out.Serves
	return out, err
}

// begin puts a prepared rollback in force.
func (v *Versions) begin(ctx context.Context, key record.Key, back store.Rollback, t terms,
	by string) (none api.RollbackAnswer, err error) {
	if v.dryRun {
		return v.previewed(ctx, key, &back.Content, api.RollbackAnswer{Serves: t.serves(v.is()), RolledBack: true})
	}
	back.Until, back.Reason = t.until, t.String()
	if v.Store.Level() >= format.Causes {
		back.Version, back.Note = t.which, t.reason
	}
	res, err := v.Group.Propose(ctx, store.Command{Rollback: &store.RollbackCommand{Key: key, Rollback: &back,
		Time: time.Now().Unix(), By: by, Why: back.Reason}})
	if err == nil {
		err = v.Store.WaitApplied(ctx, res.Index)
	}
	if err != nil {
		return none, err
	}
	if rec, err := v.Store.Get(key); err != nil || res.Code != "" || !routeVersionsOf(rec).rolledBack() {
		return none, Refusal{errChanged}
	}
	return api.RollbackAnswer{Serves: t.serves(v.is()), Index: res.Index, RolledBack: true}, nil
}

var errChanged = errors.New("the route has changed in the meantime: see fleetgate history, and try again")

// is returns the verb of an answer.
func (v *Versions) is() string {
	if v.dryRun {
		return "would be"
	}
	return "is"
}

// These parts of store.Rollback.Reason must keep their bytes: releasedTerms and the replicas of v0.4.0 cut it at them.
const (
	termsPrefix = "rolled back: "
	termsServed = " served"
	termsUntil  = " until "
	termsNote   = " ("
)

// releasedTerms returns the version and the note of a rollback that began below format.Causes. The store has them only
// in the sentence of terms.String, which is therefore a released format.
func releasedTerms(message string) (which, note string) {
	which, rest, _ := strings.Cut(strings.TrimPrefix(message, termsPrefix), " is"+termsServed)
	_, note, _ = strings.Cut(rest, termsNote)
	return which, strings.TrimSuffix(note, ")")
}

// terms describe a rollback. store.Rollback.Reason is their String.
type terms struct {
	which   string // the version
	until   int64  // Unix seconds; 0 = until the route changes
	reason  string
	deleted bool // the version takes the place of a deleted route
}

// termsOf returns the terms of a request. What it does not state stays as it is in the rollback in force.
func termsOf(now routeVersions, q api.RollbackRequest, which string) terms {
	t := terms{deleted: now.newest == nil}
	if back := now.rollback; now.rolledBack() {
		t.which, t.until, t.reason = back.Version, back.Until, back.Note
		if back.Version == "" {
			t.which, t.reason = releasedTerms(back.Reason)
		}
	}
	if which != "" {
		t.which, t.until = which, 0
	}
	if q.Seconds > 0 {
		t.until = time.Now().Unix() + q.Seconds
	}
	if q.Reason != "" {
		t.reason = q.Reason
	}
	return t
}

func (t terms) serves(is string) string {
	text := t.which + " " + is + termsServed
	if t.deleted {
		text += " in place of the deleted route"
	}
	if t.until == 0 {
		return text + termsUntil + "the route changes"
	}
	return text + termsUntil + time.Unix(t.until, 0).UTC().Format(time.DateTime) + " UTC, or the route changes"
}

func (t terms) String() string {
	text := termsPrefix + t.serves("is")
	if t.reason != "" {
		text += termsNote + t.reason + ")"
	}
	return text
}
