// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
)

// A flow is too slow if its best try takes longer than timeRatio times the best of another way, plus timeMargin. The
// margin leaves room for the second that Envoy waits before it closes a connection.
const (
	timeRatio  = 1.5
	timeMargin = 2 * time.Second
)

// result is what the client of a flow got on one way, in one or several tries.
type result struct {
	failure string            // the client's error, or empty if all tries have succeeded
	size    int               // of the client's output
	digest  [sha256.Size]byte // of the client's output
	took    time.Duration     // by the best try
	tries   int
}

// with adds a try to a result. Load can only add time, so the best time counts. But a failure in any try counts.
func (r result) with(try result) result {
	try.tries = r.tries + 1
	switch {
	case r.failure != "":
		r.tries++
		return r
	case r.tries == 0 || try.failure != "":
		return try
	case try.digest != r.digest:
		try.failure = "two tries got different bytes"
	}
	try.took = min(r.took, try.took)
	return try
}

// differenceFrom says how the outcome or the bytes differ from a direct run's. It is empty if they do not.
func (r result) differenceFrom(direct result) string {
	if r.failure == "" && r.digest != direct.digest {
		return fmt.Sprintf("got other bytes than directly (%d, and directly %d)", r.size, direct.size)
	}
	return r.failure
}

func (r result) isSlowerThan(other result) bool {
	return r.took > time.Duration(timeRatio*float64(other.took))+timeMargin
}

// knownDifference is a failure through the gateway that the manual explains.
type knownDifference struct {
	symptom string // a part of the client's error
	reason  string
}

// verdict is the judgement of a flow on one kind of kernel.
type verdict string

const (
	same   verdict = "ok"
	mended verdict = "mended" // only the baseline differs from the direct run
	known  verdict = "known"

	brokenDirectly verdict = "FAILS DIRECTLY"
	regressed      verdict = "FAILS"
	failsInBoth    verdict = "FAILS IN BOTH"
	slow           verdict = "SLOW"
	noLongerKnown  verdict = "NO LONGER DIFFERS"
)

func (v verdict) passes() bool { return v == same || v == mended || v == known }

// judge compares the results of one flow, and explains every verdict except same and mended. The candidate is also
// compared with the direct run, so a fault is not acceptable just because it was released. listed may be nil.
func judge(direct, baseline, candidate result, listed *knownDifference) (verdict, string) {
	difference, baselineWorks := candidate.differenceFrom(direct), baseline.differenceFrom(direct) == ""
	switch {
	case direct.failure != "":
		return brokenDirectly, direct.failure
	case difference != "" && baselineWorks:
		return regressed, difference
	case difference != "" && listed != nil && strings.Contains(difference, listed.symptom):
		return known, listed.reason
	case difference != "":
		return failsInBoth, difference
	case listed != nil:
		return noLongerKnown, "it works: remove it from knownDifferences and from the manual"
	case candidate.isSlowerThan(direct) || baselineWorks && candidate.isSlowerThan(baseline):
		return slow, fmt.Sprintf("the best of %d tries takes %s, against %s through the baseline and %s directly",
			candidate.tries, seconds(candidate.took), seconds(baseline.took), seconds(direct.took))
	case !baselineWorks || baseline.isSlowerThan(direct) && baseline.isSlowerThan(candidate):
		return mended, ""
	}
	return same, ""
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }
