// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"encoding/binary"
	"fmt"
	"hash/maphash"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Field numbers of envoy.service.discovery.v3.
const (
	requestNode, requestType, requestSubscribe, requestUnsubscribe = 1, 2, 3, 4
	requestVersions, requestNonce, requestError                    = 5, 6, 7

	responseResources, responseType, responseNonce, responseRemoved = 2, 4, 5, 6

	resourceVersion, resourceAny, resourceName = 1, 2, 3
)

// response is a DeltaDiscoveryResponse with undecoded resources, which share memory with the message.
type response struct {
	typ       resource.Type
	resources [][]byte
	removed   []string
	nonce     string
	key       uint64 // hash of everything except the nonce
}

// seed is the same for all hashes of this process, so that they can be compared.
var seed = maphash.MakeSeed()

func hashOf(b []byte) uint64     { return maphash.Bytes(seed, b) }
func hashString(s string) uint64 { return maphash.String(seed, s) }
func mix(a, b uint64) uint64     { return (a ^ b*0x9e3779b97f4a7c15) * 0xff51afd7ed558ccd }

func parseResponse(message []byte) (response, error) {
	r := response{}
	url := ""
	err := fields(message, func(n protowire.Number, v []byte) {
		switch n {
		case responseResources:
			r.resources = append(r.resources, v)
			r.key = mix(r.key, hashOf(v))
		case responseType:
			url = string(v)
		case responseNonce:
			r.nonce = string(v)
		case responseRemoved:
			r.removed = append(r.removed, string(v))
			r.key = mix(r.key+1, hashOf(v))
		}
	})
	if err != nil {
		return r, err
	}
	t, ok := resource.TypeOf(url)
	if !ok {
		return r, fmt.Errorf("response of type %q, to which no proxy subscribed", url)
	}
	r.typ, r.key = t, mix(r.key, uint64(t))
	return r, nil
}

// fields calls f for each length-delimited field of a message.
func fields(b []byte, f func(protowire.Number, []byte)) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("malformed message: %w", protowire.ParseError(n))
		}
		b = b[n:]
		if n = protowire.ConsumeFieldValue(num, typ, b); n < 0 {
			return fmt.Errorf("malformed message: %w", protowire.ParseError(n))
		}
		if typ == protowire.BytesType {
			v, _ := protowire.ConsumeBytes(b)
			f(num, v)
		}
		b = b[n:]
	}
	return nil
}

// request is a DeltaDiscoveryRequest that changes subscriptions.
type request struct {
	typ                    resource.Type
	subscribe, unsubscribe []string
	versions               map[string]string
}

// asSent returns the requests in which Envoy sends a change of its subscriptions. It batches those of all types but
// Extensions, which it asks for one by one.
func (r request) asSent() (out []request) {
	if r.typ != resource.Extension {
		return []request{r}
	}
	for _, name := range r.subscribe {
		out = append(out, request{typ: r.typ, subscribe: []string{name}})
	}
	for _, name := range r.unsubscribe {
		out = append(out, request{typ: r.typ, unsubscribe: []string{name}})
	}
	return out
}

func (r request) marshal() []byte {
	b := appendText(nil, requestType, resource.URLs[r.typ])
	for _, name := range r.subscribe {
		b = appendText(b, requestSubscribe, name)
	}
	for _, name := range r.unsubscribe {
		b = appendText(b, requestUnsubscribe, name)
	}
	for name, version := range r.versions {
		b = appendText(b, requestVersions, string(appendText(appendText(nil, 1, name), 2, version)))
	}
	return b
}

// ack returns an ACK, or a NACK if reason is not empty.
func ack(t resource.Type, nonce, reason string) []byte {
	b := appendText(nil, requestType, resource.URLs[t])
	b = appendText(b, requestNonce, nonce)
	if reason != "" {
		const internal = 13
		status := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), internal)
		b = appendText(b, requestError, string(appendText(status, 2, reason)))
	}
	return b
}

func appendText(b []byte, field protowire.Number, s string) []byte {
	return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), s)
}

// appendMessage appends a message with gRPC's prefix.
func appendMessage(b, message []byte) []byte {
	return append(binary.BigEndian.AppendUint32(append(b, 0), uint32(len(message))), message...)
}
