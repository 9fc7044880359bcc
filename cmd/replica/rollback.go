package replica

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

// postRollback handles POST /v1/rollback.
func (r *replica) postRollback(w http.ResponseWriter, req *http.Request) {
	var q api.RollbackRequest
	if !readJSON(w, req, &q) {
		return
	}
	if len(q.Reason) > api.MaxReason {
		http.Error(w, fmt.Sprintf("the reason is longer than %d bytes", api.MaxReason), http.StatusBadRequest)
		return
	}
	if q.By = r.operator(req, q.By); r.db.Level() < format.Resolving {
		q.By = ""
	}
	var answer api.RollbackAnswer
	if r.accept(w, req, func(ctx context.Context) error {
		newest, err := r.group.AskCommitIndex(ctx)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(req.Context(), rollbackTimeout)
		defer cancel()
		key := record.Key{Cluster: q.Cluster, Namespace: q.Namespace, Kind: record.KindRoute, Name: q.Kind + "/" + q.Name}
		if err = r.pipe.Await(ctx, newest); err == nil { // this replica may lag behind what the operator has seen
			answer, err = r.rollBack(ctx, key, q)
		}
		if err == nil && r.pipe.Await(ctx, answer.Index) == nil {
			rec, _ := r.db.Get(key) // the change is made, whether or not this can be read
			answer.Problems = r.problemsOf(key, routeVersionsOf(rec).served())
		}
		return err
	}) {
		respond(w, answer)
	}
}

// refused returns an error that the author of a request can correct.
func refused(format string, args ...any) error { return unknownName{fmt.Errorf(format, args...)} }

// rollBack changes which version of a route is served.
func (r *replica) rollBack(ctx context.Context, key record.Key, q api.RollbackRequest) (none api.RollbackAnswer,
	err error) {
	rec, err := r.db.Get(key)
	if err != nil {
		return none, err
	}
	now := routeVersionsOf(rec)
	switch rolledBack := now.rolledBack(); {
	case q.Undo && !rolledBack:
		return none, refused("it is not rolled back")
	case q.Undo:
		return r.undo(ctx, rec, q.By)
	case q.To > r.db.Applied():
		return none, refused("there is no index %d yet: see fleetgate history", q.To)
	case q.To == 0 && rolledBack:
		return r.amend(ctx, rec, q)
	}
	earlier, which, err := earlierVersion(r.db, key, now, q.To)
	if err != nil {
		return none, unknownName{err}
	}
	if objectVersion(earlier) == objectVersion(now.newest) {
		if now.rolledBack() {
			return r.undo(ctx, rec, q.By)
		}
		return api.RollbackAnswer{Serves: fmt.Sprintf("the route itself has not changed since index %d", q.To)}, nil
	}
	if now.newest == nil {
		which += " in place of the deleted route"
	}
	back, err := r.prepare(ctx, key, now, *earlier, q.Force)
	if err != nil {
		return none, err
	}
	return r.begin(ctx, key, back, termsOf(now, q, which), q.By)
}

// undo ends a rollback at the request of an operator.
func (r *replica) undo(ctx context.Context, rec *store.Record, by string) (api.RollbackAnswer, error) {
	res, err := r.endRollback(ctx, rec, by, "the rollback was undone")
	if err == nil && res.Code != "" {
		err = refused("its rollback has changed in the meantime: see fleetgate history")
	}
	if rec.Absent {
		return api.RollbackAnswer{Serves: "it is deleted again", Index: res.Index}, err
	}
	return api.RollbackAnswer{Serves: "the newest version is served", Index: res.Index}, err
}

// amend answers a request to roll back a route that is rolled back. It can change the reason and the end.
func (r *replica) amend(ctx context.Context, rec *store.Record, q api.RollbackRequest) (out api.RollbackAnswer,
	err error) {
	t := termsOf(routeVersionsOf(rec), q, "")
	out = api.RollbackAnswer{Serves: t.serves(), RolledBack: true}
	if q.Seconds > 0 || q.Reason != "" {
		out, err = r.begin(ctx, rec.Key, store.Rollback{Content: rec.Rollback.Content, Replaces: rec.Rollback.Replaces}, t,
			q.By)
	}
	out.Serves = "already rolled back (--to goes further): " + out.Serves
	return out, err
}

// begin puts a prepared rollback in force.
func (r *replica) begin(ctx context.Context, key record.Key, back store.Rollback, t terms,
	by string) (none api.RollbackAnswer, err error) {
	back.Until, back.Reason = t.until, t.String()
	res, err := r.group.Propose(ctx, store.Command{Rollback: &store.RollbackCommand{Key: key, Rollback: &back,
		Time: time.Now().Unix(), By: by, Why: back.Reason}})
	if err == nil {
		err = r.db.WaitApplied(ctx, res.Index)
	}
	if err != nil {
		return none, err
	}
	if rec, err := r.db.Get(key); err != nil || res.Code != "" || !routeVersionsOf(rec).rolledBack() {
		return none, unknownName{errChanged}
	}
	return api.RollbackAnswer{Serves: t.serves(), Index: res.Index, RolledBack: true}, nil
}

var errChanged = errors.New("the route has changed in the meantime: see fleetgate history, and try again")

// terms describe a rollback. store.Rollback.Reason is their String.
type terms struct {
	which  string // the version
	until  int64  // Unix seconds; 0 = until the route changes
	reason string
}

const rolledBackPrefix = "rolled back: "

// termsOf returns the terms of a request. What it does not state stays as it is in the rollback in force.
func termsOf(now routeVersions, q api.RollbackRequest, which string) (t terms) {
	if now.rolledBack() {
		var rest string
		t.which, rest, _ = strings.Cut(strings.TrimPrefix(now.rollback.Reason, rolledBackPrefix), " until ")
		_, rest, _ = strings.Cut(rest, " (")
		t.until, t.reason = now.rollback.Until, strings.TrimSuffix(rest, ")")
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

func (t terms) serves() string {
	if t.until == 0 {
		return t.which + " until the route changes"
	}
	return t.which + " until " + unixTime(t.until).Format(time.DateTime) + " UTC, or the route changes"
}

func (t terms) String() string {
	if t.reason == "" {
		return rolledBackPrefix + t.serves()
	}
	return rolledBackPrefix + t.serves() + " (" + t.reason + ")"
}
