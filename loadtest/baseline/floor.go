// SPDX-License-Identifier: Apache-2.0

package baseline

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// floor writes the same prebuilt frames to every connection. It has no flow control, does not order the types, and
// ignores all requests except subscriptions. It is a lower bound for the cost of a server, not a server to use.
type floor struct {
	mu        sync.Mutex
	resources []*fleet.Resource
	all       [resource.NumTypes][]byte // frames with all resources of a type, for new subscriptions
	conns     map[*floorConn]bool
	nonce     int
}

// floorConn is the connection of one proxy.
type floorConn struct {
	net.Conn
	mu         sync.Mutex // serializes writes
	subscribed [resource.NumTypes]bool
}

func newFloor() *floor { return &floor{conns: map[*floorConn]bool{}} }

// prepare builds the frames with the new and changed resources, and those for proxies that connect later.
func (f *floor) prepare(resources []*fleet.Resource) (func() error, error) {
	f.nonce++
	var changed []byte
	var all [resource.NumTypes][]byte
	for t := range resource.NumTypes {
		ofType := slices.DeleteFunc(slices.Clone(resources), func(r *fleet.Resource) bool { return r.Type != t })
		news := slices.DeleteFunc(slices.Clone(ofType), func(r *fleet.Resource) bool {
			return slices.ContainsFunc(f.resources, func(old *fleet.Resource) bool {
				return old.Type == t && old.Name == r.Name && old.Version == r.Version
			})
		})
		var err error
		if all[t], err = frames(t, ofType, f.nonce); err != nil {
			return nil, err
		}
		if len(news) == 0 {
			continue
		}
		more, err := frames(t, news, f.nonce)
		if err != nil {
			return nil, err
		}
		changed = append(changed, more...)
	}
	return func() error {
		f.mu.Lock()
		f.resources, f.all = resources, all
		conns := make([]*floorConn, 0, len(f.conns))
		for c := range f.conns {
			conns = append(conns, c)
		}
		f.mu.Unlock()
		for _, c := range conns {
			c.write(changed)
		}
		return nil
	}, nil
}

// frames encodes a response as HTTP/2 DATA frames.
func frames(t resource.Type, resources []*fleet.Resource, nonce int) ([]byte, error) {
	r := &discovery.DeltaDiscoveryResponse{TypeUrl: resource.URLs[t], Nonce: strconv.Itoa(nonce)}
	for _, one := range resources {
		r.Resources = append(r.Resources, &discovery.Resource{
			Name: one.Name, Version: one.Version, Resource: &anypb.Any{TypeUrl: resource.URLs[t], Value: one.Bytes}})
	}
	message, err := proto.Marshal(r)
	if err != nil {
		return nil, err
	}
	message = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	var out bytes.Buffer
	w := http2.NewFramer(&out, nil)
	for part := range slices.Chunk(message, 16<<10) {
		if err := w.WriteData(1, false, part); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

func (f *floor) serve(lis net.Listener) {
	for {
		plain, err := lis.Accept()
		if err != nil {
			panic(err) // ends the process; the message is in its log
		}
		go f.handle(&floorConn{Conn: plain})
	}
}

func (c *floorConn) write(b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, _ = c.Write(b) // if the connection is broken, its reader fails too, and removes it
}

// handle serves one proxy until it disconnects.
func (f *floor) handle(c *floorConn) {
	defer func() {
		f.mu.Lock()
		delete(f.conns, c)
		f.mu.Unlock()
		_ = c.Close()
	}()
	if _, err := io.CopyN(io.Discard, c, int64(len(http2.ClientPreface))); err != nil {
		return
	}
	c.write(serverPreface())
	f.mu.Lock()
	f.conns[c] = true
	f.mu.Unlock()
	reader := http2.NewFramer(nil, c)
	var unparsed []byte
	for {
		frame, err := reader.ReadFrame()
		if err != nil {
			return
		}
		switch frame := frame.(type) {
		case *http2.PingFrame:
			var pong bytes.Buffer
			_ = http2.NewFramer(&pong, nil).WritePing(true, frame.Data)
			c.write(pong.Bytes())
		case *http2.DataFrame:
			unparsed = f.answer(c, append(unparsed, frame.Data()...))
		}
	}
}

// serverPreface returns the first frames that the server sends on every connection: settings with large windows for the
// proxy's requests, and the response headers of the stream.
func serverPreface() []byte {
	const room = 1 << 30
	var out, headers bytes.Buffer
	_ = hpack.NewEncoder(&headers).WriteField(hpack.HeaderField{Name: ":status", Value: "200"})
	w := http2.NewFramer(&out, nil)
	_ = w.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: room})
	_ = w.WriteSettingsAck()
	_ = w.WriteWindowUpdate(0, room)
	_ = w.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: headers.Bytes(), EndHeaders: true})
	return out.Bytes()
}

// answer parses requests and answers the subscriptions among them. It returns the incomplete rest of unparsed.
func (f *floor) answer(c *floorConn, unparsed []byte) []byte {
	for len(unparsed) >= 5 && len(unparsed) >= 5+int(binary.BigEndian.Uint32(unparsed[1:])) {
		size := 5 + int(binary.BigEndian.Uint32(unparsed[1:]))
		var q discovery.DeltaDiscoveryRequest
		if proto.Unmarshal(unparsed[5:size], &q) != nil {
			return nil
		}
		unparsed = unparsed[size:]
		if t, ok := resource.TypeOf(q.TypeUrl); ok && (!c.subscribed[t] || len(q.ResourceNamesSubscribe) > 0) {
			c.subscribed[t] = true
			f.mu.Lock()
			all := f.all[t]
			f.mu.Unlock()
			c.write(all) // a proxy drops what it has not subscribed to yet, such as the routes of an Extension
		}
	}
	return unparsed
}
