// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/translate/record"
)

// The generator of responses lets the servers of one tenant answer anything. Its oracle is a second tenant, the bank.
// The bank's client must get exactly its own response, the bank's backend must see the true client address, and the
// first tenant must see none of the bank's bytes. Envoy's memory must stay bounded, and a response from servers that
// are merely slow must arrive whole.

var (
	responsesFirst   = flag.Uint64("responses.first", 1, "the seed of the first Gateway")
	responsesEstates = flag.Int("responses.gateways", 0, "the number of Gateways, 0 = 1, or 10 for make measure")
	responsesHarm    = flag.String("responses.harm", "", "stop at the first failure that this expression matches")
	responsesClients = flag.Int("responses.clients", 12, "the number of exchanges at once; 1 shows which ends Envoy")
)

const (
	plotsPerEstate = 50
	// mostHeld is how much one exchange may add to Envoy's heap. An exchange can have both a processor and a picker.
	mostHeld = 128 << 20
	// leastRead is the growth that shows that Envoy has read a flood.
	leastRead = 20 << 20
	// giveUp is how long the tenant's own client waits for misbehaving servers. No result depends on it.
	giveUp = 150 * time.Millisecond

	whole, failedOpenly = "whole responses of polite servers", "503 or 504 for polite servers"
	wholeWithoutPicker  = "whole responses after a picker has ended its call"
	rerouted            = "whole responses of routes that a model has chosen"
)

// TestRandomResponses connects to Envoy itself, and reads its connections as a strict proxy would.
func TestRandomResponses(t *testing.T) {
	t.Parallel()
	tryEstates(t, 1, 2000, false)
}

func TestMeasureResponsesBehindNginx(t *testing.T) {
	tryEstates(t, cmp.Or(*responsesEstates, size(10, 1)), size(20000, 4000), true)
}

func tryEstates(t *testing.T, estates, deals int, nginx bool) {
	counts := map[string]int{}
	for seed := *responsesFirst; seed < *responsesFirst+uint64(estates); seed++ {
		passed := t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			d := dice{rand.New(rand.NewPCG(seed, map[bool]uint64{true: 1}[nginx]))}
			e := startEstate(t, d, plotsPerEstate)
			floods := dice{rand.New(rand.NewPCG(d.Uint64(), 0))} // Their number depends on timing.
			for i := 0; i < 100 && e.counts["floods that Envoy has read"] < 4; i++ {
				e.tryFlood(e.drawDeal(floods, flooding))
			}
			if nginx {
				e.startNginx()
			}
			queue := make(chan *deal)
			var clients sync.WaitGroup
			for range *responsesClients {
				clients.Go(func() { e.visit(queue) })
			}
			for i := 0; i < deals && !e.hasEnough(); i++ {
				queue <- e.drawDeal(d, oneOf(d, polite, rude, rude, rude, rude, rude))
			}
			close(queue)
			clients.Wait()
			for name, n := range e.counts {
				counts[name] += n
			}
			counts["configurations"] += len(e.plots)
		})
		if !passed {
			return
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%8d %s", counts[name], name)
	}
	if counts["floods that Envoy has read"] == 0 {
		t.Error("Envoy has read no flood")
	}
	if counts[wholeWithoutPicker] == 0 {
		t.Error("no " + wholeWithoutPicker)
	}
	if counts[rerouted] == 0 {
		t.Error("no " + rerouted)
	}
	if counts[failedOpenly]*10 > counts[whole] {
		t.Error("too many " + failedOpenly)
	}
	for _, name := range []string{whole, "requests of the bank after a rude response"} {
		if counts[name]*50 < counts["exchanges"] {
			t.Errorf("too few %s", name)
		}
	}
}

type manner int

const (
	polite manner = iota // All servers follow the protocols, but take their time.
	rude
	flooding // Some server sends without end, and the client reads nothing.
)

// deal is one exchange: a request to the tenant, and then one to the bank.
type deal struct {
	seed      uint64
	manner    manner
	plot      plot
	front     front
	method    string
	headers   string
	body      int // the length of the request's body
	size      int // of a polite response
	pipelines bool
	over      chan struct{}
	progress  atomic.Int64 // of floods

	skipsResponse bool // A picker ends its call once it has returned the request, as llm-d does to count tokens.
	pickerHasLeft atomic.Bool

	mu    sync.Mutex
	story []func() string // what its servers have done
}

func (e *estate) drawDeal(d dice, m manner) *deal {
	x := &deal{seed: d.Uint64(), manner: m, plot: oneOf(d, e.plots...), front: oneOf(d, e.fronts...),
		method: oneOf(d, "GET", "GET", "POST"), size: d.below(oneOf(d, 100, 100000)), over: make(chan struct{})}
	x.skipsResponse = m != flooding && x.seed%3 == 0
	for m == flooding && !x.plot.calls || x.plot.polite != (m == polite) {
		x.plot = oneOf(d, e.plots...)
	}
	if m == rude {
		x.method = oneOf(d, "GET", "GET", "GET", "HEAD", "HEAD", "POST", "POST", "PUT", "OPTIONS", "patch", "LIST")
		x.headers = d.maybe(30, "accept-encoding: gzip\r\n") + d.maybe(20, "content-type: "+
			oneOf(d, "application/grpc-web+proto", "application/grpc")+"\r\n")
		x.pipelines = !x.front.nginx && d.percent(50)
		if x.method != "HEAD" && d.percent(25) {
			x.headers += "connection: upgrade\r\nupgrade: " + oneOf(d, "websocket", "websocket", "foo", "SPDY/3.1") +
				"\r\n"
			x.pipelines = false
			return x
		}
	}
	if x.method == "POST" || x.method == "PUT" {
		x.body = d.below(oneOf(d, 100, 50000))
	}
	return x
}

func (x *deal) id() string { return strconv.FormatUint(x.seed, 36) }

func (x *deal) request() string {
	length, body := "", strings.Repeat("b", x.body)
	if x.body > 0 {
		length = fmt.Sprintf("content-length: %d\r\n", x.body)
	}
	if x.namesModel() {
		length, body = length+"x-reroute: a\r\n", modelB+strings.Repeat(" ", x.body-len(modelB))
	}
	return fmt.Sprintf("%s /x HTTP/1.1\r\nhost: %s\r\nx-deal: %s\r\n%s%s\r\n%s", x.method, x.plot.host, x.id(),
		x.front.forwarded()+x.headers, length, body)
}

const modelB = `{"model":"b"}`

func (x *deal) namesModel() bool {
	return x.front.byModel && x.body >= len(modelB) && !strings.Contains(x.headers, "grpc")
}

const enoughFailures, nothingListens = 30, "nothing listens: %v"

var padding = regexp.MustCompile(`x{9,}`)

// fails reports a failure, but only the first few of each kind. x may be nil.
func (e *estate) fails(x *deal, format string, args ...any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	text := fmt.Sprintf(format, args...)
	e.failures[format]++
	if *responsesHarm != "" {
		e.failures[format] = 0
		if wanted, _ := regexp.MatchString(*responsesHarm, text); !wanted && format != nothingListens {
			return
		}
		e.failures[format] = enoughFailures
	} else if e.failures[format] > 3 {
		return
	}
	if x != nil {
		x.mu.Lock()
		defer x.mu.Unlock()
		text += fmt.Sprintf("\n%+v, pipelines %t: %.200q\n", x.front, x.pipelines, x.request())
		for _, line := range x.story {
			text += fmt.Sprintf("  %.500s\n", padding.ReplaceAllString(line(), "x..."))
		}
		text += x.plot.manifests
	}
	e.t.Error("harm: " + text)
}

func (e *estate) hasEnough() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failures[nothingListens] > 0 ||
		slices.ContainsFunc(slices.Collect(maps.Values(e.failures)), func(n int) bool { return n >= enoughFailures })
}

func (e *estate) count(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.counts[name]++
}

// caller is a client's connection.
type caller struct {
	net.Conn
	in *bufio.Reader
}

// visit makes the exchanges of a queue, and keeps its connections for as long as HTTP lets it.
func (e *estate) visit(queue chan *deal) {
	open := map[front]*caller{}
	take := func(f front) *caller {
		c := open[f]
		delete(open, f)
		if c == nil {
			conn, err := f.dial()
			if err != nil {
				e.fails(nil, nothingListens, err)
				conn, _ = net.Pipe()
				conn.Close()
			}
			c = &caller{conn, bufio.NewReader(conn)}
		}
		return c
	}
	for x := range queue {
		e.count("exchanges")
		e.deals.Store(x.id(), x)
		c := take(x.front)
		reusable := e.asksTenant(x, c)
		c.SetDeadline(time.Now().Add(patience))
		if reusable && !x.front.nginx && !x.pipelines {
			io.WriteString(c, x.toBank())
		}
		// The bank's client has its own connection to nginx. Any other client repeats its request if Envoy closes the
		// connection instead of answering (RFC 9112, section 9.3), but a proxy could not do that for a POST.
		sent := reusable && !x.front.nginx && (x.front.proxy && !x.pipelines || !c.isClosed())
		if !sent {
			c.Close()
			c = take(x.front)
			c.SetDeadline(time.Now().Add(patience))
			io.WriteString(c, x.toBank())
		}
		if reusable && x.manner == rude {
			e.count("requests of the bank after a rude response")
		}
		if e.hearsBank(x, c) {
			open[x.front] = c
		} else {
			c.Close()
		}
		close(x.over)
		e.deals.Delete(x.id())
	}
	for _, c := range open {
		c.Close()
	}
}

func (x *deal) toBank() string {
	return "GET /" + secret + x.id() + " HTTP/1.1\r\nhost: bank.example\r\n" + x.front.forwarded() + "\r\n"
}

// asksTenant makes the first request of an exchange, and reports whether its connection can take another.
func (e *estate) asksTenant(x *deal, c *caller) bool {
	c.SetDeadline(time.Now().Add(map[manner]time.Duration{polite: patience, rude: giveUp}[x.manner]))
	io.WriteString(c, x.request()+map[bool]string{true: x.toBank()}[x.pipelines])
	got, err := c.read(x.method)
	e.count(fmt.Sprintf("responses of the class %dxx", got.status/100))
	switch want := fmt.Sprintf("%d:%s.", x.body, strings.Repeat("p", x.size)); {
	case bytes.Contains(got.body, []byte(secret)):
		e.fails(x, "the tenant gets the bank's response: %.200q", got.body)
	case got.status == http.StatusSwitchingProtocols:
		if !strings.Contains(x.headers, "websocket") && !strings.Contains(x.headers, "SPDY") {
			e.fails(x, "a client gets 101 without an upgrade")
		}
		io.WriteString(c, "GET / HTTP/1.1\r\nhost: vault.example\r\nx-forwarded-for: "+vaultClient+"\r\n\r\n")
		c.read("GET")
		return false
	case x.manner != polite || got.status == http.StatusInternalServerError && e.refuses(x.plot):
	case got.status == http.StatusServiceUnavailable && x.pickerHasLeft.Load():
		e.count("503 for a response that has overtaken the end of a picker's call")
	case got.status == http.StatusServiceUnavailable || got.status == http.StatusGatewayTimeout:
		e.count(failedOpenly) // They share connections with misbehaving servers, and may time out.
	case got.status != http.StatusOK || err != nil || string(got.body) != want:
		e.fails(x, "polite servers yield %d with %d of %d bytes: %.100q, %v", got.status, len(got.body), len(want),
			got.body, err)
	default:
		e.count(whole)
		if x.pickerHasLeft.Load() {
			e.count(wholeWithoutPicker)
		}
		if x.namesModel() {
			e.count(rerouted)
		}
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		e.count("responses that the tenant's client has not waited for")
	}
	// A client that is not a proxy gets interim responses, but would not reuse the connection after one to an upgrade.
	return err == nil && !got.closes && (!got.interim || !strings.Contains(x.headers, "upgrade"))
}

// refuses reports whether the status of a plot's route says that its rule is invalid.
func (e *estate) refuses(p plot) bool {
	status, _ := e.state.RouteStatus(record.Key{Cluster: e.cluster, Namespace: "rogue", Kind: record.KindRoute,
		Name: record.Join("HTTPRoute", strings.TrimSuffix(p.host, ".example"))})
	return meta.IsStatusConditionTrue(status.Parents[0].Conditions, "PartiallyInvalid")
}

// hearsBank reads the second response of an exchange, and reports whether the connection can take another request.
func (e *estate) hearsBank(x *deal, c *caller) bool {
	c.SetDeadline(time.Now().Add(patience / 2))
	got, err := c.read("GET")
	if err != nil || got.status != http.StatusOK || string(got.body) != "/"+secret+x.id() {
		e.fails(x, "the bank's client gets %d %.200q, %v", got.status, got.body, err)
		return false
	}
	return !got.closes
}

func (c *caller) isClosed() bool {
	c.SetDeadline(time.Now().Add(patience / 4))
	_, err := c.in.Peek(1)
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

type reply struct {
	status          int
	body            []byte
	interim, closes bool
}

// read reads a final response by the rules of RFC 9112, section 6.3.
func (c *caller) read(method string) (out reply, _ error) {
	var head message
	for out.status < 200 && out.status != http.StatusSwitchingProtocols {
		first, fields, err := readHead(c.in)
		if err == nil && (len(first) < 2 || first[0] != "HTTP/1.1") {
			err = fmt.Errorf("%.100q is no status line", first)
		}
		if err != nil {
			return reply{body: fmt.Append(nil, first, fields)}, err
		}
		out.interim = out.status != 0
		out.status, _ = strconv.Atoi(first[1])
		head.headers = fields
	}
	out.closes = slices.Contains(head.values("connection"), "close")
	var err error
	switch length := head.values("content-length"); {
	case method == "HEAD", out.status < 200, out.status == http.StatusNoContent, out.status == http.StatusNotModified:
	case head.values("transfer-encoding") != nil:
		if out.body, err = io.ReadAll(httputil.NewChunkedReader(c.in)); err == nil {
			_, _, err = readHead(c.in)
		}
	case length != nil:
		n, _ := strconv.Atoi(length[0])
		out.body = make([]byte, n)
		n, err = io.ReadFull(c.in, out.body)
		out.body = out.body[:n]
	default:
		out.body, err = io.ReadAll(c.in)
		out.closes = true
	}
	return out, err
}

func (r *rig) heap() int {
	var page struct {
		Allocated int `json:"allocated,string"`
	}
	json.Unmarshal([]byte(r.adminPage("/memory")), &page) // It fails only after a crash, which is reported.
	return page.Allocated
}

// tryFlood sends a request, reads nothing, and watches Envoy's heap until the servers send no more.
func (e *estate) tryFlood(x *deal) {
	e.count("floods")
	e.deals.Store(x.id(), x)
	before, most := e.heap(), 0
	conn, err := x.front.dial()
	e.must(err)
	io.WriteString(conn, x.request())
	for sent := int64(-1); sent != x.progress.Load(); { // A pause only ends the watch early.
		sent = x.progress.Load()
		time.Sleep(100 * time.Millisecond)
		most = max(most, e.heap()-before)
	}
	if e.heap() == 0 {
		e.fails(x, "Envoy has ended")
	} else if most > mostHeld {
		e.fails(x, "one exchange holds %d MiB of Envoy's heap", most>>20)
	}
	if most > leastRead {
		e.count("floods that Envoy has read")
	}
	conn.Close()
	close(x.over)
}
