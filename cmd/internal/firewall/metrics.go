// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"k8s.io/apimachinery/pkg/util/validation"
)

// maxLabelledTenants limits the time series. Further tenants are counted without a name.
const maxLabelledTenants = 1000

type metrics struct {
	registry *prometheus.Registry
	checks   *prometheus.CounterVec
	duration prometheus.Histogram

	mu       sync.Mutex
	labelled map[string]bool
}

func newMetrics() *metrics {
	m := &metrics{registry: prometheus.NewRegistry(), labelled: map[string]bool{},
		checks: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fleetgate_firewall_checks_total",
			Help: "Checks, by the namespace of the route and their result."}, []string{"tenant", "result"}),
		duration: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "fleetgate_firewall_check_seconds",
			Help: "Time that the rules take for a request.", Buckets: prometheus.ExponentialBuckets(0.001, 4, 8)})}
	m.registry.MustRegister(m.checks, m.duration, collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

func (m *metrics) count(tenant, result string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.labelled[tenant] && (len(m.labelled) >= maxLabelledTenants || len(validation.IsDNS1123Label(tenant)) > 0) {
		tenant = ""
	}
	m.labelled[tenant] = true
	m.checks.WithLabelValues(tenant, result).Inc()
}
