package assemble

import (
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// setTracer sets the backend that receives the trace spans of a Gateway's requests, if it is served: Envoy rejects a
// listener whose tracer names a missing cluster.
func (g *gateway) setTracer(s *State) {
	t := g.record.Tracing
	if t == nil {
		return
	}
	if _, there := g.cluster(s)(t.Collector); there {
		g.collector = &t.Collector
	}
}

// tracing returns the tracing configuration of the connection managers, nil = requests are not traced. It is part of
// the listener, so a change drains the listener's connections.
func (g *gateway) tracing() *envoy.Tracing {
	t := g.record.Tracing
	if g.collector == nil || t == nil {
		return nil
	}
	out := &envoy.Tracing{Collector: record.ClusterName(t.Collector), Authority: t.Authority,
		ServiceName: t.ServiceName, SpanName: t.SpanName, IgnoreParent: t.IgnoreParent,
		HidesQueries: g.applies(format.UnloggedQueries),
		PerMillion:   uint32(int64(t.Rate.Numerator) * 1_000_000 / int64(t.Rate.Denominator))}
	for _, h := range t.Headers {
		out.Headers = append(out.Headers, envoy.Pair(h))
	}
	for _, a := range t.Attributes {
		out.Attributes = append(out.Attributes, envoy.Attribute(a))
	}
	return out
}
