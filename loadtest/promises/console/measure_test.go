package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/loadtest/internal/browser"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const (
	brokenEach  = 50 // one in so many routes names a Service that does not exist
	changeEvery = 200 * time.Millisecond
)

var measuring = os.Getenv("FLEETGATE_MEASURE") == "1"

// size returns the size of the measurement, or that of its small form.
func size(full, small int) int {
	if measuring {
		return full
	}
	return small
}

var clusters, loads, changesInWindow = size(10, 1), size(21, 1), size(100, 1)

// patience ends a wait for something that never happens.
var patience = time.Duration(size(30, 5)) * time.Minute

// sized is one replica with some routes, spread over the Gateways of the clusters. Each has a simulated proxy.
type sized struct {
	routes  int
	group   *local.Group
	dir     string       // of the first cluster
	proxies *fleet.Fleet // of the first cluster
	changes int
}

// TestMeasureConsole compares the first page with 1,000 and with 100,000 routes, and the CPU time that a replica spends
// on changes with and without an open console. Its small form compares 50 routes with themselves, and judges no time.
func TestMeasureConsole(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	program := build(t)
	small := startSized(t, program, size(1_000, brokenEach))
	large := small
	if measuring {
		large = startSized(t, program, 100_000)
	}
	b := browser.Start(t)
	t.Run("first page", func(t *testing.T) {
		small.load(t, b) // the browser's own first page is slow
		var times [2][]float64
		var bytes [2]int
		for range loads {
			for i, s := range []*sized{small, large} {
				took, n := s.load(t, b)
				times[i], bytes[i] = append(times[i], took), max(bytes[i], n)
			}
		}
		ratio := median(times[1]) / median(times[0])
		t.Logf("%d routes: %d bytes, %.0f ms; %d routes: %d bytes, %.0f ms (%.0f ms at first): %.2fx",
			small.routes, bytes[0], median(times[0]), large.routes, bytes[1], median(times[1]), times[1][0], ratio)
		if bytes[1] >= 500_000 || measuring && ratio > 2 {
			t.Error("want less than 500 KB, and at most twice the time")
		}
	})
	for _, s := range slices.Compact([]*sized{small, large}) {
		t.Run(fmt.Sprintf("changes with %d routes", s.routes), func(t *testing.T) { s.compareChanges(t, b) })
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// get returns a page of the replica's admin API.
func (s *sized) get(t *testing.T, path string) []byte {
	page, err := (&client.Client{Timeout: time.Minute}).Get(t.Context(), s.group.Replicas[0].Admin, path)
	must(t, err)
	return page
}

func (s *sized) metric(t *testing.T, name string) float64 {
	value, err := strconv.ParseFloat(string(regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).
		FindSubmatch(s.get(t, "/metrics"))[1]), 64)
	must(t, err)
	return value
}

// cpu returns the CPU time that the replica spends while a function runs.
func (s *sized) cpu(t *testing.T, during func()) time.Duration {
	before, err := s.group.Usage()
	must(t, err)
	during()
	after, err := s.group.Usage()
	must(t, err)
	return after.CPU - before.CPU
}

// startSized returns once all routes are served and have a status. It asks for no page that the console reads.
func startSized(t *testing.T, program string, routes int) *sized {
	root := t.TempDir()
	var dirs []string
	for c := range clusters {
		dirs = append(dirs, filepath.Join(root, local.ClusterName(c)))
		newCluster(t, dirs[c])
		for from := 0; from < routes/clusters; from += 500 {
			var text strings.Builder
			for i := from; i < min(from+500, routes/clusters); i++ {
				if c == 0 && i == 1 { // the one that changes; one more would exceed the limit of a namespace
					save(t, dirs[c], "changing.yaml", route("changing", to("web")))
					continue
				}
				service := map[bool]string{true: fmt.Sprint("missing-", i), false: "web"}[i%brokenEach == 0]
				text.WriteString(route(fmt.Sprintf("app-%d", i), to(service)))
			}
			save(t, dirs[c], fmt.Sprintf("routes-%d.yaml", from), text.String())
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	group, err := local.Start(ctx, local.Config{Program: program, Manifests: dirs, State: filepath.Join(root, "state")})
	must(t, err)
	t.Cleanup(func() { _ = group.Stop() })
	s := &sized{routes: routes, group: group, dir: dirs[0]}
	for c := clusters - 1; c >= 0; c-- {
		s.proxies, err = fleet.New(fleet.Config{Addresses: group.XDS(), ServerName: local.ServerName, Size: 1,
			Authority: group.Proxies,
			Gateway:   xds.Identity{Cluster: local.ClusterName(c), Namespace: "shop", Gateway: "edge", Proxy: "proxy"}})
		must(t, err)
		s.proxies.Start()
		t.Cleanup(s.proxies.Close)
	}
	must(t, s.proxies.Ready(ctx))
	s.awaitStatuses(t)
	return s
}

// awaitStatuses waits until as many statuses have been written as there are routes. A measurement then waits until
// none has been written for five seconds.
func (s *sized) awaitStatuses(t *testing.T) {
	written, since := 0.0, time.Now()
	until(t, "all routes have their status", patience, func() bool {
		if now := s.metric(t, "fleetgate_status_writes_total"); now != written {
			written, since = now, time.Now()
		}
		time.Sleep(time.Second) // scraping competes with the replica
		return written >= float64(s.routes) && (!measuring || time.Since(since) > 5*time.Second)
	})
}

// shown notes when the first page has been drawn, and what had been transferred by then, with headers.
const shown = `new MutationObserver((_, observer) => {
	if (!document.querySelector(".tile")) return;
	observer.disconnect();
	const text = document.querySelector("main").innerText;
	requestAnimationFrame(() => {
		const sizes = performance.getEntries().map(e => e.transferSize ?? 0);
		window.shown = {milliseconds: performance.now(), bytes: sizes.reduce((a, b) => a + b), text};
	});
}).observe(document, {childList: true, subtree: true})`

func (s *sized) url() string { return "http://" + s.group.Replicas[0].Admin + "/ui/" }

// load opens the first page with an empty cache. It must count all broken routes, and in a measurement
// at once.
func (s *sized) load(t *testing.T, b *browser.Browser) (milliseconds float64, bytes int) {
	p := b.NewPage(t)
	defer p.Close()
	p.Call("Page.addScriptToEvaluateOnNewDocument", browser.Params{"source": shown})
	p.Navigate(s.url())
	p.Wait("window.shown")
	var got struct {
		Milliseconds float64
		Bytes        int
		Text         string
	}
	p.Eval("window.shown", &got)
	want := fmt.Sprint(s.routes/brokenEach, " error")
	if !measuring {
		p.WaitForText("h1", want)
	} else if !strings.HasPrefix(strings.ReplaceAll(got.Text, ",", ""), want) {
		t.Fatalf("the page does not begin with %q:\n%.1000s", want, got.Text)
	}
	return got.Milliseconds, got.Bytes
}

// compareChanges alternates windows with and without the first page, in an order that cancels a trend.
func (s *sized) compareChanges(t *testing.T, b *browser.Browser) {
	s.window(t) // warms up
	windows := []bool{false, true, true, false, true, false, false, true}[:size(8, 2)]
	cpu, updates := map[bool]time.Duration{}, 0
	for _, open := range windows {
		p := b.NewPage(t)
		if open {
			p.Navigate(s.url())
			p.WaitForText(".tile", local.Cluster)
		}
		took, n := s.window(t), 0
		t.Logf("open: %t, %v", open, took)
		const updated = `performance.getEntries().filter(e => e.name.endsWith("/v1/overview")).length`
		if open && !measuring { // the window is shorter than the time between two updates
			p.Wait(updated + " >= 2")
		}
		p.Eval(updated, &n)
		p.Close()
		if open && n < 2 {
			t.Fatal("the console has not updated itself")
		}
		cpu[open], updates = cpu[open]+took, updates+n
	}
	changes := time.Duration(changesInWindow * len(windows) / 2)
	added := 100 * (float64(cpu[true])/float64(cpu[false]) - 1)
	t.Logf("CPU time of a change: %v without, %v with a console that updated %d times: %+.1f%%", cpu[false]/changes,
		cpu[true]/changes, updates, added)
	if measuring && added >= 10 {
		t.Error("want less than 10% more")
	}
}

// window returns the replica's CPU time for some changes. With many routes, one garbage collection takes longer than
// several windows. So each window ends with one, and pays the share of it that its garbage has brought about.
func (s *sized) window(t *testing.T) time.Duration {
	const heap = "go_memstats_heap_alloc_bytes"
	took := s.cpu(t, func() { s.change(t) })
	filled, limit := s.metric(t, heap), s.metric(t, "go_memstats_next_gc_bytes")
	collection := s.cpu(t, func() { s.get(t, "/debug/pprof/heap?gc=1") })
	live := s.metric(t, heap)
	return took + time.Duration(float64(collection)*max(filled-live, 0)/max(limit-live, 1))
}

// change changes a route at a steady rate, each time until the proxy has it.
func (s *sized) change(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	tick := time.NewTicker(changeEvery)
	defer tick.Stop()
	for range changesInWindow {
		s.changes++
		path := fmt.Sprintf("/version-%06d", s.changes)
		change := s.proxies.Expect(resource.Route, path)
		save(t, s.dir, "changing.yaml", route("changing", to("web")+", matches: [{path: {value: "+path+"}}]"))
		_, err := change.Wait(ctx)
		must(t, err)
		<-tick.C
	}
}
