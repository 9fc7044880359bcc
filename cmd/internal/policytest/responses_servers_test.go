// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// This file has the tenant's backends for the generator of responses, and what all its servers draw their answers from.

// forgedResponse is what the tenant would like another tenant's client to get.
const forgedResponse = "HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nforged"

// part is what one server does in one exchange.
type part struct {
	dice
	*deal
	rude bool
}

// partOf returns the part of a server in the exchange that a request's X-Deal names, or nil if that is over.
func (e *estate) partOf(id string, role uint64) *part {
	found, ok := e.deals.Load(id)
	if !ok {
		return nil
	}
	p := &part{dice: dice{rand.New(rand.NewPCG(found.(*deal).seed, role))}, deal: found.(*deal)}
	p.rude = p.manner == rude && p.percent(55)
	return p
}

// says notes what a server does, for the message of a failure.
func (p *part) says(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.story = append(p.story, func() string { return fmt.Sprintf(format, args...) })
}

// dawdles delays a server. A server that breaks the protocol may wait for the end of the exchange.
func (p *part) dawdles() {
	switch {
	case p.rude && p.percent(1):
		p.says("waits for the end")
		<-p.over
	case p.percent(35):
		time.Sleep(time.Duration(p.below(8000)) * time.Microsecond)
	}
}

func (p *part) status() int {
	return oneOf(p.dice, 200, 200, 204, 304, 101, 100+p.below(100), 200+p.below(400), oneOf(p.dice, 100, 103, 205, 999))
}

func (p *part) content() []byte {
	return []byte(oneOf(p.dice, forgedResponse, forgedResponse, "",
		strings.Repeat("x", p.below(oneOf(p.dice, 2000, 70000)))))
}

// fields draws headers, most of which concern the framing of a message.
func (p *part) fields(length int) (out []field) {
	for range p.below(4) {
		out = append(out, oneOf(p.dice,
			[]field{{"content-length", strconv.Itoa(oneOf(p.dice, length, length, 0, p.below(2*length+9)))}},
			[]field{{"connection", oneOf(p.dice, "upgrade", "upgrade", "close", "x, Upgrade")},
				{"upgrade", oneOf(p.dice, "websocket", "foo", "SPDY/3.1")}},
			[]field{{oneOf(p.dice, "transfer-encoding", "trailer", "te"), "chunked"}},
			[]field{{"content-type", oneOf(p.dice, "text/html", "application/grpc", "application/grpc-web+proto")}},
			[]field{{"x-padding", strings.Repeat("x", p.below(3000))}})...)
	}
	return out
}

// pseudoFields is like fields, for a server that may try to set any part of a request or response.
func (p *part) pseudoFields(length int) []field {
	out := p.fields(length)
	for range p.below(3) {
		out = append(out, oneOf(p.dice, field{":status", oneOf(p.dice, "", " ", "0") + strconv.Itoa(p.status())},
			field{":status", strconv.Itoa(p.status())}, field{"x-forwarded-for", vaultClient},
			field{":method", oneOf(p.dice, "DELETE", "HEAD", "GET", "CONNECT")}))
	}
	return out
}

// arrives checks a request that a backend of the tenant has received.
func (e *estate) arrives(method, target string, h http.Header) *part {
	p := e.partOf(h.Get("x-deal"), 0)
	switch {
	case strings.Contains(fmt.Sprint(target, h), secret):
		e.fails(nil, "the tenant gets a request for the bank: %s %s", method, target)
	case p == nil:
	case method != p.method && h.Get(":protocol") == "":
		e.fails(p.deal, "the backend gets the method %s", method)
	case lastAddress(h) != strangerAddress:
		e.fails(p.deal, "the backend gets X-Forwarded-For %q", h.Values("x-forwarded-for"))
	}
	return p
}

// spy reads what a backend gets after the head of a request, and reports any bytes of another tenant.
type spy struct{ *estate }

func (s spy) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(secret)) {
		s.fails(nil, "the tenant gets bytes for the bank: %.200q", b)
	}
	return len(b), nil
}

func (e *estate) serveHTTP1(conn net.Conn) {
	defer conn.Close()
	for in := bufio.NewReader(io.TeeReader(conn, spy{e})); ; {
		req, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		p := e.arrives(req.Method, req.RequestURI, req.Header)
		switch {
		case p == nil:
			return
		case p.rude:
			p.answersHTTP1(conn, req)
			if p.percent(50) {
				conn.SetDeadline(time.Now().Add(20 * time.Millisecond))
				io.Copy(io.Discard, in)
			}
			return
		case p.manner == flooding:
			p.floods(func(b []byte) error { _, err := conn.Write(b); return err }, "HTTP/1.1 200 OK\r\n\r\n")
			return
		}
		size, _ := io.Copy(io.Discard, req.Body)
		pieces := p.page(size)
		fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n", len(bytes.Join(pieces, nil)))
		for i := 0; i < len(pieces) && req.Method != http.MethodHead; i++ {
			p.dawdles()
			conn.Write(pieces[i])
		}
	}
}

// page returns the pieces of a well-formed response, which says how much of the request has arrived.
func (p *part) page(received int64) [][]byte {
	return [][]byte{fmt.Appendf(nil, "%d:", received), bytes.Repeat([]byte("p"), p.size), []byte(".")}
}

func (p *part) answersHTTP1(conn net.Conn, req *http.Request) {
	if p.percent(70) && req.Header.Get("upgrade") == "" {
		io.Copy(io.Discard, req.Body)
	}
	write := func(format string, args ...any) {
		text := fmt.Appendf(nil, format, args...)
		p.says("the backend writes %q", text)
		conn.Write(text)
		p.dawdles()
	}
	head := func(status int, fields []field) {
		text := ""
		for _, f := range fields {
			text += f.name + ": " + f.value + "\r\n"
		}
		write("HTTP/1.1 %d Any\r\n%s\r\n", status, text)
	}
	for p.percent(20) {
		head(oneOf(p.dice, 100, 102, 103, 103), p.fields(0))
	}
	body := p.content()
	if p.percent(30) {
		head(p.status(), append(p.fields(len(body)), field{"transfer-encoding", "chunked"}))
		write("%x\r\n%s\r\n", len(body), body)
		write("%s", oneOf(p.dice, "0\r\n\r\n", "0\r\ngrpc-status: 0\r\n\r\n", "0\r\n\r\n"+forgedResponse, ""))
		return
	}
	head(p.status(), p.fields(len(body)))
	write("%s", body)
}

// floodSize is far more than one exchange may make Envoy hold.
const floodSize = 256 << 20

// floods sends a head, and then pieces until their receiver fails or stalls.
func (p *part) floods(send func([]byte) error, head string) {
	piece, err := make([]byte, oneOf(p.dice, 16<<10, 1<<20, 4<<20)), error(nil)
	if head != "" {
		err = send([]byte(head))
	}
	p.says("floods with pieces of %d bytes", len(piece))
	for sent := 0; err == nil && sent < floodSize; sent += len(piece) {
		p.progress.Add(1)
		err = send(piece)
	}
}

// frameWriter is the side of an HTTP/2 connection that its streams share. It ignores windows, which are far larger than
// its responses.
type frameWriter struct {
	sync.Mutex
	frames *http2.Framer
}

func (w *frameWriter) headers(stream uint32, fields []field, end bool) {
	var block bytes.Buffer
	for _, f := range fields {
		hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: f.name, Value: f.value, Sensitive: true})
	}
	w.Lock()
	defer w.Unlock()
	w.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndStream: end,
		EndHeaders: true})
}

func (w *frameWriter) data(stream uint32, body []byte, end bool) {
	w.Lock()
	defer w.Unlock()
	for ; len(body) > 16<<10; body = body[16<<10:] {
		w.frames.WriteData(stream, false, body[:16<<10])
	}
	w.frames.WriteData(stream, end, body)
}

// serveHTTP2 is only for misbehaving servers, since a stream that breaks the protocol also ends the other streams of
// its connection.
func (e *estate) serveHTTP2(conn net.Conn) {
	defer conn.Close()
	in := bufio.NewReader(io.TeeReader(conn, spy{e}))
	in.Discard(len(http2.ClientPreface))
	w := &frameWriter{frames: http2.NewFramer(conn, in)}
	w.frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	w.frames.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 30})
	w.frames.WriteWindowUpdate(0, 1<<30)
	for {
		frame, err := w.frames.ReadFrame()
		if err != nil {
			return
		}
		if f, ok := frame.(*http2.MetaHeadersFrame); ok {
			h := http.Header{}
			for _, line := range f.Fields {
				h.Add(line.Name, line.Value)
			}
			if p := e.arrives(f.PseudoValue("method"), f.PseudoValue("path"), h); p != nil {
				go p.answersHTTP2(w, f.StreamID)
			}
		}
	}
}

func (p *part) answersHTTP2(w *frameWriter, stream uint32) {
	p.rude = true
	head := func(status int, fields []field, end bool) {
		p.says("the backend sends %d %.60q, end %t", status, fields, end)
		w.headers(stream, append([]field{{":status", strconv.Itoa(status)}}, fields...), end)
	}
	for p.percent(15) {
		head(oneOf(p.dice, 100, 103, 103, 199), p.fields(0), false)
		p.dawdles()
	}
	body := p.content()
	fields, ends := p.fields(len(body)), p.percent(20)
	// The next request on a connection depends on how a stream ends after its declared length. For a proxy, security.md
	// lists that as an exception. Any other client waits, or repeats its request.
	if (p.front.nginx || p.front.proxy) && !ends {
		fields = slices.DeleteFunc(fields, func(f field) bool { return f.name == "content-length" })
	}
	p.rude = p.front.nginx || p.front.proxy || !strings.Contains(fmt.Sprint(fields), "content-length")
	head(p.status(), fields, ends)
	if ends {
		return
	}
	p.dawdles()
	ends = p.percent(50)
	p.says("the backend sends %d bytes, end %t", len(body), ends)
	w.data(stream, body, ends)
	if ends {
		return
	}
	p.dawdles()
	if !p.rude || p.percent(70) {
		p.says("the backend sends trailers")
		w.headers(stream, []field{{"grpc-status", "0"}, {"grpc-message", "forged"}}, true)
		return
	}
	w.Lock()
	defer w.Unlock()
	w.frames.WriteRSTStream(stream, oneOf(p.dice, http2.ErrCodeNo, http2.ErrCodeCancel))
}
