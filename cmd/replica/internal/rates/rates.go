// SPDX-License-Identifier: Apache-2.0

// Package rates collects request and error rates for the console's graphs, and counts the requests to a drained
// cluster or through a policy. It forwards each query to the proxies' agents, through the replicas that serve those
// proxies. It stores nothing.
package rates

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/translate/record"
)

// replicaAnswerTimeout is how long a query waits for the other replicas.
const replicaAnswerTimeout = agentAnswerTimeout + 500*time.Millisecond

// Meter answers queries about the traffic in a console graph.
type Meter struct {
	Graph    func(context.Context, api.GraphQuery) (api.Graph, error)
	Own      Agents
	Member   admin.Membership // a replica without a group asks only its own agents
	Replicas func() []string  // the IDs of the group's replicas
	Log      *slog.Logger
}

// Traffic returns the request rates of the ports, routes and backends in a graph.
func (m Meter) Traffic(ctx context.Context, q api.GraphQuery) (api.Traffic, error) {
	g, err := m.Graph(ctx, q)
	if err != nil {
		return api.Traffic{}, err
	}
	backends, routes := backendMetricKeys(g), routeMetricKeys(g)
	shared := slices.AppendSeq(slices.Collect(maps.Values(backends)), maps.Values(routes))
	requests := make([]sumRatesRequest, len(g.Gateways))
	for i, gateway := range g.Gateways {
		requests[i] = sumRatesRequest{Fleet: record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name),
			Keys: slices.AppendSeq(slices.Clone(shared), maps.Values(portMetricKeys(gateway)))}
	}
	out := api.Traffic{Ports: map[string]api.Rate{}}
	var total rateSum
	for i, fleet := range m.sumRatesOfAllReplicas(ctx, requests) {
		total.add(fleet)
		maps.Copy(out.Ports, fleet.ratesByName(portMetricKeys(g.Gateways[i])))
		for _, v := range g.Gateways[i].Versions {
			out.Proxies.Total += v.Count
		}
	}
	out.Proxies = api.Count{Good: total.Proxies, Total: max(out.Proxies.Total, total.Proxies)}
	out.Seconds, out.Backends, out.Routes = total.Seconds, total.ratesByName(backends), total.ratesByName(routes)
	// Omit routes with a rate of zero, because zero does not prove that a route had no requests: its fleet may have
	// routeMetrics disabled, or may have reached routeMetrics.limit.
	maps.DeleteFunc(out.Routes, func(_ string, r api.Rate) bool { return r.Requests == 0 })
	return out, nil
}

// sumRatesOfAllReplicas sends each request to all replicas, and returns one sum per request. The sums leave out the
// proxies of replicas that are down or run an earlier release.
func (m Meter) sumRatesOfAllReplicas(ctx context.Context, requests []sumRatesRequest) []rateSum {
	ctx, cancel := context.WithTimeout(ctx, replicaAnswerTimeout)
	defer cancel()
	replicas, ask := []string{""}, func(_ string, q sumRatesRequest) (rateSum, error) { return m.Own.sumRates(ctx, q) }
	if g, err := m.Member(); err == nil {
		replicas, ask = m.Replicas(), func(id string, q sumRatesRequest) (rateSum,
			error) {
			return sumRatesCall.Ask(ctx, g, id, q)
		}
	}
	out := make([]rateSum, len(requests))
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i, q := range requests {
		for _, id := range replicas {
			wg.Go(func() {
				contain.Do(m.Log, "asking for rates", func() {
					if answer, err := ask(id, q); err == nil {
						mu.Lock()
						defer mu.Unlock()
						out[i].add(answer)
					}
				})
			})
		}
	}
	wg.Wait()
	return out
}

// metricKeysByName maps the names under which api.Traffic lists ports, routes or backends to the keys of their metrics.
type metricKeysByName map[string]traffic.Key

// ratesByName returns the rate for each name in p. The result is empty if no proxy has data.
func (s rateSum) ratesByName(p metricKeysByName) map[string]api.Rate {
	out := map[string]api.Rate{}
	for name, k := range p {
		if s.Proxies > 0 {
			out[name] = s.Rates[k]
		}
	}
	return out
}

func portMetricKeys(g api.GraphGateway) metricKeysByName {
	out := metricKeysByName{}
	for _, l := range g.Listeners {
		if l.Protocol == "HTTP" || l.Protocol == "HTTPS" {
			out[fmt.Sprintf("%s/%s:%d", g.Namespace, g.Name, l.Port)] = traffic.PortKey(l.Protocol, fmt.Sprint(l.Port))
		}
	}
	return out
}

// backendMetricKeys returns the metric keys of the backends of HTTPRoutes and GRPCRoutes. It skips the backends of L4
// routes, which receive connections, not requests.
func backendMetricKeys(g api.Graph) metricKeysByName {
	used := map[string]bool{}
	for _, r := range g.Routes {
		for _, rule := range r.Rules {
			for _, share := range rule.Backends {
				used[share.Backend] = used[share.Backend] || r.Kind == "HTTPRoute" || r.Kind == "GRPCRoute"
			}
		}
	}
	out := metricKeysByName{}
	for _, b := range g.Backends {
		// Skip backends that their rule cannot use. The graph gives those an ID that differs from their name.
		if used[b.ID] && b.ID == b.String() {
			out[b.ID] = traffic.BackendKey(b.Kind, b.Namespace, b.Name, strconv.Itoa(b.Port))
		}
	}
	return out
}

func routeMetricKeys(g api.Graph) metricKeysByName {
	out := metricKeysByName{}
	for _, r := range g.Routes {
		name, key := r.Kind+" "+r.Namespace+"/"+r.Name, traffic.RouteKey(r.Kind, r.Namespace, r.Name)
		out[name] = key
		for i := range r.Rules {
			if g.Subject.Kind != "Gateway" {
				out[name+"#"+strconv.Itoa(i)] = traffic.RuleKey(key, strconv.Itoa(i))
			}
		}
	}
	return out
}
