// SPDX-License-Identifier: Apache-2.0

// Package rates finds the rates of requests and errors in a graph of the console, and the requests to a drained
// cluster. It passes each query on to the agents of the proxies, through the replicas that serve them, and keeps
// nothing.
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

// replicaTimeout is how long a query waits for the other replicas.
const replicaTimeout = agentTimeout + 500*time.Millisecond

// Meter answers queries for the traffic of a graph.
type Meter struct {
	Graph    func(context.Context, api.GraphQuery) (api.Graph, error)
	Own      Agents
	Member   admin.Membership // a replica without a group asks only its own agents
	Replicas func() []string  // the IDs of the group's replicas
	Log      *slog.Logger
}

// Traffic returns the rates of the parts of a graph.
func (m Meter) Traffic(ctx context.Context, q api.GraphQuery) (api.Traffic, error) {
	g, err := m.Graph(ctx, q)
	if err != nil {
		return api.Traffic{}, err
	}
	backends, routes := backendsOf(g), routesOf(g)
	shared := slices.AppendSeq(slices.Collect(maps.Values(backends)), maps.Values(routes))
	requests := make([]request, len(g.Gateways))
	for i, gateway := range g.Gateways {
		requests[i] = request{Fleet: record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name),
			Keys: slices.AppendSeq(slices.Clone(shared), maps.Values(portsOf(gateway)))}
	}
	out := api.Traffic{Ports: map[string]api.Rate{}}
	var total sum
	for i, fleet := range m.ask(ctx, requests) {
		total.add(fleet)
		maps.Copy(out.Ports, fleet.of(portsOf(g.Gateways[i])))
		for _, v := range g.Gateways[i].Versions {
			out.Proxies.Total += v.Count
		}
	}
	out.Proxies = api.Count{Good: total.Proxies, Total: max(out.Proxies.Total, total.Proxies)}
	out.Seconds, out.Backends, out.Routes = total.Seconds, total.of(backends), total.of(routes)
	// A route without a count may have had requests: its fleet has no routeMetrics, or has reached their limit.
	maps.DeleteFunc(out.Routes, func(_ string, r api.Rate) bool { return r.Requests == 0 })
	return out, nil
}

// ask returns a sum for each request. It leaves out the proxies of replicas that are down or of an earlier release.
func (m Meter) ask(ctx context.Context, requests []request) []sum {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	replicas, ask := []string{""}, func(_ string, q request) (sum, error) { return m.Own.sum(ctx, q) }
	if g, err := m.Member(); err == nil {
		replicas, ask = m.Replicas(), func(id string, q request) (sum, error) { return sumCall.Ask(ctx, g, id, q) }
	}
	out := make([]sum, len(requests))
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

// parts maps the names that parts have in an api.Traffic to their keys.
type parts map[string]traffic.Key

// of returns the rates of some parts, or none if no proxy has data.
func (s sum) of(p parts) map[string]api.Rate {
	out := map[string]api.Rate{}
	for name, k := range p {
		if s.Proxies > 0 {
			out[name] = s.Rates[k]
		}
	}
	return out
}

func portsOf(g api.GraphGateway) parts {
	out := parts{}
	for _, l := range g.Listeners {
		if l.Protocol == "HTTP" || l.Protocol == "HTTPS" {
			out[fmt.Sprintf("%s/%s:%d", g.Namespace, g.Name, l.Port)] = traffic.PortKey(l.Protocol, fmt.Sprint(l.Port))
		}
	}
	return out
}

// backendsOf returns the backends that get requests. Those of other kinds of routes get only connections.
func backendsOf(g api.Graph) parts {
	used := map[string]bool{}
	for _, r := range g.Routes {
		for _, rule := range r.Rules {
			for _, share := range rule.Backends {
				used[share.Backend] = used[share.Backend] || r.Kind == "HTTPRoute" || r.Kind == "GRPCRoute"
			}
		}
	}
	out := parts{}
	for _, b := range g.Backends {
		if used[b.ID] && b.ID == b.String() { // the ID of one that the rule cannot use says so
			out[b.ID] = traffic.BackendKey(b.Kind, b.Namespace, b.Name, strconv.Itoa(b.Port))
		}
	}
	return out
}

func routesOf(g api.Graph) parts {
	out := parts{}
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
