// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Package policytest has the tests with a real Envoy. These are for exact values and for faults.

func scrape(t *testing.T, stats, query string) (int, string) {
	envoy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, stats) }))
	t.Cleanup(envoy.Close)
	w, req := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics"+query, nil)
	Handler(envoy.Client().Transport, envoy.URL, "eu").ServeHTTP(w, req)
	return w.Code, w.Body.String()
}

func TestNamesAndBuckets(t *testing.T) {
	_, got := scrape(t, `cluster.home/shop/XBackend_api.example.com/0/h2.upstream_rq_2xx: 7
cluster.home/shop/XBackend_api.example.com/0/h2.external.upstream_rq_2xx: 7
cluster.home/shop/idle/80/auto.membership_healthy: 1
routes.requests.route..to_backend..code.404.grpc.: 3
routes.requests.route.GRPCRoute/shop/a.code.1/2/0.to_backend.home/shop/ServiceImport:a/80/h2.code.200.grpc.14: 5
routes.duration.route.fleetgate/no-route:
  totals=4,0.1:1, 5,0.1:2, 20000,1000:1
  intervals=4,0.1:1
  summary=P0(nan,4)
http.HTTP_80.downstream_rq_time: No recorded values
listener.[__]_443.ssl.connection_error: 2
listener.0.0.0.0_443.ssl.connection_error: 1
listener.0.0.0.0_80.no_filter_chain_match: 0
`, "")
	const noRoute = `{match="",member="eu",route="fleetgate/no-route",route_kind="",route_namespace="",rule=""`
	for _, want := range []string{
		`{backend="api.example.com",backend_kind="XBackend",backend_namespace="shop",backend_port="0",` +
			`code_class="2xx",member="eu",variant="h2"} 7`,
		`{backend="a",backend_kind="ServiceImport",backend_namespace="shop",backend_port="80",code="200",` +
			`grpc_status="14",match="0",member="eu",route="a.code.1",route_kind="GRPCRoute",` +
			`route_namespace="shop",rule="2",variant="h2"} 5`,
		`code="404",grpc_status="",match="",member="eu",route="",` +
			`route_kind="",route_namespace="",rule="",variant=""} 3`,
		noRoute + `,le="0.005"} 1`, noRoute + `,le="0.01"} 3`, noRoute + `,le="10"} 3`, noRoute + `,le="+Inf"} 4`,
		noRoute + `} 20.5155`, `{cause="handshake",member="eu",port="443"} 3`,
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("no %s in\n%s", want, got)
		}
	}
	if strings.Contains(got, `"idle"`) || strings.Contains(got, `,port="80"} `) {
		t.Errorf("a backend without requests, or a port without TLS, has series:\n%s", got)
	}
}

func TestFailedScrapes(t *testing.T) {
	for _, c := range []struct {
		stats, query string
		want         int
	}{
		{"", "?backends=all", http.StatusBadRequest},
		{"", "?backends=-1", http.StatusBadRequest},
		{"", "?backends=100001", http.StatusBadRequest},
		{"server.memory_allocated: much\n", "", http.StatusServiceUnavailable},
		{"routes.duration.route.:\n  totals=4:1\n", "", http.StatusServiceUnavailable},
	} {
		if code, text := scrape(t, c.stats, c.query); code != c.want {
			t.Errorf("%+v: %d %s", c, code, text)
		}
	}
}
