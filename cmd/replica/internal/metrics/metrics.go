// Package metrics provides the Prometheus metrics of a replica.
//
// The number of series grows with the number of member clusters, but never with the number of routes or namespaces.
// Kubernetes objects are only counted, except for a few that need attention, which get a series of their own. The
// counts are updated when an object changes, so a scrape reads no object. No metric has the label "namespace", which
// Prometheus uses for the namespace of the scraped pod.
package metrics

import (
	"log/slog"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// Metrics holds the metrics that a replica updates as events happen. All other metrics are read during a scrape (see
// Watch).
type Metrics struct {
	Registry     *prometheus.Registry
	StatusWrites prometheus.Counter
	Objects      *Objects
	Certificates *Certificates

	propagation prometheus.Histogram
	stages      *prometheus.HistogramVec
}

// latencyBuckets holds the bounds of the latency histograms, in seconds. The lowest bounds suit a change while the
// replicas are idle. The highest suit a change of a very large Envoy listener, which is sent to proxies only twice a
// minute.
var latencyBuckets = []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 120, 300}

// New returns the metrics of a replica that has not started yet.
func New() *Metrics {
	m := &Metrics{Registry: prometheus.NewRegistry(), Objects: newObjects(), Certificates: newCertificates(),
		StatusWrites: prometheus.NewCounter(prometheus.CounterOpts{Name: "fleetgate_status_writes_total",
			Help: "Status writes to member clusters."}),
		propagation: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "fleetgate_change_propagation_seconds",
			Buckets: latencyBuckets,
			Help: "Histogram of the time from the event of a member cluster to the " +
				"ACK of the last proxy. The leader observes it."}),
		stages: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "fleetgate_change_stage_seconds",
			Buckets: latencyBuckets,
			Help: "Histogram of the time that a change spends in a stage: compile, commit, " +
				"assemble or ack. The leader observes it."}, []string{"stage"})}
	for _, stage := range []string{api.StageCompile, api.StageCommit, api.StageAssemble, api.StageAck} {
		// Create the series now, because rate() misses the first observation of a new series.
		m.stages.WithLabelValues(stage)
	}
	m.Registry.MustRegister(m.StatusWrites, m.Objects, m.Certificates, m.propagation, m.stages,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// Handler serves the metrics. If a collector panics, the handler logs the panic, and serves the remaining metrics.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.Registry, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError,
		ErrorLog: slog.NewLogLogger(slog.Default().Handler(), slog.LevelError)})
}

// Watch registers the functions from which metrics are read during a scrape. The function that returns the Group must
// return false unless this replica is the leader.
func (m *Metrics) Watch(replica func() Replica, group func() (Group, bool)) {
	m.Registry.MustRegister(collector[Replica]{replicaFamilies, func() (Replica, bool) { return replica(), true }},
		collector[Group]{slices.Concat(groupFamilies, dnsFamilies), group})
}

// ObserveChange records how long a configuration change spent in each stage, once all proxies have ACKed it.
func (m *Metrics) ObserveChange(stages []api.Stage) {
	total := 0.0
	for _, s := range stages {
		m.stages.WithLabelValues(s.Name).Observe(s.Seconds)
		total += s.Seconds
	}
	m.propagation.Observe(total)
}
