package metrics

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// emit adds a series to a scrape.
type emit func(value float64, labels ...string)

// family is a metric whose series are computed from a T.
type family[T any] struct {
	desc   *prometheus.Desc
	kind   prometheus.ValueType
	series func(T, emit)
}

// gauge returns a gauge family. If the first label is "cluster", gauge adds a label "member" with the same value,
// because monitoring systems often replace the label "cluster". Thanos overwrites it with the external label of the
// same name, which most Prometheus servers have. Prometheus renames it if the scrape target has a label of that name.
func gauge[T any](name, help string, series func(T, emit), labels ...string) family[T] {
	if len(labels) > 0 && labels[0] == "cluster" {
		return gauge(name, help, func(from T, emit emit) {
			series(from, func(value float64, labels ...string) { emit(value, slices.Concat(labels[:1], labels)...) })
		}, slices.Concat([]string{"member"}, labels)...)
	}
	return family[T]{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue, series}
}

func counter[T any](name, help string, value func(T) uint64) family[T] {
	return family[T]{prometheus.NewDesc(name, help, nil, nil), prometheus.CounterValue,
		func(from T, emit emit) { emit(float64(value(from))) }}
}

// collector is a prometheus.Collector that calls read once per scrape, and computes all its families from the result.
// It emits nothing if read returns false.
type collector[T any] struct {
	families []family[T]
	read     func() (T, bool)
}

// Describe implements prometheus.Collector.
func (c collector[T]) Describe(out chan<- *prometheus.Desc) {
	for _, f := range c.families {
		out <- f.desc
	}
}

// Collect implements prometheus.Collector.
func (c collector[T]) Collect(out chan<- prometheus.Metric) {
	from, ok := c.read()
	if !ok {
		return
	}
	for _, f := range c.families {
		f.series(from, func(value float64, labels ...string) {
			valid := make([]string, len(labels))
			for i, l := range labels {
				valid[i] = strings.ToValidUTF8(l, "?") // MustNewConstMetric panics on invalid UTF-8.
			}
			out <- prometheus.MustNewConstMetric(f.desc, f.kind, value, valid...)
		})
	}
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// timestamp emits a time, unless it is zero.
func (e emit) timestamp(t time.Time, labels ...string) {
	if !t.IsZero() {
		e(float64(t.Unix()), labels...)
	}
}
