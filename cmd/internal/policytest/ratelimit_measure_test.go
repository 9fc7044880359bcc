package policytest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/local"
)

func onlyWhenMeasuringLimits(t *testing.T) {
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		t.Skip("make measure runs it")
	}
}

// envoyUsage returns what the only Envoy of this process has used.
func (r *rig) envoyUsage() local.Usage {
	threads, err := filepath.Glob("/proc/self/task/*/children")
	r.must(err)
	for _, file := range threads {
		children, _ := os.ReadFile(file)
		for child := range strings.FieldsSeq(string(children)) {
			if args, _ := os.ReadFile("/proc/" + child + "/cmdline"); strings.Contains(string(args), "bootstrap.json") {
				pid, _ := strconv.Atoi(child)
				usage, err := local.UsageOf(pid)
				r.must(err)
				return usage
			}
		}
	}
	r.t.Fatal("no child of this process is an Envoy")
	return local.Usage{}
}

// medianCPU returns Envoy's CPU time for some work.
func (r *rig) medianCPU(work func(round int)) time.Duration {
	var all []time.Duration
	for round := range 9 {
		before := r.envoyUsage().CPU
		work(round)
		all = append(all, r.envoyUsage().CPU-before)
	}
	slices.Sort(all)
	return all[len(all)/2]
}

func TestMeasureRateLimitWhileRoutesChange(t *testing.T) {
	onlyWhenMeasuringLimits(t)
	const limit = 100
	r := start(t, limited("a", fmt.Sprintf("{requests: %d, per: Second}", limit)))
	r.admitted(3*limit, "GET a.example/") // the burst
	passed, changes, began := 0, 0, time.Now()
	for time.Since(began) < 10*time.Second {
		if changes < int(time.Since(began)/(time.Second/10)) {
			changes++
			r.commit(r.compiler.Apply(r.parse(route(fmt.Sprint("other", changes)))))
		}
		passed += r.admitted(16, "GET a.example/")
	}
	want := limit * time.Since(began).Seconds()
	t.Logf("%d requests pass during %d changes; the limit allows %.0f", passed, changes, want)
	if share := float64(passed) / want; share < 0.95 || share > 1.05 {
		t.Errorf("%.0f %% of the limit", 100*share)
	}
}

// onOneHost returns a route for all.example/NAME. Envoy loads all routes of a host anew when one changes.
func onOneHost(name string) string {
	return strings.NewReplacer(name+".example", "all.example",
		"rules: [{", "rules: [{matches: [{path: {value: /"+name+"}}], ").Replace(route(name))
}

func TestMeasureRateLimitCPU(t *testing.T) {
	onlyWhenMeasuringLimits(t)
	const many, requests, routes = "requests: 10000000, per: Second", 500, 1000
	service := startLimitService(t)
	for _, c := range [][2]string{{"none", ""}, {"address", "{" + many + ", by: {type: Address}}"},
		{"header", "{" + many + ", " + byUser + "}"}, {"global", "{" + many + ", scope: Global, " + byUser + "}"}} {
		t.Run(c[0], func(t *testing.T) {
			var manifests strings.Builder
			for i := range routes {
				name := fmt.Sprint("r", i)
				if manifests.WriteString(onOneHost(name)); c[1] != "" {
					manifests.WriteString(policy("AccessPolicy", name, "HTTPRoute/"+name, "rateLimits: ["+c[1]+"]"))
				}
			}
			r := start(t, manifests.String(), usingLimits(t, "", "", fmt.Sprint("grpc://127.0.0.1:", service.port)))
			request := r.medianCPU(func(int) {
				for range requests {
					r.answers("200", "GET all.example/r999", "X-User: ann")
				}
			})
			update := r.medianCPU(func(i int) {
				r.apply(onOneHost(fmt.Sprint("new", i)))
				r.becomes("200", fmt.Sprint("GET all.example/new", i))
			})
			t.Logf("Envoy: %v a request, %v a change among %d routes, %d MiB", request/requests,
				update.Round(time.Millisecond), routes, r.envoyUsage().Memory>>20)
		})
	}
}

func TestMeasureRateLimitMemory(t *testing.T) {
	onlyWhenMeasuringLimits(t)
	const clients = 25_000
	service := startLimitService(t)
	r := start(t, globally("{requests: 10, per: Day, "+byUser+"}")("a"),
		usingLimits(t, "", "", fmt.Sprint("grpc://127.0.0.1:", service.port)))
	for round := range 4 {
		for i := range clients {
			r.answers("200", "GET a.example/", fmt.Sprint("X-User: ", round, "-", i))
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
