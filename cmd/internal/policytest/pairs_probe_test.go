package policytest

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"
)

// This file has what the jobs of features use to send requests, and to judge their results.

// probe is a request of a trial.
type probe struct {
	method, path, body string
	from               string            // the client's address
	header             map[string]string // also "cookie NAME" and "query NAME"
}

// with returns a probe with other headers, each as "NAME: VALUE". An empty value removes one.
func (p probe) with(headers ...string) probe {
	p.header = maps.Clone(p.header)
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		p.header[name] = value
		if value == "" {
			delete(p.header, name)
		}
	}
	return p
}

func (p probe) withBody(body string) probe { p.body = body; return p }
func (p probe) at(address string) probe    { p.from = address; return p }

// withCookiesOf returns a probe that also has the cookies that a response sets.
func (p probe) withCookiesOf(x exchange) probe {
	for _, c := range x.Cookies() {
		p = p.with("cookie " + c.Name + ": " + c.Value)
	}
	return p
}

// exchange is the result of a probe.
type exchange struct {
	*http.Response
	id, body string
	reached  []sighting // by backends, one for each attempt
}

func (x exchange) String() string {
	return fmt.Sprintf("%s %s got %d (grpc-status %q), and reached backends %d times\n%s\n%.200q", x.Request.Method,
		x.Request.URL.RequestURI(), x.StatusCode, x.grpcStatus(), len(x.reached), lines("", x.Header), x.body)
}

func (x exchange) grpcStatus() string {
	return cmp.Or(x.Header.Get("grpc-status"), x.Trailer.Get("grpc-status"))
}

// is reports whether a response has a status, or what gRPC makes of it.
func (x exchange) is(status int) bool {
	if code := x.grpcStatus(); code != "" && code != "0" {
		return code == cmp.Or(map[int]string{401: "16", 403: "7", 404: "12", 429: "14"}[status], "2") && status >= 400
	}
	return x.StatusCode == status
}

// jobFailure is the panic that ends a job.
type jobFailure string

func expect(ok bool, what string, got any) {
	if !ok {
		panic(jobFailure(fmt.Sprintf("want %s, but %v", what, got)))
	}
}

func (tr *trial) client(from string, http2 bool) *http.Transport {
	key := fmt.Sprint(from, http2)
	if tr.clients[key] == nil {
		protocols, dialer := &http.Protocols{}, net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		protocols.SetHTTP1(!http2)
		protocols.SetHTTP2(http2)
		protocols.SetUnencryptedHTTP2(http2)
		tr.clients[key] = &http.Transport{DialContext: dialer.DialContext, Protocols: protocols,
			TLSClientConfig: clientOf(tr.name), DisableCompression: true, ResponseHeaderTimeout: *pairsPatience}
	}
	return tr.clients[key]
}

func (tr *trial) requestOf(p probe, id string) *http.Request {
	body := []byte(p.body)
	if tr.grpc() {
		body = grpcFrame(body)
	}
	origin := "http://" + tr.rig.edgeAddress()
	if tr.listener["protocol"] == "HTTPS" {
		origin = fmt.Sprint("https://127.0.0.1:", tr.securePort)
	}
	req, err := http.NewRequest(p.method, origin+p.path, bytes.NewReader(body))
	expect(err == nil, "a request", err)
	req.Host = tr.host()
	req.Header.Set("x-probe", id)
	for _, name := range slices.Sorted(maps.Keys(p.header)) {
		switch kind, rest, _ := strings.Cut(name, " "); kind {
		case "cookie":
			req.AddCookie(&http.Cookie{Name: rest, Value: p.header[name]})
		case "query":
			req.URL.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&"+rest+"="+p.header[name], "&")
		default:
			req.Header.Set(name, p.header[name])
		}
	}
	return req
}

func (tr *trial) send(p probe) exchange {
	tr.sent = append(tr.sent, p)
	x := exchange{id: fmt.Sprint(tr.name, "-", len(tr.sent), ".")}
	req := tr.requestOf(p, x.id)
	if tr.fleet["clientIPDetection"] != nil {
		req.Header.Set("x-forwarded-for", fmt.Sprint(p.from, ":", 50000+len(tr.sent)))
		p.from = "127.0.0.1"
	}
	var err error
	x.Response, err = tr.client(p.from, p.header["content-type"] == "application/grpc").RoundTrip(req)
	expect(err == nil, "a response", err)
	defer x.Body.Close()
	body := io.Reader(x.Body)
	if socket, ok := x.Body.(io.Writer); ok && x.StatusCode == http.StatusSwitchingProtocols {
		defer time.AfterFunc(patience, func() { x.Body.Close() }).Stop()
		io.WriteString(socket, pairText)
		body = io.LimitReader(body, int64(len(pairText)))
	}
	text, _ := io.ReadAll(body)
	x.body, x.reached = string(text), tr.seen(x.id, "web", "canary")
	return x
}

func (tr *trial) admitted(x exchange) bool {
	return x.is(tr.want) && tr.forwards == (len(x.reached) > 0)
}

// passes sends a probe that all features must admit.
func (tr *trial) passes(p probe) exchange {
	x := tr.send(p)
	expect(tr.admitted(x), fmt.Sprint("status ", tr.want), x)
	return x
}

// refuses sends a probe that must get a status, and reach no backend.
func (tr *trial) refuses(status int, p probe) exchange {
	x := tr.send(p)
	expect(x.is(status) && len(x.reached) == 0, fmt.Sprint("a refusal with ", status), x)
	tr.refused, tr.refusals = append(tr.refused, p), append(tr.refusals, x.id)
	return x
}

// staysOut is like refuses, with any answer.
func (tr *trial) staysOut(p probe) {
	x := tr.send(p)
	expect(len(x.reached) == 0, "no request at a backend", x)
	tr.refusals = append(tr.refusals, x.id)
}

// backendGets checks the headers that a probe has at the backend, each as "NAME: VALUE".
func (tr *trial) backendGets(p probe, headers ...string) {
	for _, s := range tr.passes(p).reached {
		hasHeaders(s.Header, headers...)
	}
}

func hasHeaders(got http.Header, headers ...string) {
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		expect(strings.Join(got.Values(name), ",") == value, "the header "+h, "there are\n"+lines("", got))
	}
}

// eventually waits for something that Envoy does after its response.
func (tr *trial) eventually(what string, happened func() bool) {
	limit := time.Now().Add(*pairsPatience)
	for i := 1; !happened(); i++ {
		expect(time.Now().Before(limit) && (i%50 != 0 || tr.rig.alive()), what, "it does not happen")
		time.Sleep(5 * time.Millisecond)
	}
}

func (r *rig) alive() bool { return r.adminPage("/ready") != "" }

// ifForwarded returns a job that has nothing to do where a rule answers by itself.
func (tr *trial) ifForwarded(job func()) func() {
	return func() {
		if tr.forwards {
			job()
		}
	}
}

// endpointsOf returns the endpoints that some probes reach, and the backends that these belong to. next may change the
// probe after each response.
func (tr *trial) endpointsOf(p probe, next func(probe, exchange) probe) (endpoints, backends map[string]bool) {
	endpoints, backends = map[string]bool{}, map[string]bool{}
	for range 8 {
		x := tr.passes(p)
		endpoints[x.reached[0].endpoint], backends[x.reached[0].role] = true, true
		if next != nil {
			p = next(p, x)
		}
	}
	return endpoints, backends
}
