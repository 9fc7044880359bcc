// SPDX-License-Identifier: Apache-2.0

// Package retryafter reads how long an API server wants its client to wait.
package retryafter

import (
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Max is the longest delay that API Priority and Fairness asks for. Longer delays are capped at Max.
const Max = 32 * time.Second

// Of returns the delay that an error asks for, or 0.
func Of(err error) time.Duration {
	seconds, _ := apierrors.SuggestsClientDelay(err)
	return min(time.Duration(seconds)*time.Second, Max)
}
