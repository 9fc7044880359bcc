// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"context"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// overloadActions maps the name suffixes of Envoy's load shedding counters to their labels in overloadDesc. Envoy has
// no counter for the idle requests that it ends early, but it closes their connections.
var overloadActions = map[string]string{
	"downstream_cx_overload_disable_keepalive":         "close_connection",
	"reset_high_memory_stream.count":                   "reset_request",
	"tcp_listener_accept.shed_load_count":              "refuse_connection",
	"global_downstream_max_connections.failed_updates": limitConnections,
}

const limitConnections = "limit_connections"

// overloadStatPattern matches these counters. Only the first kind belongs to a port.
var overloadStatPattern = regexp.MustCompile(`^(?:http\.HTTPS?_(\d+)|overload\.envoy\.\w+|envoy\.overload_actions)\.(` +
	strings.Join(slices.Sorted(maps.Keys(overloadActions)), "|") + `)$`)

// overload identifies one of these counters.
type overload struct{ action, port string }

var overloadDesc = newDesc("proxy_overload_total", "Times that Envoy has shed load, near its limit of memory or of "+
	"connections.", []string{"action", "port"})

const (
	// overloadInterval is long, because Envoy scans all its statistics even to list a few.
	overloadInterval = 30 * time.Second
	// overloadMemory is how long an overload is reported after its end.
	overloadMemory = 5 * time.Minute
)

// overloads remembers when an Envoy has last shed load, and which backends have failed.
type overloads struct {
	mu     sync.Mutex
	readAt time.Time
	pause  time.Duration // the least time until the next reading, while a backend fails
	counts map[overload]uint64
	seen   map[ProviderCause]time.Time
	errors backendErrors

	reading sync.Mutex // keeps the readings in order
}

// Overloads returns why Envoy has recently shed load, and the errors of backends. Both are reported together with the
// failures of identity providers.
func (r *RecentCounter) Overloads(now time.Time) (out []ProviderFailure) {
	o := &r.overloads
	o.mu.Lock()
	defer o.mu.Unlock()
	out = o.errors.reports(now)
	if age := now.Sub(o.readAt); age >= overloadInterval || age >= o.pause && len(out) > 0 && out[0].Count.AllFail() {
		o.readAt = now
		go r.readOverloads(context.Background(), now) // A busy Envoy must not delay the answer.
	}
	for _, cause := range []ProviderCause{ShortOfMemory, AtConnectionLimit} {
		if now.Sub(o.seen[cause]) < overloadMemory {
			out = append(out, ProviderFailure{Cause: cause})
		}
	}
	return out
}

// Refresh lets the next result of Overloads include the latest requests, unless Envoy is too slow for that.
func (r *RecentCounter) Refresh(now time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), maxWaitForReading)
	defer cancel()
	r.readOverloads(ctx, now)
}

func (r *RecentCounter) readOverloads(ctx context.Context, now time.Time) {
	o, s := &r.overloads, newSnapshot()
	if !o.reading.TryLock() {
		return
	}
	defer o.reading.Unlock()
	began := time.Now()
	counters, err := fetchCounters(ctx, r.client, r.adminURL+"/stats?type=Counters&usedonly&filter="+
		url.QueryEscape(overloadStatPattern.String()+"|"+attemptStatPattern.String()+"|"+pickerStatPattern.String()))
	if err != nil {
		return
	}
	for name, n := range counters {
		if !strings.HasPrefix(name, "cluster.") {
			s.add(name, statValue{number: n})
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.pause = max(shortestPause, pauseFactor*time.Since(began))
	o.errors.add(counters, now)
	for what, n := range s.overloads {
		switch {
		case n == o.counts[what]: // A restarted Envoy counts from 0, so any change means new events.
		case what.action == limitConnections:
			o.seen[AtConnectionLimit] = now
		default:
			o.seen[ShortOfMemory] = now
		}
	}
	o.counts = s.overloads
}
