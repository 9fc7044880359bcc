package policytest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestMeasureRateLimitWhileRoutesChange(t *testing.T) {
	const limit = 100
	r := start(t, limited("a", fmt.Sprintf("{requests: %d, per: Second}", limit)))
	r.admitted(3*limit, "GET a.example/") // the burst
	passed, changes, began := 0, 0, time.Now()
	for changes < size(100, 2) {
		if changes < int(time.Since(began)/(time.Second/10)) {
			changes++
			r.commit(r.compiler.Apply(r.parse(route(fmt.Sprint("other", changes)))))
		}
		passed += r.admitted(16, "GET a.example/")
	}
	want := limit * time.Since(began).Seconds()
	t.Logf("%d requests pass during %d changes; the limit allows %.0f", passed, changes, want)
	if share := float64(passed) / want; measuring() && (share < 0.95 || share > 1.05) {
		t.Errorf("%.0f %% of the limit", 100*share)
	}
}

// onOneHost returns a route for all.example/NAME. Envoy loads all routes of a host anew when one changes.
func onOneHost(name string) string {
	return strings.NewReplacer(name+".example", "all.example",
		"rules: [{", "rules: [{matches: [{path: {value: /"+name+"}}], ").Replace(route(name))
}

func TestMeasureRateLimitCPU(t *testing.T) {
	const many = "requests: 10000000, per: Second"
	requests, routes := size(500, 2), size(1000, 2)
	service := startLimitService(t)
	for _, c := range [][2]string{{"none", ""}, {"address", "{" + many + ", by: {type: Address}}"},
		{"header", "{" + many + ", " + byUser + "}"}, {"global", "{" + many + ", scope: Global, " + byUser + "}"}} {
		t.Run(c[0], func(t *testing.T) {
			var manifests strings.Builder
			for i := range routes {
				name := fmt.Sprint("r", i)
				manifests.WriteString(onOneHost(name))
				if c[1] != "" {
					manifests.WriteString(policy("AccessPolicy", name, "HTTPRoute/"+name, "rateLimits: ["+c[1]+"]"))
				}
			}
			r := start(t, manifests.String(), usingLimits(t, "", "", fmt.Sprint("grpc://127.0.0.1:", service.port)))
			request := r.medianCPU(func(int) {
				for range requests {
					r.load(fmt.Sprint("GET all.example/r", routes-1), "X-User: ann")
				}
			})
			update := r.medianCPU(func(i int) {
				r.apply(onOneHost(fmt.Sprint("new", i)))
				r.becomes("200", fmt.Sprint("GET all.example/new", i))
			})
			t.Logf("Envoy: %v a request, %v a change among %d routes, %d MiB", request/time.Duration(requests),
				update.Round(time.Millisecond), routes, r.envoyUsage().Memory>>20)
		})
	}
}

func TestMeasureRateLimitMemory(t *testing.T) {
	clients := size(25_000, 2)
	service := startLimitService(t)
	r := start(t, globally("{requests: 100000, per: Day, "+byUser+"}")("a"),
		usingLimits(t, "", "", fmt.Sprint("grpc://127.0.0.1:", service.port)))
	for round := range 4 {
		for i := range clients {
			r.load("GET a.example/", fmt.Sprint("X-User: ", round, "-", i))
		}
		ratelimit, err := service.ratelimit.Usage()
		r.must(err)
		valkey, err := service.valkey.Usage()
		r.must(err)
		t.Logf("%d clients: Envoy %d MiB, ratelimit %d MiB, Valkey %d MiB", (round+1)*clients,
			r.envoyUsage().Memory>>20,
			ratelimit.Memory>>20, valkey.Memory>>20)
	}
}
