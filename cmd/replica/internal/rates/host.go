// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// HostParts names the parts of one Gateway that serve the HTTP requests for a hostname. No list has duplicates.
type HostParts struct {
	Fleet                   string
	Ports, Routes, Backends []traffic.Key
}

// HostRates returns the rates of each of the given Gateways. It leaves Proxies.Total at zero.
func (m Meter) HostRates(ctx context.Context, gateways []HostParts) []hostview.Rates {
	requests := make([]sumRatesRequest, len(gateways))
	for i, g := range gateways {
		requests[i] = sumRatesRequest{Fleet: g.Fleet,
			Keys: slices.Concat(g.Ports, g.Routes, g.Backends, refusalKeys(g.Routes), []traffic.Key{traffic.Refusals})}
	}
	out := make([]hostview.Rates, len(gateways))
	for i, sum := range m.sumRatesOfAllReplicas(ctx, requests) {
		g := gateways[i]
		out[i] = hostview.Rates{Proxies: api.Count{Good: sum.Proxies}, Seconds: sum.Seconds, Ports: sum.total(g.Ports),
			Backends: sum.total(g.Backends), GatewayRefused: sum.Rates[traffic.Refusals].Requests}
		// A rate of zero does not prove that the routes had no requests, because their fleet may lack routeMetrics.
		if routes := sum.total(g.Routes); routes != nil && routes.Requests > 0 {
			out[i].Routes, out[i].RoutesRefused = routes, sum.total(refusalKeys(g.Routes)).Requests
		}
	}
	return out
}

// total returns the sum of the rates of some keys, or nil if there is no key, or no proxy has data.
func (s rateSum) total(keys []traffic.Key) *api.Rate {
	if s.Proxies == 0 || len(keys) == 0 {
		return nil
	}
	var out api.Rate
	for _, k := range keys {
		out.Requests, out.Errors = out.Requests+s.Rates[k].Requests, out.Errors+s.Rates[k].Errors
	}
	return &out
}

func refusalKeys(routes []traffic.Key) (out []traffic.Key) {
	for _, k := range routes {
		out = append(out, traffic.RefusalsOf(k))
	}
	return out
}
