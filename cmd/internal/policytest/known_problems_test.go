// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// The files known_problems*_test.go assert faulty outcomes, so that a row of known-problems.md goes with its cure.

const ifCured = "if the fault is cured, remove its row from known-problems.md, and this test"

// isFaulty checks that a response is still the faulty one: see matches.
func (r *rig) isFaulty(got, want string) {
	r.t.Helper()
	if !matches(got, want) {
		r.t.Errorf("%s: want %s, got\n%.600s", ifCured, want, got)
	}
}

// holdingPod speaks HTTP/1.1 and HTTP/2, and takes 8 KiB of headers. It holds each request for /hold until it is
// released or its client leaves.
type holdingPod struct {
	port             int
	arrived, release chan struct{}
}

func startHoldingPod(t *testing.T) *holdingPod {
	p := &holdingPod{arrived: make(chan struct{}), release: make(chan struct{})}
	server := httptest.NewUnstartedServer(p)
	server.Config.MaxHeaderBytes, server.Config.Protocols = 8<<10, new(http.Protocols)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Config.Protocols.SetHTTP1(true)
	server.Config.Protocols.SetUnencryptedHTTP2(true)
	server.Start()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	p.port = server.Listener.Addr().(*net.TCPAddr).Port
	return p
}

func (p *holdingPod) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	_, _ = io.Copy(io.Discard, req.Body)
	if req.URL.Path == "/hold" {
		select {
		case p.arrived <- struct{}{}:
		case <-req.Context().Done():
		}
		select {
		case <-p.release:
		case <-req.Context().Done():
		}
	}
	fmt.Fprint(w, "the pod's answer")
}

// hold sends a request for /hold, and returns when the pod holds it or it has failed. The channel gets the response.
func (p *holdingPod) hold(client http.RoundTripper, req *http.Request) <-chan string {
	answer := make(chan string, 1)
	go func() { answer <- sendThrough(client, req) }()
	select {
	case <-p.arrived:
	case got := <-answer:
		answer <- got
	}
	return answer
}

// holdCall is like hold, for a gRPC call to calls.example.
func (r *rig) holdCall(ctx context.Context, p *holdingPod, channel http.RoundTripper) <-chan string {
	return p.hold(channel, r.request("POST calls.example/hold", "", "Content-Type: application/grpc").WithContext(ctx))
}

// cancelCall cancels a call as soon as the pod has it.
func (r *rig) cancelCall(p *holdingPod, channel http.RoundTripper) {
	ctx, cancel := context.WithCancel(r.t.Context())
	answer := r.holdCall(ctx, p, channel)
	cancel()
	<-answer
}

// newChannel returns a client that has at most one connection of HTTP/2.
func newChannel(t *testing.T) *http.Transport {
	channel := &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 1, ResponseHeaderTimeout: patience}
	channel.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(channel.CloseIdleConnections)
	return channel
}

func callsTo(backend string) string {
	return strings.Replace(routeOfRules("calls", "backendRefs: ["+backend+"]"), "HTTPRoute", "GRPCRoute", 1)
}

// TestAClientThatPausesLosesTheEnd of a response that closes its connection. That takes a response whose end is in
// Envoy's buffer when the kernel's buffers are full, so the test tries many sizes.
func TestAClientThatPausesLosesTheEnd(t *testing.T) {
	t.Parallel()
	r, smallest := startWithFiles(t), 64<<10
	r.until("a download is cut; "+ifCured, func() (cut bool) {
		smallest += 1 << 10
		responses := map[*http.Response]string{}
		for size := smallest; size <= 384<<10; size += 8 << 10 {
			for _, connection := range []string{"close", "keep-alive"} {
				c := r.rawClient(r.port)
				defer c.Close()
				fmt.Fprintf(c, "GET /%d HTTP/1.1\r\nHost: files.example\r\nConnection: %s\r\n\r\n", size, connection)
				resp, err := http.ReadResponse(c.in, nil)
				r.must(err)
				responses[resp] = connection
			}
		}
		time.Sleep(1300 * time.Millisecond) // The pause is the client's pace.
		for resp, connection := range responses {
			got, err := io.Copy(io.Discard, resp.Body)
			if err != nil && connection == "keep-alive" {
				t.Fatalf("a connection that is kept alive gets %d of %d bytes: %v", got, resp.ContentLength, err)
			}
			cut = cut || err != nil
		}
		return cut
	})
}

// TestAHugeHeaderFailsAnotherClient, because Go's server closes a connection of HTTP/2 after one.
func TestAHugeHeaderFailsAnotherClient(t *testing.T) {
	t.Parallel()
	h1, h2, huge := startHoldingPod(t), startHoldingPod(t), "Cookie: "+strings.Repeat("a", 30<<10)
	r := start(t, serviceAt("h1", h1.port)+routeToService("h1", "h1")+
		saysH2C(serviceAt("h2", h2.port))+routeToService("h2", "h2"))
	other := h2.hold(transport, r.request("POST h2.example/hold", "a"))
	send(r.request("POST h2.example/", "", huge))
	r.isFaulty(<-other, "503|reset")

	other = h1.hold(transport, r.request("POST h1.example/hold", "a"))
	send(r.request("POST h1.example/", "", huge))
	close(h1.release)
	r.mentions(<-other, "the pod's answer")
}

// TestCancelledCallsCostAClientItsChannel, with a call that it has not cancelled. Its second channel stays.
func TestCancelledCallsCostAClientItsChannel(t *testing.T) {
	t.Parallel()
	pod, channel := startHoldingPod(t), newChannel(t)
	r := start(t, serviceAt("calls", pod.port)+callsTo("{name: calls, port: 80}"))
	same, second := r.holdCall(t.Context(), pod, channel), r.holdCall(t.Context(), pod, newChannel(t))
	cancelled := 0
	for ; cancelled < 600 && len(same) == 0; cancelled++ {
		r.cancelCall(pod, channel)
	}
	t.Logf("%d calls were cancelled", cancelled)
	close(pod.release)
	r.isFaulty(<-same, "error")
	r.mentions(<-second, "the pod's answer")
}
