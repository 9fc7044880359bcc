// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// attemptStatPattern matches the counters that show whether the requests to a backend fail.
var attemptStatPattern = regexp.MustCompile(
	`^cluster\.(.*/[^./]+)\.upstream_(rq_101|rq_[2-5]xx|rq_total|rq_tx_reset|cx_destroy_local_with_active_rq|cx_none_healthy)$`)

const (
	// errorMemory is how long the errors of a backend are reported after its last request.
	errorMemory = time.Minute
	// minSample is the smallest number of requests for which an error rate is meaningful.
	minSample = 10
	// maxBackendReports limits the backends that one agent reports. Those with the highest share of errors go first.
	maxBackendReports = 100
)

// Share returns the share of the requests that have failed.
func (c Count) Share() float64 { return float64(c.Errors) / float64(max(1, c.Requests)) }

// Plus returns the sum of two counts.
func (c Count) Plus(d Count) Count { return Count{c.Requests + d.Requests, c.Errors + d.Errors} }

// AllFail reports whether there were enough requests, and all have failed. In a picker's counts, all or none fail.
func (c Count) AllFail() bool { return c.Requests >= minSample && c.Errors == c.Requests }

// FailsMoreThan is the only test of whether a backend fails. It reports whether the error rate exceeds the usual rate
// by ten percentage points, and by more than chance explains.
func (c Count) FailsMoreThan(usual float64) bool {
	const minErrors, minRise, standardDeviations = 5, 0.1, 3
	n, p := float64(c.Requests), max(usual, minRise/2) // Allow for chance even if the usual rate is 0.
	return c.Errors >= minErrors && float64(c.Errors) > n*(usual+minRise)+standardDeviations*math.Sqrt(n*p*(1-p))
}

// Describe completes a sentence whose subject is a backend.
func (c Count) Describe() string {
	return fmt.Sprintf("has failed %d of its last %d requests (%.0f%%)", c.Errors, c.Requests, 100*c.Share())
}

// backendErrors holds the recent requests of the backends that have failed some.
type backendErrors struct {
	last   envoyCounters // nil before the first reading
	lastAt time.Time
	recent map[Key]datedCount
}

type datedCount struct {
	Count
	since, at time.Time
}

// add adds the requests since the last reading. They replace the earlier requests if there are enough of them, or if
// they begin or end a period in which all requests fail. Outside such a period, they also replace stale counts.
func (b *backendErrors) add(counters envoyCounters, now time.Time) {
	if b.recent == nil {
		b.recent = map[Key]datedCount{}
	}
	outcomes := outcomesBetween(b.last, counters)
	maps.Copy(outcomes, pickerOutcomesBetween(b.last, counters))
	for key, n := range outcomes {
		since := cmp.Or(b.lastAt, now)
		if known := b.recent[key].Count; n.Requests < minSample && (n.Share() == 1) == (known.Share() == 1) &&
			(n.Share() == 1 || now.Sub(b.recent[key].at) < overloadInterval) {
			n, since = n.Plus(known), cmp.Or(b.recent[key].since, since)
		}
		b.recent[key] = datedCount{n, since, now}
	}
	b.last, b.lastAt = counters, now
}

// increasesBetween sums the increases of some counters between two readings, by backend and counter. The pattern's
// groups are the Envoy cluster and the counter.
func increasesBetween(before, after envoyCounters, pattern *regexp.Regexp) map[Key]map[string]uint64 {
	increases := map[Key]map[string]uint64{}
	for name, n := range after {
		if n >= before[name] { // Otherwise Envoy has restarted.
			n -= before[name]
		}
		if n == 0 {
			continue
		}
		if m := pattern.FindStringSubmatch(name); m != nil {
			b := parseBackend(m[1])
			key := BackendKey(b.kind, b.namespace, b.name, b.port)
			if increases[key] == nil {
				increases[key] = map[string]uint64{}
			}
			increases[key][m[2]] += n
		}
	}
	return increases
}

// outcomesBetween counts the requests to each backend between two readings. A request that its client cancels before
// any response is an error. A request that finds no endpoint is left out, because the Kubernetes objects already show
// that.
func outcomesBetween(before, after envoyCounters) countsByKey {
	out := countsByKey{}
	for key, n := range increasesBetween(before, after, attemptStatPattern) {
		good := n["rq_101"] + n["rq_2xx"] + n["rq_3xx"] + n["rq_4xx"]
		bad := n["rq_5xx"] - min(n["rq_5xx"], n["cx_none_healthy"])
		if good == 0 { // Envoy cancels an HTTP/1 request by closing its connection.
			bad = max(bad, min(n["rq_total"], n["rq_tx_reset"]+n["cx_destroy_local_with_active_rq"]))
		}
		if good+bad > 0 {
			out[key] = Count{good + bad, bad}
		}
	}
	return out
}

func (b *backendErrors) reports(now time.Time) (out []ProviderFailure) {
	maps.DeleteFunc(b.recent, func(_ Key, n datedCount) bool { return n.Errors == 0 || now.Sub(n.at) > errorMemory })
	for key, n := range b.recent {
		out = append(out, ProviderFailure{Cause: key.cause(), Backend: key, Count: n.Count,
			Seconds: n.at.Sub(n.since).Seconds()})
	}
	slices.SortFunc(out, func(a, b ProviderFailure) int {
		return cmp.Or(cmp.Compare(b.Count.Share(), a.Count.Share()), cmp.Compare(a.Backend, b.Backend))
	})
	return out[:min(len(out), maxBackendReports)]
}

// ErrorsByBackend sums what the agents of one fleet report about backends. An Envoy without errors reports nothing,
// which would inflate the error rate of small samples. So unless all requests fail, such an Envoy is assumed to have
// served the average number of requests of the other Envoys, up to minSample.
func ErrorsByBackend(reports []ProviderFailure, envoys int) map[Key]Count {
	out, reporting := countsByKey{}, map[Key]int{}
	for _, r := range reports {
		if r.Cause == BackendErrors {
			out.add(r.Backend, r.Count)
			reporting[r.Backend]++
		}
	}
	for key, n := range out {
		if silent := envoys - reporting[key]; silent > 0 && !n.AllFail() {
			out.add(key, Count{Requests: uint64(silent) * min(n.Requests/uint64(reporting[key]), minSample)})
		}
	}
	return out
}

// Backend returns the kind, the namespace and the name in a result of BackendKey.
func (k Key) Backend() (kind, namespace, name string) {
	parts := append(strings.Split(string(k), " "), "", "", "")
	return parts[1], parts[2], parts[3]
}
