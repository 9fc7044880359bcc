package promises

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"
)

// probes sends a request to one host every 5 ms and records the responses. Each request uses a new connection, so that
// every Envoy receives some.
type probes struct {
	url, host string
	stop      chan struct{}
	work      sync.WaitGroup

	mu    sync.Mutex
	codes map[int]int // 0 = no response
	right int         // consecutive responses with status 200 up to now
	first time.Time   // time of the first response with status 200
}

// probe starts to send requests.
func probe(port int, host string) *probes {
	p := &probes{url: fmt.Sprintf("http://127.0.0.1:%d/", port), host: host, stop: make(chan struct{}),
		codes: map[int]int{}}
	p.work.Go(func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-p.stop:
				return
			case <-tick.C:
				p.note(p.ask())
			}
		}
	})
	return p
}

func (p *probes) ask() int {
	ctx, cancel := context.WithTimeout(context.Background(), sayWithin)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url, nil)
	if err != nil {
		return 0
	}
	r.Host = p.host
	resp, err := asker.Do(r)
	if err != nil {
		return 0
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	_ = resp.Body.Close()
	return resp.StatusCode
}

func (p *probes) note(code int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.codes[code]++
	if code != http.StatusOK {
		p.right = 0
		return
	}
	if p.right++; p.first.IsZero() {
		p.first = time.Now()
	}
}

// asked returns the number of completed requests, those without a response included.
func (p *probes) asked() (all int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range p.codes {
		all += n
	}
	return all
}

// settled returns how many of the last responses in a row were 200.
func (p *probes) settled() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.right
}

func (p *probes) end() {
	close(p.stop)
	p.work.Wait()
}

// wave is how many new routes are created at once.
const wave = 4

// TestMeasureNewRoutes: requests for a new route with a new Service start before the route exists, one every 5 ms. The
// response is first 404 and then always 200, never 5xx. The Service is in the same file as the route, or in separate
// files that are written immediately before it.
func TestMeasureNewRoutes(t *testing.T) {
	long(t)
	r := start(t, map[string]string{"gateway.yaml": base})
	port, codes, took := answerWeb(t, "server"), map[int]int{}, []time.Duration(nil)
	n := times(1000)
	for i := 0; i < n; i += wave {
		var all [wave]*probes
		for j := range all {
			all[j] = probe(r.port, fmt.Sprintf("new-%d.example", i+j))
		}
		r.until("the hosts are asked for before there are routes", soon,
			func() bool { return every(all[:], func(p *probes) bool { return p.asked() >= 2 }) })
		var written [wave]time.Time
		for j := range all {
			written[j] = time.Now()
			r.saveNew(fmt.Sprint("new-", i+j), port, j%2 == 0)
		}
		r.until("the new routes answer 200 ten times in a row", soon,
			func() bool { return every(all[:], func(p *probes) bool { return p.settled() >= 10 }) })
		for j, p := range all {
			p.end()
			took = append(took, p.first.Sub(written[j]))
			for code, count := range p.codes {
				codes[code] += count
				if code != http.StatusOK && code != http.StatusNotFound {
					t.Errorf("%s: %d answers of %d", p.host, count, code)
				}
			}
		}
	}
	row(t, "new routes, each with a new Service",
		"%d routes, file close -> first 200 p50 %v, p99 %v, max %v; answers %v", len(took), quantile(took, .5),
		quantile(took, .99), quantile(took, 1), codes)
}

// saveNew writes a Service, its endpoint and a route to it, in one file or in three.
func (r *rig) saveNew(name string, port int, together bool) {
	r.t.Helper()
	route := object("HTTPRoute", name, "parentRefs: [{name: gw}]\nhostnames: ["+name+
		".example]\nrules: [{backendRefs: [{name: "+name+", port: 8080}]}]")
	if together {
		r.save(name+".yaml", service(name, "", port)+route)
		return
	}
	r.save(name+"-1.yaml", serviceOf(name, ""))
	r.save(name+"-2.yaml", endpoint(name, port))
	r.save(name+"-3.yaml", route)
}

func every(all []*probes, ok func(*probes) bool) bool {
	return !slices.ContainsFunc(all, func(p *probes) bool { return !ok(p) })
}
