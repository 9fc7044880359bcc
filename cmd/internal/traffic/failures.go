// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// causeByCounter maps the names of Envoy's counters to the values of the label "cause".
type causeByCounter map[string]string

// These variables select Envoy's counters of failed backend requests and failed TLS handshakes. Envoy always maintains
// those counters, so exporting them adds no cost to a request.
var (
	backendFailureCauses = causeByCounter{
		"upstream_cx_none_healthy":                  "no_endpoint",
		"upstream_rq_pending_failure_eject":         "connect",
		"upstream_rq_timeout":                       "timeout",
		"upstream_rq_per_try_timeout":               "timeout",
		"upstream_rq_rx_reset":                      "reset",
		"upstream_cx_destroy_remote_with_active_rq": "reset",
		"upstream_rq_pending_overflow":              "overflow",
		"upstream_rq_active_overflow":               "overflow",
	}
	handshakeFailureCauses = causeByCounter{"ssl.connection_error": "handshake", "no_filter_chain_match": "unknown_name"}

	backendFailureStatPattern = regexp.MustCompile(`^cluster\.(.*/[^./]+)\.(` + backendFailureCauses.namesPattern() +
		`)$`)
	// A listener's statistics are named after its address, such as 0.0.0.0_443 or [__]_443.
	handshakeStatPattern = regexp.MustCompile(
		`^listener\.[^_]*(?:\[.*\])?_(\d+)\.(` + handshakeFailureCauses.namesPattern() +
			`)$`)
)

// namesPattern returns a regular expression for the names of the counters.
func (c causeByCounter) namesPattern() string {
	return strings.ReplaceAll(strings.Join(slices.Sorted(maps.Keys(c)), "|"), ".", `\.`)
}

// failureCounts maps a cause to its number of failures.
type failureCounts map[string]uint64

func (f *failureCounts) add(cause string, n uint64) {
	if *f == nil {
		*f = failureCounts{}
	}
	(*f)[cause] += n
}

// addFailure adds a statistic to the snapshot if the statistic counts backend or TLS handshake failures. It reports
// whether the statistic is such a counter.
func (s *snapshot) addFailure(name string, n uint64) bool {
	if m := backendFailureStatPattern.FindStringSubmatch(name); m != nil {
		if b := parseBackend(m[1]); b.kind != "" {
			getOrCreate(s.backends, b).failures.add(backendFailureCauses[m[2]], n)
		}
		return true
	}
	m := handshakeStatPattern.FindStringSubmatch(name)
	if m != nil {
		getOrCreate(s.tlsFailures, m[1]).add(handshakeFailureCauses[m[2]], n)
	}
	return m != nil
}
