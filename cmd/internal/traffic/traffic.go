// SPDX-License-Identifier: Apache-2.0

// Package traffic converts Envoy's statistics into a bounded set of Prometheus metrics, and into the request rates that
// the console shows. The labels of the metrics are names of Kubernetes objects.
//
// Handler keeps no state between scrapes, so it adds up only statistics that Envoy creates and removes together. For
// example, it exports each match of a route separately. A sum over the matches would decrease when Envoy removes one of
// them, and Prometheus would treat that as a reset of the whole counter.
package traffic

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// defaultBackendLimit limits the backends in a scrape. The query parameter "backends" can raise the limit to
// maxBackendLimit.
const defaultBackendLimit, maxBackendLimit = 1000, 100_000

// statsTimeout bounds how long Envoy may take to list its statistics.
const statsTimeout = time.Minute

// Handler serves the metrics of the Envoy whose admin interface is at the given URL, such as "http://127.0.0.1:19000",
// together with the metrics of agentCollectors.
//
// Each series has the name of the Envoy's member cluster in the label "member". That label is not called "cluster",
// because most Prometheus servers have an external label "cluster", with whose value Thanos would overwrite the member
// cluster's name.
func Handler(transport http.RoundTripper, admin, member string, agentCollectors ...prometheus.Collector) http.Handler {
	client := &http.Client{Transport: transport, Timeout: statsTimeout}
	// Allow only one scrape at a time, so that scrapes do not hold up configuration updates: Envoy lists statistics on
	// the thread that applies its configuration.
	var reading sync.Mutex
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limit, err := backendLimit(r.URL.Query())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		reading.Lock()
		s, err := fetchSnapshot(r.Context(), client, admin)
		reading.Unlock()
		if err != nil {
			http.Error(w, "cannot read Envoy's statistics: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		s.keepBusiestBackends(limit)
		registry := prometheus.NewRegistry()
		labelled := prometheus.WrapRegistererWith(prometheus.Labels{"member": member}, registry)
		labelled.MustRegister(s)
		labelled.MustRegister(agentCollectors...)
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

func backendLimit(query url.Values) (int, error) {
	if !query.Has("backends") {
		return defaultBackendLimit, nil
	}
	n, err := strconv.Atoi(query.Get("backends"))
	if err != nil || n < 0 || n > maxBackendLimit {
		return 0, fmt.Errorf("the parameter backends must be a number from 0 to %d", maxBackendLimit)
	}
	return n, nil
}

// fetchSnapshot reads Envoy's statistics in text format. Envoy's Prometheus format is unsuitable, because it cuts an
// Envoy cluster's name at the first dot, and the names of XBackends and policies may contain dots. Only the counters
// for snapshot.overflows are read in Prometheus format, because they exist in no other.
func fetchSnapshot(ctx context.Context, client *http.Client, admin string) (*snapshot, error) {
	s := newSnapshot()
	err := fetchLines(ctx, client, admin+"/stats?histogram_buckets=detailed&filter="+url.QueryEscape(statsFilter),
		s.addLine)
	if err != nil || len(s.requestsByOutcome) == 0 {
		return s, err
	}
	s.overflows = map[string]uint64{"counter": 0, "histogram": 0}
	page := admin + "/stats/prometheus?usedonly&type=Counters&filter=" + url.QueryEscape(`^server\.stats_overflow\.`)
	return s, fetchLines(ctx, client, page, s.addOverflow)
}

// maxStatsLineBytes limits the length of a line from Envoy's admin interface. It is far above the length of a line that
// lists all bins of a histogram.
const maxStatsLineBytes = 1 << 20

func fetchLines(ctx context.Context, client *http.Client, page string, add func(line string) error) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("status %s", resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxStatsLineBytes)
	for lines.Scan() {
		if err := add(lines.Text()); err != nil {
			return fmt.Errorf("line %.200q: %w", lines.Text(), err)
		}
	}
	return lines.Err()
}
