// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/fleetgate/fleetgate/xds"
)

// stream is a gRPC stream that has an HTTP/2 connection to itself, as Envoy opens it. It uses one goroutine, whereas a
// client of grpc-go uses five, and two buffers of 32 KiB.
type stream struct {
	conn     net.Conn
	framer   *http2.Framer
	message  *bytes.Buffer // the message that is being received; nil between messages
	received int64         // bytes since the last WINDOW_UPDATE

	mu            sync.Mutex
	out           []byte   // data that exceeds the server's flow-control windows
	window        [2]int64 // bytes that may be sent on the connection and on the stream
	initialWindow int64    // of the stream
	alive         bool     // a frame arrived since the last ping
	keepalive     *time.Timer
}

// The keepalive of Fleetgate's bootstrap, and parameters of HTTP/2.
const (
	keepaliveInterval = 5100 * time.Millisecond
	keepaliveTimeout  = 4 * time.Second
	defaultWindow     = 65535
	openWindow        = 1 << 30
	frameSize         = 16 << 10
	streamID          = 1
)

// headers is the header block that opens a DeltaAggregatedResources stream.
var headers = sync.OnceValue(func() []byte {
	var block bytes.Buffer
	enc := hpack.NewEncoder(&block)
	for _, h := range [][2]string{
		{":method", "POST"}, {":scheme", "https"},
		{":path", "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"},
		{":authority", "xds"}, {"te", "trailers"}, {"content-type", "application/grpc"}, {xds.DirectoryHeader, "true"},
	} {
		_ = enc.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]})
	}
	return block.Bytes()
})

// openStream sends the connection preface, the settings and the request headers.
func openStream(conn net.Conn) (*stream, error) {
	s := &stream{conn: conn, window: [2]int64{defaultWindow, defaultWindow}, initialWindow: defaultWindow, alive: true}
	var preface bytes.Buffer
	preface.WriteString(http2.ClientPreface)
	w := http2.NewFramer(&preface, nil)
	err := errors.Join(
		w.WriteSettings(
			http2.Setting{ID: http2.SettingInitialWindowSize, Val: openWindow},
			http2.Setting{ID: http2.SettingEnablePush}),
		w.WriteWindowUpdate(0, openWindow-defaultWindow),
		w.WriteHeaders(http2.HeadersFrameParam{StreamID: streamID, BlockFragment: headers(), EndHeaders: true}))
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(preface.Bytes()); err != nil {
		return nil, err
	}
	s.framer = http2.NewFramer(conn, conn)
	s.framer.SetReuseFrames()
	s.framer.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	s.keepalive = time.AfterFunc(keepaliveInterval, s.ping)
	return s, nil
}

func (s *stream) close() {
	s.keepalive.Stop()
	_ = s.conn.Close()
}

// ping runs when no frame has arrived for a while. It closes the connection if the last ping was not answered.
func (s *stream) ping() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.alive {
		_ = s.conn.Close()
		return
	}
	s.alive = false
	if s.framer.WritePing(false, [8]byte{1}) == nil {
		s.keepalive.Reset(keepaliveTimeout)
	}
}

// markAlive records that a frame arrived.
func (s *stream) markAlive() {
	if !s.alive {
		s.alive = true
		s.keepalive.Reset(keepaliveInterval)
	}
}

// send sends messages that already have gRPC's prefix. Data that exceeds the server's flow-control windows is sent when
// the server opens them.
func (s *stream) send(messages []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out = append(s.out, messages...)
	return s.flush()
}

func (s *stream) flush() error {
	for len(s.out) > 0 {
		n := min(int64(len(s.out)), s.window[0], s.window[1], frameSize)
		if n <= 0 {
			return nil
		}
		if err := s.framer.WriteData(streamID, false, s.out[:n]); err != nil {
			return err
		}
		s.window[0], s.window[1] = s.window[0]-n, s.window[1]-n
		s.out = s.out[n:]
	}
	s.out = nil
	return nil
}

// buffers pools memory for messages that are being received.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// receive calls handle for each message until the stream ends. The message is valid only during the call.
func (s *stream) receive(handle func(message []byte) error) error {
	for {
		frame, err := s.framer.ReadFrame()
		if err != nil {
			return err
		}
		if data, ok := frame.(*http2.DataFrame); ok {
			s.mu.Lock()
			s.markAlive()
			s.mu.Unlock()
			if err := s.data(data.Data(), handle); err != nil {
				return err
			}
			if data.StreamEnded() {
				return io.EOF
			}
			continue
		}
		if err := s.control(frame); err != nil {
			return err
		}
	}
}

// control handles all frames except DATA.
func (s *stream) control(frame http2.Frame) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.markAlive()
	switch f := frame.(type) {
	case *http2.SettingsFrame:
		if f.IsAck() {
			return nil
		}
		if size, ok := f.Value(http2.SettingInitialWindowSize); ok {
			s.window[1] += int64(size) - s.initialWindow
			s.initialWindow = int64(size)
		}
		return errors.Join(s.framer.WriteSettingsAck(), s.flush())
	case *http2.PingFrame:
		if !f.IsAck() {
			return s.framer.WritePing(true, f.Data)
		}
	case *http2.WindowUpdateFrame:
		s.window[min(f.StreamID, 1)] += int64(f.Increment)
		return s.flush()
	case *http2.MetaHeadersFrame:
		if f.StreamEnded() {
			return endOf(f)
		}
	case *http2.RSTStreamFrame:
		return fmt.Errorf("the server reset the stream: %s", f.ErrCode)
	case *http2.GoAwayFrame:
		if f.LastStreamID < streamID {
			return fmt.Errorf("the server refused the stream: %s", f.ErrCode)
		}
	}
	return nil
}

// endOf returns the status with which the server ended the stream.
func endOf(f *http2.MetaHeadersFrame) error {
	code, message := "", ""
	for _, h := range f.Fields {
		switch h.Name {
		case "grpc-status":
			code = h.Value
		case "grpc-message":
			message = h.Value
		}
	}
	return fmt.Errorf("the server ended the stream with code %s: %s", code, message)
}

// data assembles messages from the payload of DATA frames.
func (s *stream) data(b []byte, handle func([]byte) error) error {
	s.received += int64(len(b))
	if s.received > openWindow/2 {
		if err := s.openWindow(); err != nil {
			return err
		}
	}
	for len(b) > 0 {
		if s.message == nil {
			s.message = buffers.Get().(*bytes.Buffer)
		}
		n := min(len(b), s.incomplete())
		s.message.Write(b[:n])
		b = b[n:]
		if s.incomplete() > 0 {
			continue
		}
		err := handle(s.message.Bytes()[prefixSize:])
		s.message.Reset()
		buffers.Put(s.message)
		s.message = nil
		if err != nil {
			return err
		}
	}
	return nil
}

// prefixSize is the length of gRPC's message prefix: a compression flag and the length of the message.
const prefixSize = 5

// incomplete returns the number of bytes that are missing from the prefix or, once that is complete, from the message.
func (s *stream) incomplete() int {
	have := s.message.Len()
	if have < prefixSize {
		return prefixSize - have
	}
	return prefixSize + int(binary.BigEndian.Uint32(s.message.Bytes()[1:])) - have
}

// openWindow enlarges the server's flow-control windows by the number of bytes received.
func (s *stream) openWindow() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := uint32(s.received)
	s.received = 0
	return errors.Join(s.framer.WriteWindowUpdate(0, n), s.framer.WriteWindowUpdate(streamID, n))
}
