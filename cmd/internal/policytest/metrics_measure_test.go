// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestMeasureTrafficMetrics compares Envoys with and without the metrics of routes. Each route has its own hostname and
// Service, and one request.
func TestMeasureTrafficMetrics(t *testing.T) {
	cases := []struct {
		routes int
		fields string
	}{
		{1000, "disabled: true"}, {1000, "limit: 1000"},
		{10_000, "disabled: true"}, {10_000, "limit: 1000"}, {10_000, "limit: 10000"},
	}
	if !measuring() {
		cases = cases[:2]
		cases[0].routes, cases[1].routes, cases[1].fields = 2, 2, "limit: 2"
	}
	for _, c := range cases {
		t.Run(fmt.Sprint(c.routes, " routes, ", c.fields), func(t *testing.T) {
			r := startWithServices(t, c.routes, withRouteMetrics(c.fields))
			for i := range c.routes {
				r.load(fmt.Sprintf("GET r%d.example/", i))
			}
			t.Logf("heap %.1f MiB", r.heapAfterFlush()/(1<<20))
			r.logScrape("/metrics", func() string { return r.scrape("") })
			r.logScrape("the console's rates", func() string { return r.adminPage(pageOfRates()) })
			if c.fields == "disabled: true" {
				r.logScrape("/stats/prometheus", func() string { return r.adminPage("/stats/prometheus") })
			} else if c.fields == fmt.Sprint("limit: ", c.routes) {
				r.logRequestCPU(c.fields)
			}
		})
	}
}

// TestMeasureRouteMetricsOfTenants measures what the logger costs in the connection manager of each HTTPS listener.
func TestMeasureRouteMetricsOfTenants(t *testing.T) {
	tenants := size(1000, 2)
	_, manifests := selfSigned(t, "a")
	for i := range tenants {
		manifests += fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: t%[1]d}
spec:
  parentRef: {name: edge}
  listeners:
  - {name: https, hostname: t%[1]d.example, port: $PORT, protocol: HTTPS, tls: {certificateRefs: [{name: a}]}}
`, i)
	}
	for _, fields := range []string{"disabled: true", "limit: 1000"} {
		t.Run(fields, func(t *testing.T) {
			r := start(t, manifests+fleetWith("routeMetrics: {"+fields+"}")+edgeWith(httpsListener, ""))
			t.Logf("%d tenants: heap %.1f MiB", tenants, r.heapAfterFlush()/(1<<20))
		})
	}
}

func startWithServices(t *testing.T, routes int, fleet string) *rig {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close") // idle connections would count as memory
	}))
	t.Cleanup(backend.Close)
	var manifests strings.Builder
	for i := range routes {
		name := fmt.Sprint("r", i)
		manifests.WriteString(routeTo(name, name) + serviceAt(name, backend.Listener.Addr().(*net.TCPAddr).Port))
	}
	return start(t, fleet+manifests.String())
}

// heapAfterFlush returns the bytes that Envoy has allocated, once it has merged the histograms of its worker. The
// small form does not wait for that.
func (r *rig) heapAfterFlush() (heap float64) {
	const uptime = "/stats?filter=^server.uptime$" // is set by each flush
	for range size(2, 0) {
		before := r.adminPage(uptime)
		r.until("Envoy flushes", func() bool { time.Sleep(time.Second); return r.adminPage(uptime) != before })
	}
	_, err := fmt.Sscanf(r.adminPage("/memory"), "{\n \"allocated\": \"%f", &heap)
	r.must(err)
	return heap
}

// logRequestCPU switches the metrics of routes off and on in turns, so that other load on the machine affects both.
func (r *rig) logRequestCPU(on string) {
	const clients = 2
	rounds, requests := size(9, 1), size(1000, 2)
	var took [2][]time.Duration
	r.apply(route("kept"))
	for round := range 2 * rounds {
		r.apply(fleetWith("routeMetrics: {" + []string{"disabled: true", on}[round%2] + "}"))
		r.until("the old listener is gone", func() bool {
			return strings.HasSuffix(r.adminPage("/stats?type=Gauges&filter=^listener_manager.total_filter_chains_"),
				"draining: 0\n")
		})
		transport.CloseIdleConnections()
		r.becomes("200", "GET kept.example/")
		var work sync.WaitGroup
		before := r.envoyUsage().CPU
		for range clients {
			work.Go(func() {
				for range requests {
					r.load("GET kept.example/")
				}
			})
		}
		work.Wait()
		took[round%2] = append(took[round%2], (r.envoyUsage().CPU-before)/time.Duration(clients*requests))
	}
	slices.Sort(took[0])
	slices.Sort(took[1])
	r.t.Logf("Envoy's CPU for a request: %v without the metrics of routes, %v with them", took[0], took[1])
}

func (r *rig) logScrape(path string, scrape func() string) {
	var text string
	cpu := time.Hour
	for range 2 { // the least is that without a flush
		before := r.envoyUsage().CPU
		text = scrape()
		cpu = min(cpu, r.envoyUsage().CPU-before)
	}
	r.t.Logf("%s: %d series, %.1f MiB, %v of Envoy's CPU", path, strings.Count(text, "\n")-strings.Count(text, "# "),
		float64(len(text))/(1<<20), cpu.Round(time.Millisecond))
}
