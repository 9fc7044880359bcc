// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"math"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// A drainErrorWatch detects a rise in 5xx responses during a drain. It sums the responses of all affected
// Gateways, so errors that merely move with their clients do not count.
type drainErrorWatch struct {
	allowedRise float64 // the share of errors that may come on top of the earlier ones
	usualShare  float64 // the share of errors before the drain
	usualOf     float64 // the number of responses behind the usual share

	start   api.ResponseCount // the counts at the start of the current window
	started bool
	strikes int // the number of windows in a row with too many errors
	doubts  int // the number of samples since errors exceeded the limit; 0 once a full window has been within it
}

// A window ends once it has minWindowResponses. The wait fails after strikesUntilFailure windows with too many errors,
// so a single burst does not end it.
const (
	minWindowResponses  = 20
	minWindowErrors     = 5
	strikesUntilFailure = 2
)

// maxDoubts limits the wait for enough responses to judge a few errors to about a minute.
const maxDoubts = int(time.Minute / drainSampleInterval)

// countsSince returns the growth of the counts, or false if a proxy or its counters have come or gone.
func countsSince(before, now api.ResponseCount) (responses, errors float64, ok bool) {
	if now.Proxies != before.Proxies || now.Responses < before.Responses || now.Errors < before.Errors {
		return 0, 0, false
	}
	return float64(now.Responses - before.Responses), float64(now.Errors - before.Errors), true
}

// measureUsualErrors returns a watch that knows the present share of errors.
func (a *replicaClient) measureUsualErrors(ctx context.Context, cluster string, allowedPercent uint) *drainErrorWatch {
	w := &drainErrorWatch{allowedRise: float64(allowedPercent) / 100}
	first, err := a.drainProgress(ctx, cluster)
	if err != nil || first.Responses.Proxies == 0 {
		return w // The drain itself reports the error.
	}
	select {
	case <-ctx.Done():
	case <-time.After(drainSampleInterval):
	}
	second, err := a.drainProgress(ctx, cluster)
	if err != nil {
		second = first
	}
	w.setUsual(first.Responses, second.Responses)
	return w
}

func (w *drainErrorWatch) setUsual(first, second api.ResponseCount) {
	responses, errors, _ := countsSince(first, second)
	w.usualShare, w.start, w.started = errors/max(1, responses), second, true
	w.usualOf = responses
	const enoughResponses = 200
	if responses < enoughResponses { // Too few to tell, so also consider all since the proxies have started.
		w.usualShare = max(w.usualShare, float64(second.Errors)/float64(max(1, second.Responses)))
	}
}

// observe processes the next counts. While errors are too frequent, it adds an unmet requirement to the result. It
// returns true once they have been so for long enough.
func (w *drainErrorWatch) observe(out *drainWaitResult, now api.ResponseCount) (failed bool) {
	responses, errors, ok := countsSince(w.start, now)
	if !w.started || !ok {
		w.start, w.started, w.strikes = now, true, 0
		w.awaitVerdict(out)
		return false
	}
	// The usual share comes from a short sample, so allow for three standard deviations of both samples.
	usual := responses * w.usualShare
	variance := usual * (1 - w.usualShare) * (1 + responses/max(minWindowResponses, w.usualOf))
	excess := errors > usual+3*math.Sqrt(variance)+responses*w.allowedRise
	if excess {
		w.doubts = max(w.doubts, 1)
	} else if responses >= minWindowResponses {
		w.doubts = 0
	}
	tooMany := excess && errors >= minWindowErrors
	if tooMany {
		w.strikes++
		out.addRequirement(false, "errors have risen from %.1f%% to %.1f%% of the last %.0f requests",
			100*w.usualShare, 100*errors/responses, responses)
	} else {
		w.awaitVerdict(out)
	}
	if tooMany || responses >= minWindowResponses {
		w.start = now
	}
	if !tooMany && responses >= minWindowResponses {
		w.strikes = 0
	}
	return w.strikes >= strikesUntilFailure
}

// awaitVerdict keeps the wait going, for a limited time, while excess errors are neither confirmed nor ruled out.
func (w *drainErrorWatch) awaitVerdict(out *drainWaitResult) {
	if w.doubts > 0 {
		out.addRequirement(w.doubts > maxDoubts, "some requests have failed, but too few to judge")
		w.doubts++
	}
}
