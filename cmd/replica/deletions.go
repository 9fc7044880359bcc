package replica

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// releaseEverywhere releases deletions on every replica. Each replica reads all member clusters, so several may hold
// back the same deletions.
func (r *replica) releaseEverywhere(ctx context.Context, q api.ReleaseRequest) (api.ReleaseAnswer, error) {
	body, err := json.Marshal(q)
	if err != nil {
		return api.ReleaseAnswer{}, err
	}
	var most api.ReleaseAnswer
	var errs []error
	for _, rep := range r.db.Replicas() {
		var one api.ReleaseAnswer
		b, err := r.group.Call(ctx, rep.ID, "release", body)
		if err == nil {
			err = json.Unmarshal(b, &one)
		}
		errs = append(errs, err)
		most.Released = max(most.Released, one.Released)
	}
	if most.Released == 0 {
		return most, errors.Join(errs...)
	}
	return most, nil // a replica that did not answer relists the cluster, or loses its shards
}

// confirmDeletions releases the deletions that an operator has confirmed.
func (r *replica) confirmDeletions(ctx context.Context, q api.ReleaseRequest) (answer api.ReleaseAnswer, err error) {
	if q.Cluster == "" || len(q.IDs) == 0 {
		return answer, admin.Errorf(http.StatusBadRequest,
			`the body must be {"cluster": "...", "ids": ["..."]}, as in heldDeletions of /v1/view`)
	}
	if _, err := r.membership.Require(); err != nil {
		return answer, err
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	switch answer, err = r.releaseEverywhere(ctx, q); {
	case err != nil:
		return answer, admin.Errorf(http.StatusServiceUnavailable, "%w", err)
	case answer.Released == 0:
		return answer, admin.Errorf(http.StatusConflict,
			"no replica holds these deletions of %s any longer: list them again", q.Cluster)
	}
	return answer, nil
}
