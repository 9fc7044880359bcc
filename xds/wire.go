package xds

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Field numbers of envoy.service.discovery.v3 and google.protobuf.Any.
const (
	requestNode = 1

	requestType, requestSubscribe, requestUnsubscribe, requestInitial, requestNonce, requestError = 2, 3, 4, 5, 6, 7
	responseSystemVersion, responseResources, responseType, responseNonce, responseRemoved        = 1, 2, 4, 5, 6
	responseControlPlane                                                                          = 7
)

// frameEntry returns a complete `resources` field of a DeltaDiscoveryResponse, including its tag. A response is a
// concatenation of such fields, so a resource is marshalled only once, whichever clients get it and whatever else is in
// the response.
func frameEntry(t resource.Type, r resource.Resource) mem.BufferSlice {
	length := 0
	for _, p := range r.Bytes {
		length += len(p)
	}
	any := appendString(nil, 1, resource.URLs[t])
	any = protowire.AppendVarint(protowire.AppendTag(any, 2, protowire.BytesType), uint64(length))
	body := appendString(nil, 1, r.Version)
	body = protowire.AppendVarint(protowire.AppendTag(body, 2, protowire.BytesType), uint64(len(any)+length))
	name := appendString(nil, 3, r.Name)
	head := protowire.AppendTag(nil, responseResources, protowire.BytesType)
	head = protowire.AppendVarint(head, uint64(len(body)+len(any)+length+len(name)))
	pieces := append(append([][]byte{slices.Concat(head, body, any)}, r.Bytes...), name)
	switch {
	case length > copyBelow:
	case t == resource.Route, t == resource.Extension:
		pieces = joinSmall(pieces)
	default:
		return mem.BufferSlice{mem.SliceBuffer(slices.Concat(pieces...))}
	}
	out := make(mem.BufferSlice, len(pieces))
	for i, p := range pieces {
		out[i] = mem.SliceBuffer(p)
	}
	return out
}

// copyBelow is the size in bytes up to which the pieces of a resource are copied into one buffer, which is cheaper than
// sending many buffers to each client.
const copyBelow = 64 << 10

// joinSmall joins the small pieces of a RouteConfiguration or a connection manager. It copies no others, because those
// of thousands of tenants may share them.
func joinSmall(pieces [][]byte) (out [][]byte) {
	isLarge := func(p []byte) bool { return len(p) > 2<<10 }
	for at := slices.IndexFunc(pieces, isLarge); at >= 0; at = slices.IndexFunc(pieces, isLarge) {
		if at > 0 {
			out = append(out, slices.Concat(pieces[:at]...))
		}
		out, pieces = append(out, pieces[at]), pieces[at+1:]
	}
	return append(out, slices.Concat(pieces...))
}

func appendString(b []byte, field protowire.Number, s string) []byte {
	return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), s)
}

// frame is an outgoing response: shared entries, followed by the fields that are specific to the stream.
type frame struct{ buffers mem.BufferSlice }

// tail returns all fields of a response except its resources.
func tail(typeURL, nonce, systemVersion, replica string, removed []string) mem.Buffer {
	size := len(typeURL) + len(nonce) + len(systemVersion) + len(replica) + 32
	for _, n := range removed {
		size += len(n) + 4
	}
	b := make([]byte, 0, size)
	if systemVersion != "" {
		b = appendString(b, responseSystemVersion, systemVersion)
	}
	b = appendString(b, responseType, typeURL)
	b = appendString(b, responseNonce, nonce)
	for _, n := range removed {
		b = appendString(b, responseRemoved, n)
	}
	if replica != "" {
		control := appendString(nil, 1, replica)
		b = protowire.AppendBytes(protowire.AppendTag(b, responseControlPlane, protowire.BytesType), control)
	}
	return mem.SliceBuffer(b)
}

// request holds the relevant fields of a DeltaDiscoveryRequest. The ID of the node is only shown to people: a client
// cannot choose its identity.
type request struct {
	node        string
	envoy       string // the version in the node
	typeURL     string
	subscribe   []string
	unsubscribe []string
	initial     []nameVersion
	nonce       string
	nack        bool
	message     string

	size    int           // bytes of the message
	handled chan struct{} // closed when the request was handled; nil = nothing waits for that
}

// listsNames reports whether a request does more than answer a response, or open a wildcard subscription.
func (r *request) listsNames() bool { return len(r.subscribe)+len(r.unsubscribe)+len(r.initial) > 0 }

type nameVersion struct{ name, version string }

var errWire = errors.New("malformed DeltaDiscoveryRequest")

// parseRequest parses a request. The strings in it share the memory of b.
func parseRequest(b string) (request, error) {
	r := request{size: len(b)}
	err := fields(b, func(n protowire.Number, v string) (err error) {
		if max(len(r.subscribe), len(r.unsubscribe), len(r.initial)) > maxListed {
			return fmt.Errorf("more than %d names in one request", maxListed)
		}
		switch n {
		case requestNode:
			r.node, _, _ = parsePair(v) // a node that cannot be read has no name
			r.envoy = versionOf(v)
		case requestType:
			r.typeURL, err = v, checkName(v)
		case requestSubscribe:
			r.subscribe, err = append(r.subscribe, v), checkName(v)
		case requestUnsubscribe:
			r.unsubscribe, err = append(r.unsubscribe, v), checkName(v)
		case requestInitial:
			var nv nameVersion
			nv.name, nv.version, err = parsePair(v)
			r.initial, err = append(r.initial, nv), cmp.Or(err, checkName(nv.name))
		case requestNonce:
			r.nonce = v
		case requestError:
			r.nack = true
			_, message, bad := parsePair(v) // google.rpc.Status: message is field 2, like a map entry's value
			r.message, err = printable(strings.TrimSpace(message)), bad
		}
		return err
	})
	return r, err
}

// checkName refuses the name of a resource or a type that a response could not repeat: protobuf's strings are UTF-8.
func checkName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("%w: a name is not UTF-8", errWire)
	}
	return nil
}

func parsePair(b string) (first, second string, err error) {
	err = fields(b, func(n protowire.Number, v string) error {
		switch n {
		case 1:
			first = v
		case 2:
			second = v
		}
		return nil
	})
	return first, second, err
}

// fields calls f for each length-delimited field of a message and skips all others.
func fields(b string, f func(protowire.Number, string) error) error {
	raw := []byte(b)
	for at := 0; at < len(raw); {
		num, typ, n := protowire.ConsumeTag(raw[at:])
		if n < 0 {
			return fmt.Errorf("%w: %w", errWire, protowire.ParseError(n))
		}
		at += n
		if n = protowire.ConsumeFieldValue(num, typ, raw[at:]); n < 0 {
			return fmt.Errorf("%w: %w", errWire, protowire.ParseError(n))
		}
		if typ == protowire.BytesType {
			v, _ := protowire.ConsumeBytes(raw[at:])
			if err := f(num, b[at+n-len(v):at+n]); err != nil {
				return err
			}
		}
		at += n
	}
	return nil
}

// codec sends frames as they are, parses requests by hand, and leaves all other messages to gRPC's own codec.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(proto.Name)} }

// Marshal implements encoding.CodecV2.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if f, ok := v.(*frame); ok {
		if n := f.buffers.Len(); n > math.MaxInt32 {
			return nil, fmt.Errorf("response of %d bytes does not fit into a gRPC message", n)
		}
		return f.buffers, nil
	}
	return c.CodecV2.Marshal(v)
}

// Unmarshal implements encoding.CodecV2.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	r, ok := v.(*request)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	var message strings.Builder
	message.Grow(data.Len())
	for _, b := range data {
		message.Write(b.ReadOnlyData())
	}
	parsed, err := parseRequest(message.String())
	if err == nil {
		*r = parsed
	}
	return err
}
