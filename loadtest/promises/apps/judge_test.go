// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"crypto/sha256"
	"testing"
	"time"
)

func got(output string, seconds float64) result {
	return result{size: len(output), digest: sha256.Sum256([]byte(output)),
		took: time.Duration(seconds * float64(time.Second))}
}

func best(tries ...result) (r result) {
	for _, try := range tries {
		r = r.with(try)
	}
	return r
}

func TestJudge(t *testing.T) {
	quick, reset, denied := got("a", 0.1), result{failure: "reset"}, result{failure: "error: denied"}
	listed := &knownDifference{symptom: "denied", reason: "by design"}
	for _, c := range []struct {
		name                        string
		direct, baseline, candidate result
		listed                      *knownDifference
		want                        verdict
		passes                      bool
	}{
		{"all agree", quick, quick, quick, nil, same, true},
		{"the flow itself is broken", reset, reset, reset, nil, brokenDirectly, false},
		{"a listed flow is broken", denied, denied, denied, listed, brokenDirectly, false},
		{"a new failure", quick, quick, reset, nil, regressed, false},
		{"other bytes of the same size", quick, quick, got("b", 0.1), nil, regressed, false},
		{"a released failure", quick, reset, reset, nil, failsInBoth, false},
		{"released other bytes", quick, got("b", 0.1), got("b", 0.1), nil, failsInBoth, false},
		{"a mended failure", quick, reset, quick, nil, mended, true},
		{"a known difference", quick, denied, denied, listed, known, true},
		{"a listed flow fails for another reason", quick, denied, reset, listed, failsInBoth, false},
		{"the list excuses nothing that the baseline serves", quick, quick, denied, listed, regressed, false},
		{"a listed flow works", quick, denied, quick, listed, noLongerKnown, false},

		{"a close takes a second", got("a", 0), got("a", 1), got("a", 1.2), nil, same, true},
		{"a close takes five seconds", got("a", 0), got("a", 1), got("a", 5), nil, slow, false},
		{"five seconds on a loaded machine", got("a", 1), got("a", 2), got("a", 6), nil, slow, false},
		{"five seconds have been released", got("a", 0), got("a", 5), got("a", 5), nil, slow, false},
		{"five seconds are mended", got("a", 0), got("a", 5), got("a", 1), nil, mended, true},
		{"slower than a baseline that beats the relay", got("a", 4), got("a", 1), got("a", 5), nil, slow, false},
		{"a baseline that fails at once sets no pace", got("a", 40), reset, got("a", 41), nil, mended, true},
		{"a short flow takes ten times as long", quick, quick, got("a", 1), nil, same, true},
		{"a long flow takes a quarter longer", got("a", 40), got("a", 40), got("a", 50), nil, same, true},

		{"load delays all tries but one", quick, quick, best(got("a", 9), quick, got("a", 7)), nil, same, true},
		{"load hides nothing", best(got("a", 9), quick), got("a", 9), got("a", 5), nil, slow, false},
		{"the first try fails", quick, quick, best(reset, quick), nil, regressed, false},
		{"a later try fails", quick, quick, best(quick, reset, quick), nil, regressed, false},
		{"one try gets other bytes", quick, quick, best(got("b", 0.1), quick), nil, regressed, false},
	} {
		v, why := judge(c.direct, c.baseline, c.candidate, c.listed)
		if v != c.want || v.passes() != c.passes || !v.passes() && why == "" {
			t.Errorf("%s: got %q (%q), want %q", c.name, v, why, c.want)
		}
	}
}
