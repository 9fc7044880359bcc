package operate

import (
	"context"
	"errors"
	"net/http"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// releaseDeletionsOnAllReplicas tells every replica to apply the given deletions, which were held back until an
// operator confirms them. Several replicas may read the same member cluster, and so hold back the same deletions.
func (o *Operator) releaseDeletionsOnAllReplicas(ctx context.Context, q api.ReleaseRequest) (api.ReleaseAnswer, error) {
	var most api.ReleaseAnswer
	var errs []error
	for _, rep := range o.Store.Replicas() {
		one, err := releaseDeletionsCall.Ask(ctx, o.Membership.Group(), rep.ID, q)
		errs = append(errs, err)
		most.Released = max(most.Released, one.Released)
	}
	if most.Released == 0 {
		return most, errors.Join(errs...)
	}
	// Ignore the errors: a replica that did not answer will list the cluster's objects again, or lose its shards.
	return most, nil
}

// ConfirmDeletions applies the held deletions that an operator has confirmed.
func (o *Operator) ConfirmDeletions(ctx context.Context, q api.ReleaseRequest) (answer api.ReleaseAnswer, err error) {
	if q.Cluster == "" || len(q.IDs) == 0 {
		return answer, admin.Errorf(http.StatusBadRequest,
			`the body must be {"cluster": "...", "ids": ["..."]}, as in heldDeletions of /v1/view`)
	}
	if _, err := o.Membership.RequireGroup(); err != nil {
		return answer, err
	}
	ctx, cancel := context.WithTimeout(ctx, operatorChangeTimeout)
	defer cancel()
	switch answer, err = o.releaseDeletionsOnAllReplicas(ctx, q); {
	case err != nil:
		return answer, admin.Errorf(http.StatusServiceUnavailable, "%w", err)
	case answer.Released == 0:
		return answer, admin.Errorf(http.StatusConflict,
			"no replica holds these deletions of %s any longer: list them again", q.Cluster)
	}
	return answer, nil
}
