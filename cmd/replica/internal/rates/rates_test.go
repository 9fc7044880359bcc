// SPDX-License-Identifier: Apache-2.0

package rates

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// graph returns an HTTPRoute and a TCPRoute at a Gateway with five proxies.
func graph(context.Context, api.GraphQuery) (g api.Graph, _ error) {
	g.Gateways = []api.GraphGateway{{Versions: []api.ProxyVersion{{Count: 5}},
		Gateway: api.Gateway{Cluster: "eu", Namespace: "shop", Name: "edge",
			Listeners: []api.Listener{{Protocol: "HTTP", Port: 80}, {Protocol: "TCP", Port: 22}}}}}
	for name, kind := range map[string]string{"web": "HTTPRoute", "idle": "HTTPRoute", "ssh": "TCPRoute"} {
		b := explain.Backend{Kind: "Service", Namespace: "shop", Name: name, Port: 80}
		g.Backends = append(g.Backends, api.GraphBackend{ID: b.String(), Backend: b})
		g.Routes = append(g.Routes, api.GraphRoute{Route: api.Route{Kind: kind, Namespace: "shop", Name: name},
			Rules: []api.GraphRule{{Backends: []api.GraphShare{{Backend: b.String()}}}}})
	}
	return g, nil
}

func answering(answers ...string) Agents {
	return Agents{Ask: func(_ context.Context, fleet string, _ []byte) (out [][]byte) {
		for _, a := range answers {
			if fleet == "eu/shop/edge" {
				out = append(out, []byte(a))
			}
		}
		return out
	}}
}

// replicas is a group in which "earlier" lacks the call, and "silent" never answers.
type replicas struct {
	admin.Group
	agents map[string]Agents
}

func (r replicas) Call(ctx context.Context, id, _ string, body []byte) ([]byte, error) {
	if id == "silent" {
		<-ctx.Done()
	}
	if agents, ok := r.agents[id]; ok {
		return sumRatesCall.Handler(agents.sumRates)(ctx, "", body)
	}
	return nil, errors.New("no answer")
}

func TestRatesAreThoseOfTheProxiesWithData(t *testing.T) {
	const (
		busy = `{"seconds": 10, "counts": {"port HTTP 80": {"requests": 40, "errors": 10}, ` +
			`"backend Service shop web 80": {"requests": 20}, "route HTTPRoute shop web": {"requests": 20}, ` +
			`"refusals": {"requests": 30}, "refusals route HTTPRoute shop web": {"requests": 10}, ` +
			`"route HTTPRoute shop web 0": {"requests": 20}, "backend Service other web 80": {"requests": 7}}}`
		odd   = `{"seconds": 100, "counts": {"port HTTP 80": {"requests": 100, "errors": 999}}}`
		brief = `{"seconds": 1e-300, "counts": {"port HTTP 80": {"requests": 1000000000000}}}`
		rest  = " map[Service shop/idle:80:{0 0} Service shop/web:80:{2 0}] " +
			"map[HTTPRoute shop/web:{2 0} HTTPRoute shop/web#0:{2 0}] map[Gateway shop/edge:3 HTTPRoute shop/web:1]}"
	)
	for name, c := range map[string]struct {
		group map[string]Agents // nil = the replica has none
		want  string
	}{
		"no proxy has data": {map[string]Agents{"a": answering(`{"seconds": 0}`, brief, "[")},
			"{{0 5} 0 map[] map[] map[] map[]}"},
		"two replicas answer": {map[string]Agents{"a": answering(busy), "b": answering(odd, brief)},
			"{{2 5} 100 map[shop/edge:80:{5 2}]" + rest},
		"an edge replica": {nil, "{{1 5} 10 map[shop/edge:80:{4 1}]" + rest},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := Meter{Graph: graph, Own: answering(busy),
				Replicas: func() []string { return []string{"a", "b", "earlier", "silent"} },
				Member: func() (admin.Group, error) {
					if c.group == nil {
						return nil, errors.New("no group")
					}
					return replicas{agents: c.group}, nil
				}}
			if got, err := m.Traffic(t.Context(), api.GraphQuery{}); err != nil || fmt.Sprint(got) != c.want {
				t.Errorf("%s: got %v (%v), want %s", name, got, err, c.want)
			}
		})
	}
}

func TestHostRatesInventNoZero(t *testing.T) {
	parts := HostParts{Fleet: "eu/shop/edge", Ports: []traffic.Key{"a", "b"}, Routes: []traffic.Key{"web"}}
	for answer, want := range map[string]string{
		`{"seconds": 0}`:  `{"proxies":{"good":0,"total":0},"seconds":0}`,
		`{"seconds": 10}`: `{"proxies":{"good":1,"total":0},"seconds":10,"ports":{"requests":0,"errors":0}}`,
		`{"seconds": 10, "counts": {"a": {"requests": 30, "errors": 10}, "b": {"requests": 40}, "web": {"requests": 20},
			"refusals web": {"requests": 10}, "refusals": {"requests": 30}}}`: `{"proxies":{"good":1,"total":0},` +
			`"seconds":10,"routes":{"requests":2,"errors":0},"routesRefused":1,"ports":{"requests":7,"errors":1},` +
			`"gatewayRefused":3}`,
	} {
		m := Meter{Own: answering(answer), Member: func() (admin.Group, error) { return nil, errors.New("no group") }}
		if got, _ := json.Marshal(m.HostRates(t.Context(), []HostParts{parts})[0]); string(got) != want {
			t.Errorf("for %s got %s, want %s", answer, got, want)
		}
	}
}
