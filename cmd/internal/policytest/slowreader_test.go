// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

var slowSpeed = flag.Int("slow.speed", 220, "how many KB a second TestASlowReaderGetsTheEnd reads")

// serveZeros answers with as many bytes as the path says.
func serveZeros(w http.ResponseWriter, req *http.Request) {
	var size int
	fmt.Sscanf(req.URL.Path, "/%d", &size)
	w.Header().Set("Content-Length", fmt.Sprint(size))
	w.Write(make([]byte, size))
}

func startWithFiles(t *testing.T) *rig {
	r := start(t, routeToService("files", "files"),
		options{bootstrap: func(_ *rig, b *xds.BootstrapConfig) { b.SameKernel = true }})
	r.apply(r.service("files", http.HandlerFunc(serveZeros)))
	r.becomes("200", "GET files.example/0")
	return r
}

// download reads a response that closes its connection, at speed bytes per second, and reports whether it is whole. It
// starts over if the test process itself was stalled.
func (r *rig) download(size, speed int) bool {
	c := r.rawClient(r.port)
	fmt.Fprintf(c, "GET /%d HTTP/1.1\r\nHost: files.example\r\nConnection: close\r\n\r\n", size)
	resp, err := http.ReadResponse(c.in, nil)
	got, stalled := 0, false
	for began := time.Now(); err == nil; {
		var n int64
		n, err = io.CopyN(io.Discard, resp.Body, 16<<10)
		got += int(n)
		ahead := time.Duration(got)*time.Second/time.Duration(speed) - time.Since(began)
		stalled = stalled || ahead < -300*time.Millisecond
		time.Sleep(ahead)
	}
	return got == size || stalled && r.download(size, speed)
}

// TestASlowReaderGetsTheEnd reads responses that close their connection. Without the limit on unsent data, Envoy
// truncates most of them. The same Envoy timer decides when a client learns that a WebSocket has ended, which `make
// apps` measures.
func TestASlowReaderGetsTheEnd(t *testing.T) {
	t.Parallel()
	r, random := startWithFiles(t), rand.New(rand.NewPCG(*lostSeed, 0))
	var clients sync.WaitGroup
	for range 10 {
		size, speed := 4<<20+random.IntN(1<<20), *slowSpeed*1000
		clients.Go(func() {
			if !r.download(size, speed) {
				t.Errorf("a client that reads %d bytes a second loses the end of %d", speed, size)
			}
		})
	}
	c := r.rawClient(r.port) // It neither reads nor closes.
	fmt.Fprint(c, "POST / HTTP/1.1\r\nHost: none.example\r\nContent-Length: 1000\r\n\r\n")
	clients.Wait()
	r.until("the silent client is ended", func() bool {
		return strings.Contains(r.adminPage("/stats?usedonly&filter=delayed_close"), "delayed_close_timeout: ")
	})
}

// TestAProxyMayPauseBeforeTheEnd has a proxy pause before the end of a response, as it does for a slow client. Its
// connection stays open whichever protocol the backend speaks, so Envoy's delayed close timer does not apply.
func TestAProxyMayPauseBeforeTheEnd(t *testing.T) {
	t.Parallel()
	const size = 300 << 10 // Envoy can hold all that the kernel does not take.
	port := listenFor(t, func(l net.Listener) {
		server := &http.Server{Protocols: new(http.Protocols), Handler: http.HandlerFunc(serveZeros)}
		server.Protocols.SetUnencryptedHTTP2(true)
		server.Serve(l)
	})
	r := start(t, fleetWith(trusting("numTrustedHops: 1", "AllHeaders"))+edgeWith(httpListener, "")+
		strings.Replace(serviceAt("files", port), "port: 80", "port: 80, appProtocol: kubernetes.io/h2c", 1)+
		routeToService("files", "files"), inFirstZone)
	c := r.rawClient(r.port)
	for _, pause := range []time.Duration{1500 * time.Millisecond, 0} {
		fmt.Fprintf(c, "GET /%d HTTP/1.1\r\nHost: files.example\r\n\r\n", size)
		resp, err := http.ReadResponse(c.in, nil)
		r.must(err)
		time.Sleep(pause) // The pause is the client's pace.
		if n, err := io.Copy(io.Discard, resp.Body); n != size || resp.ContentLength != size || resp.Close {
			t.Fatalf("got %d of %d bytes, %v, and the connection closes: %t", n, resp.ContentLength, err, resp.Close)
		}
	}
}
