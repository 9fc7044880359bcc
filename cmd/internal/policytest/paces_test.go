// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"
)

// pace says how one side reads or writes a body: in pieces, at an even speed, and with one pause.
type pace struct {
	Size, Piece, PauseAt int
	Takes, Pause         time.Duration
}

// pacedExchange is the plan of a request and its response. The pod gets it in X-Pace.
type pacedExchange struct {
	ClientWrites, PodReads, PodWrites, ClientReads pace
	// Either side may close its half of the connection after its last byte.
	ClientCloses, PodCloses bool
}

func (w *lostPods) drawPace(size int) pace {
	upTo := func(d time.Duration) time.Duration {
		return time.Duration(w.IntN(2)) * time.Duration(w.Int64N(int64(d)))
	}
	return pace{Size: size, Piece: 1 + size/(1+w.IntN(200)), PauseAt: size - w.IntN(1+size>>w.IntN(8)),
		Takes: upTo(2 * time.Second), Pause: upTo(2 * time.Second)}
}

// copy copies up to the end of its source.
func (p pace) copy(to io.Writer, from io.Reader) error {
	for done := 0; ; done += p.Piece {
		if done <= p.PauseAt && p.PauseAt < done+p.Piece {
			time.Sleep(p.Pause)
		}
		if _, err := io.CopyN(to, from, int64(p.Piece)); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		time.Sleep(p.Takes * time.Duration(p.Piece) / time.Duration(p.Size))
	}
}

func (p pace) body() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), int64(p.Size)) }

// isWhole reads a body, and compares it with what was sent.
func (p pace) isWhole(body io.Reader) (bool, error) {
	got, want := crc32.NewIEEE(), crc32.NewIEEE()
	err := p.copy(got, body)
	io.Copy(want, p.body())
	return got.Sum32() == want.Sum32(), err
}

type halfCloser interface{ CloseWrite() error }

// servePaced answers a request if it has a plan.
func servePaced(out http.ResponseWriter, req *http.Request) bool {
	var plan pacedExchange
	if json.Unmarshal([]byte(req.Header.Get("X-Pace")), &plan) != nil {
		return false
	}
	if whole, err := plan.PodReads.isWhole(req.Body); !whole || err != nil {
		out.WriteHeader(http.StatusUnprocessableEntity)
	} else if !plan.PodCloses || req.ProtoMajor > 1 {
		plan.PodWrites.copy(out, plan.PodWrites.body())
	} else if conn, _, err := http.NewResponseController(out).Hijack(); err == nil {
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n")
		plan.PodWrites.copy(conn, plan.PodWrites.body())
		conn.(halfCloser).CloseWrite()
		io.Copy(io.Discard, conn)
	}
	return true
}

// roundTrip sends a request on a connection that Envoy may keep open. TestASlowReaderGetsTheEnd covers the connections
// that Envoy closes.
func (c *lostCall) roundTrip(closes bool) (*http.Response, error) {
	client := c.newClient()
	if c.grpc {
		return client.RoundTrip(c.Request)
	}
	conn, err := net.Dial("tcp", c.URL.Host)
	if err != nil {
		return nil, err
	}
	if c.tls {
		conn = tls.Client(conn, client.TLSClientConfig)
	}
	context.AfterFunc(c.Context(), func() { conn.Close() })
	if err := c.Write(conn); err != nil {
		return nil, err
	}
	if closes {
		conn.(halfCloser).CloseWrite()
	}
	return http.ReadResponse(bufio.NewReader(conn), c.Request)
}

// exchange follows a plan, and reports whether both bodies have arrived whole.
func (c *lostCall) exchange(plan pacedExchange) (bool, error) {
	text, _ := json.Marshal(plan)
	body, writing := io.Pipe()
	defer body.Close()
	go func() { writing.CloseWithError(plan.ClientWrites.copy(writing, plan.ClientWrites.body())) }()
	ctx, end := context.WithTimeout(c.Context(), patience)
	defer end()
	c.Request = c.WithContext(ctx)
	c.Body, c.GetBody, c.ContentLength = body, nil, -1
	c.Header.Set("X-Pace", string(text))
	resp, err := c.roundTrip(plan.ClientCloses)
	if err != nil {
		return false, err
	}
	defer resp.Body.Close()
	c.status = resp.StatusCode
	return plan.ClientReads.isWhole(resp.Body)
}

// exchangeAtAnyPace sends a request to each target, whose client and pod read and write at random speeds. Both bodies
// must arrive whole. The exception is an HTTP client that half-closes its connection: Envoy treats it as gone, and it
// must see an error.
func (w *lostPods) exchangeAtAnyPace() {
	w.reach(w.pods[0])
	w.reach(w.pods[1])
	var running sync.WaitGroup
	for _, target := range w.targets {
		up, down := 1+w.IntN(8<<20>>w.IntN(10)), 1+w.IntN(8<<20>>w.IntN(10))
		plan := pacedExchange{w.drawPace(up), w.drawPace(up), w.drawPace(down), w.drawPace(down),
			!target.grpc && w.IntN(3) == 0, w.IntN(3) == 0}
		c := w.newCallOfSize(target, "POST", 0)
		running.Go(func() {
			whole, err := c.exchange(plan)
			if err == nil && !whole || err != nil && (c.stream || !plan.ClientCloses) {
				w.t.Errorf("%s: status %d, whole: %t, %v, with %+v", c.name, c.status, whole, err, plan)
			}
		})
	}
	running.Wait()
}
