// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// A kind or an object that no replica can list must not stop all other changes of its cluster. But an API server that
// is starting may refuse everything for a moment. So a proof goes on without a follower only if the sink knows that its
// objects are unknown, or if the API server has refused it for forbiddenPatience. That is longer than a shard waits
// before it moves to a replica that can list them.

// isReported reports whether a follower needs no proof, because nothing is concluded from what it lacks.
func (r *runner) isReported(f *follower, now time.Time) bool {
	if f.kind == access && r.hidden[f.in] { // those that were read earlier may be outdated
		return !r.keeps(f) || r.crowded[f] || r.keepsFailing(f, f.failure, now)
	}
	forbidden := apierrors.IsForbidden(f.failure)
	return f.denied || forbidden && (f.kind.name == kindCRD || f.feeds == nil && r.namespaceGone(f))
}

// excuses reports whether a proof goes on without a follower whose list has failed. It never does so without
// AccessPolicies: their follower is restarted instead, and then reports them as hidden.
func (r *runner) excuses(p *proof, f *follower, failure error, now time.Time) bool {
	if !r.keepsFailing(f, failure, now) {
		return false
	}
	if f.kind != access || p.kind != "" {
		return true
	}
	if f.synced {
		r.restart(f)
	}
	return false
}

// keepsFailing takes the latest failure of a follower, and reports whether the API server has been refusing it for
// forbiddenPatience. One that is overloaded or does not answer refuses nothing.
func (r *runner) keepsFailing(f *follower, failure error, now time.Time) bool {
	var status apierrors.APIStatus
	refused := errors.As(failure, &status) && !apierrors.IsTooManyRequests(failure) && !apierrors.IsTimeout(failure) &&
		!apierrors.IsServiceUnavailable(failure) && !apierrors.IsUnauthorized(failure)
	if !refused && !errors.Is(failure, kubeclient.ErrFull) {
		return false
	}
	if r.failing[f.what()].IsZero() {
		r.failing[f.what()] = now
	}
	return now.Sub(r.failing[f.what()]) >= forbiddenPatience
}
