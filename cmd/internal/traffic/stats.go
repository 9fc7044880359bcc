// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// These patterns match the names of Envoy's statistics for ports and clusters, and the names that envoy.RouteMetrics
// defines.
var (
	portStat = regexp.MustCompile(`^http\.(HTTPS?)_(\d+)\.downstream_(rq_[1-5]xx|rq_time|cx_active)$`)
	// The last part of a cluster's name has no dot, which excludes statistics such as external.upstream_rq_time.
	backendStat  = regexp.MustCompile(`^cluster\.(.*/[^./]+)\.(?:upstream_|membership_)(rq_[1-5]xx|rq_time|healthy)$`)
	outcomeStat  = regexp.MustCompile(`^routes\.requests\.route\.(.*)\.to_backend\.(.*)\.code\.(\d*)\.grpc\.(\d*)$`)
	limitStat    = regexp.MustCompile(`^cluster\..*/[^./]+\.ratelimit\.(ok|over_limit|error)$`)
	durationStat = regexp.MustCompile(`^routes\.duration\.route\.(.*)$`)
)

// statsFilter is the Envoy stats filter that selects all statistics of a snapshot.
var statsFilter = portStat.String() + "|" + backendStat.String() + "|" + backendFailureStat.String() + "|" +
	handshakeStat.String() + "|" + limitStat.String() + "|" + reportStat.String() +
	`|^routes\.|^server\.memory_allocated$|^control_plane\.connected_state$`

// snapshot holds the statistics of an Envoy at one time.
type snapshot struct {
	ports           map[port]*requestStats
	backends        map[backend]*requestStats
	outcomes        map[outcome]uint64
	verdicts        map[verdict]uint64
	durations       map[match]*histogram
	tlsFailures     map[string]*failureCounts // by port
	rateLimitChecks map[string]uint64         // calls to the rate limit service, by result
	otherStats      map[string]uint64         // by Envoy's name for the statistic
	// overflows counts how often routeMetrics.limit kept Envoy from creating a route's "counter" or "histogram". It is
	// nil if routes have no statistics.
	overflows       map[string]uint64
	lastLine        string // the last line passed to addLine
	omittedBackends int    // the number of backends that keepBusiest removed
}

// requestStats holds the statistics of a port or a backend.
type requestStats struct {
	byStatusClass [5]uint64 // responses with the status 1xx to 5xx
	duration      histogram
	gauge         uint64        // the connections of a port, or the healthy endpoints of a backend
	failures      failureCounts // only for a backend
}

// statValue is the value of a statistic: a number, or the bins of a histogram.
type statValue struct {
	number uint64
	bins   []bin
}

func newSnapshot() *snapshot {
	return &snapshot{ports: map[port]*requestStats{}, backends: map[backend]*requestStats{},
		outcomes: map[outcome]uint64{}, durations: map[match]*histogram{},
		tlsFailures: map[string]*failureCounts{}, otherStats: map[string]uint64{},
		verdicts: map[verdict]uint64{}, rateLimitChecks: map[string]uint64{"ok": 0, "over_limit": 0, "error": 0}}
}

// addOverflow parses a line in Prometheus format, and stores its value if it is an overflow counter.
func (s *snapshot) addOverflow(line string) (err error) {
	if rest, ok := strings.CutPrefix(line, "envoy_server_stats_overflow_"); ok {
		kind, number, _ := strings.Cut(rest, "{} ")
		s.overflows[kind], err = strconv.ParseUint(number, 10, 64)
	}
	return err
}

// addLine parses a line of the form "NAME: NUMBER". A histogram consists of the line "NAME:" followed by indented
// lines.
func (s *snapshot) addLine(line string) error {
	previous := s.lastLine
	s.lastLine = line
	if totals, ok := strings.CutPrefix(line, "  totals="); ok {
		bins, err := parseBins(totals)
		s.add(strings.TrimSuffix(previous, ":"), statValue{bins: bins})
		return err
	}
	name, text, ok := strings.Cut(line, ": ")
	if !ok || strings.HasPrefix(line, " ") || text == "No recorded values" {
		return nil
	}
	number, err := strconv.ParseUint(text, 10, 64)
	s.add(name, statValue{number: number})
	return err
}

func (s *snapshot) add(name string, v statValue) {
	if m := backendStat.FindStringSubmatch(name); m != nil {
		if b := parseBackend(m[1]); b.kind != "" {
			getOrCreate(s.backends, b).add(m[2], v)
		}
	} else if m := outcomeStat.FindStringSubmatch(name); m != nil {
		s.outcomes[outcome{parseMatch(m[1]), parseBackend(m[2]), m[3], m[4]}] += v.number
	} else if m := durationStat.FindStringSubmatch(name); m != nil {
		getOrCreate(s.durations, parseMatch(m[1])).add(v.bins)
	} else if m := portStat.FindStringSubmatch(name); m != nil {
		getOrCreate(s.ports, port{m[1], m[2]}).add(m[3], v)
	} else if m := reportStat.FindStringSubmatch(name); m != nil {
		s.verdicts[verdict{m[1], m[2], m[3]}] += v.number
	} else if m := limitStat.FindStringSubmatch(name); m != nil {
		s.rateLimitChecks[m[1]] += v.number
	} else if !s.addFailure(name, v.number) {
		s.otherStats[name] = v.number
	}
}

// getOrCreate returns m[k], and first creates the entry if it is missing.
func getOrCreate[K comparable, V any](m map[K]*V, k K) *V {
	if m[k] == nil {
		m[k] = new(V)
	}
	return m[k]
}

func (r *requestStats) add(stat string, v statValue) {
	switch stat {
	case "rq_time":
		r.duration.add(v.bins)
	case "cx_active", "healthy":
		r.gauge += v.number
	default:
		r.byStatusClass[stat[len("rq_")]-'1'] += v.number
	}
}

func (r *requestStats) total() (n uint64) {
	for _, count := range r.byStatusClass {
		n += count
	}
	return n
}

// keepBusiest removes the backends without requests. Of the remaining backends, it keeps at most limit, choosing those
// with the most requests.
func (s *snapshot) keepBusiest(limit int) {
	maps.DeleteFunc(s.backends, func(_ backend, r *requestStats) bool { return r.total() == 0 })
	if len(s.backends) <= limit {
		return
	}
	busiest := slices.SortedFunc(maps.Keys(s.backends), func(a, b backend) int {
		if order := cmp.Compare(s.backends[b].total(), s.backends[a].total()); order != 0 {
			return order
		}
		return slices.Compare(a.labels(), b.labels())
	})
	for _, b := range busiest[limit:] {
		delete(s.backends, b)
	}
	s.omittedBackends = len(busiest) - limit
}

// bin counts the durations from lower to lower+width, in milliseconds. Envoy rounds each duration down to a whole
// millisecond first, and its bins have two significant digits.
type bin struct {
	lower, width float64
	count        uint64
}

// parseBins reads a list of the form "LOWER,WIDTH:COUNT, LOWER,WIDTH:COUNT".
func parseBins(list string) (bins []bin, err error) {
	for text := range strings.FieldsSeq(list) {
		lower, rest, _ := strings.Cut(strings.TrimSuffix(text, ","), ",")
		width, count, _ := strings.Cut(rest, ":")
		var b bin
		var errs [3]error
		b.lower, errs[0] = strconv.ParseFloat(lower, 64)
		b.width, errs[1] = strconv.ParseFloat(width, 64)
		b.count, errs[2] = strconv.ParseUint(count, 10, 64)
		if err := errors.Join(errs[:]...); err != nil {
			return nil, err
		}
		bins = append(bins, b)
	}
	return bins, nil
}

// bucketBounds are Prometheus' default buckets, in milliseconds. Each bound is the lower end of one of Envoy's bins, so
// no bin spans two buckets.
var bucketBounds = [...]float64{5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000}

// histogram counts durations in the buckets of bounds.
type histogram struct {
	bucketCounts [len(bucketBounds)]uint64 // cumulative
	count        uint64
	sumMillis    float64 // an estimate of the sum, from the middle of each bin
}

func (h *histogram) add(bins []bin) {
	for _, b := range bins {
		h.count += b.count
		h.sumMillis += float64(b.count) * (b.lower + max(b.width, 1)/2)
		for i, bound := range bucketBounds {
			if b.lower < bound {
				h.bucketCounts[i] += b.count
			}
		}
	}
}
