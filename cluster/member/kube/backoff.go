// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"errors"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/internal/retryafter"
	"github.com/fleetgate/fleetgate/cluster/retry"
)

// backoff paces the retries of requests that no reflector makes. The zero value is ready to use.
type backoff struct{ steps *retry.Backoff }

// after returns the pause after an attempt. While the API server refuses requests, the pause grows, and is at least the
// Retry-After. Otherwise after returns usual: retries do not load a server that is down, and must notice its return.
func (b *backoff) after(err error, usual time.Duration) time.Duration {
	if !isRefusal(err) {
		b.steps = nil
		return usual
	}
	if b.steps == nil {
		b.steps = &retry.Backoff{First: 250 * time.Millisecond, Longest: 5 * time.Second}
	}
	return max(usual, b.steps.Next(), retryAfter(err))
}

// retryAfter returns the pause that a refusal asks for, or 0.
func retryAfter(err error) time.Duration {
	if !isRefusal(err) {
		return 0
	}
	return retryafter.Of(err)
}

// isRefusal reports whether an error is the answer of a running API server. A 502 or 503 does not count, because a load
// balancer sends those for a server that is down.
func isRefusal(err error) bool {
	var answer apierrors.APIStatus
	return errors.As(err, &answer) && answer.Status().Code != http.StatusBadGateway &&
		answer.Status().Code != http.StatusServiceUnavailable
}
