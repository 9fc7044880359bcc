package replica

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/translate/format"
)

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
	if r.accept(w, req, func(ctx context.Context) (err error) {
		newest, err := r.group.AskCommitIndex(ctx)
		if err == nil {
			answer, err = r.versions.RollBack(req.Context(), q, newest)
		}
		if errors.As(err, new(converge.Refusal)) {
			return unknownName{err}
		}
		return err
	}) {
		respond(w, answer)
	}
}
