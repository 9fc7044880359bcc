// SPDX-License-Identifier: Apache-2.0

// Package traffic turns the statistics of an Envoy into a bounded set of Prometheus metrics, whose labels are the names
// of Kubernetes objects, and into the rates that the console shows.
//
// Handler keeps nothing between scrapes, and each series stands for statistics that Envoy creates and removes together.
// It does not sum the matches of a route, for example: the sum would fall when Envoy removes one, and Prometheus would
// take that for a reset of the whole counter.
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

// The number of backends in a scrape: by default, and at most with the parameter "backends".
const defaultBackends, maxBackends = 1000, 100_000

// timeout bounds how long Envoy may take to list its statistics.
const timeout = time.Minute

// Handler serves the metrics of the Envoy whose admin interface is at the URL admin, such as "http://127.0.0.1:19000".
// Each series has the name of the Envoy's cluster as its label "member". A label "cluster" would not do: Thanos
// replaces that with the external label that most Prometheus servers have. more are the agent's own metrics.
func Handler(transport http.RoundTripper, admin, member string, more ...prometheus.Collector) http.Handler {
	client := &http.Client{Transport: transport, Timeout: timeout}
	var reading sync.Mutex // Envoy lists statistics on the thread that applies its configuration
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		limit, err := backendLimit(r.URL.Query())
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		reading.Lock()
		s, err := fetch(r.Context(), client, admin)
		reading.Unlock()
		if err != nil {
			http.Error(w, "cannot read Envoy's statistics: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		s.keepBusiest(limit)
		registry := prometheus.NewRegistry()
		labelled := prometheus.WrapRegistererWith(prometheus.Labels{"member": member}, registry)
		labelled.MustRegister(s)
		labelled.MustRegister(more...)
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

func backendLimit(query url.Values) (int, error) {
	if !query.Has("backends") {
		return defaultBackends, nil
	}
	n, err := strconv.Atoi(query.Get("backends"))
	if err != nil || n < 0 || n > maxBackends {
		return 0, fmt.Errorf("the parameter backends must be a number from 0 to %d", maxBackends)
	}
	return n, nil
}

// fetch reads Envoy's text format. Its format for Prometheus cuts the name of a cluster at the first dot, which the
// names of XBackends and policies may contain. But only that format has the counters of overflows.
func fetch(ctx context.Context, client *http.Client, admin string) (*snapshot, error) {
	s := newSnapshot()
	err := readLines(ctx, client, admin+"/stats?histogram_buckets=detailed&filter="+url.QueryEscape(wanted), s.addLine)
	if err != nil || len(s.outcomes) == 0 {
		return s, err
	}
	s.overflows = map[string]uint64{"counter": 0, "histogram": 0}
	page := admin + "/stats/prometheus?usedonly&type=Counters&filter=" + url.QueryEscape(`^server\.stats_overflow\.`)
	return s, readLines(ctx, client, page, s.addOverflow)
}

// maxLine is far above the line of a histogram with all its bins.
const maxLine = 1 << 20

func readLines(ctx context.Context, client *http.Client, page string, add func(line string) error) error {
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
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		if err := add(lines.Text()); err != nil {
			return fmt.Errorf("line %.200q: %w", lines.Text(), err)
		}
	}
	return lines.Err()
}
