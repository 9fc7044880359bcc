package xds

import (
	"bytes"
	"context"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// sinkhole is the stream of a client that accepts everything.
type sinkhole struct{ t testing.TB }

func (sinkhole) SetHeader(metadata.MD) error  { return nil }
func (sinkhole) SendHeader(metadata.MD) error { return nil }
func (sinkhole) SetTrailer(metadata.MD)       {}
func (sinkhole) Context() context.Context     { return context.Background() }
func (sinkhole) RecvMsg(any) error            { return context.Canceled }

// SendMsg decodes the message as a client would.
func (s sinkhole) SendMsg(m any) error {
	b, err := newCodec().Marshal(m)
	if err == nil {
		err = proto.Unmarshal(b.Materialize(), &discovery.DeltaDiscoveryResponse{})
	}
	if err != nil {
		s.t.Error(err)
	}
	return nil
}

// FuzzRequests sends arbitrary bytes as the requests of one stream, each with a length prefix. Whatever a proxy sends,
// the stream ends with an error at worst, and our parser reads the same as protobuf's own.
func FuzzRequests(f *testing.F) {
	say := func(all ...*discovery.DeltaDiscoveryRequest) (out []byte) {
		for _, r := range all {
			b, err := proto.Marshal(r)
			if err != nil {
				f.Fatal(err)
			}
			out = protowire.AppendBytes(out, b)
		}
		return out
	}
	rejected := &status.Status{Code: 13, Message: "no\x1b[2J"}
	for _, t := range resource.URLs {
		f.Add(say(&discovery.DeltaDiscoveryRequest{TypeUrl: t, Node: &corev3.Node{Id: "another", Cluster: "c/ns/other"},
			ResourceNamesSubscribe:  []string{"*", "a", "b"},
			InitialResourceVersions: map[string]string{"a": "1", "x": "9"}},
			&discovery.DeltaDiscoveryRequest{TypeUrl: t, ResponseNonce: "1", ErrorDetail: rejected},
			&discovery.DeltaDiscoveryRequest{TypeUrl: t, ResponseNonce: "2",
				ResourceNamesUnsubscribe: []string{"*", "a"}}))
	}
	f.Add(say(&discovery.DeltaDiscoveryRequest{TypeUrl: resource.URLs[resource.Cluster]},
		&discovery.DeltaDiscoveryRequest{TypeUrl: resource.URLs[resource.Listener]},
		&discovery.DeltaDiscoveryRequest{TypeUrl: resource.URLs[resource.Cluster], ResponseNonce: "1"},
		&discovery.DeltaDiscoveryRequest{TypeUrl: resource.URLs[resource.Route], ResourceNamesSubscribe: []string{"a"}},
		&discovery.DeltaDiscoveryRequest{TypeUrl: resource.URLs[resource.Route], ResponseNonce: "3",
			ErrorDetail: rejected}))
	held := say(&discovery.DeltaDiscoveryRequest{TypeUrl: resource.URLs[resource.Cluster],
		InitialResourceVersions: map[string]string{"?": "1"}})
	f.Add(bytes.Replace(held, []byte("?"), []byte{0x80}, 1)) // a name that is not UTF-8
	f.Fuzz(func(t *testing.T, data []byte) {
		srv := New(Config{Gate: true, Trial: func(string, resource.Type, string, map[string]string) (resource.Resource,
			bool) {
			return resource.Resource{}, false
		}})
		step := func(index uint64) {
			srv.Apply([]Update{{Fleet: fleetName, Index: index, Full: true, Resources: []resource.Resource{
				clusterOf("a", "1"), clusterOf("b", "1"), endpointsOf("a", "1", 80), listenerOf("a", "1", "a", 80),
				routeOf("a", "1", "a", "b")}}})
		}
		step(1)
		st, err := srv.join(Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: "p"}, sinkhole{t})
		if err != nil {
			t.Fatal(err)
		}
		defer srv.leave(st)
		for now := time.Now(); len(data) > 0; now = now.Add(time.Second) {
			b, n := protowire.ConsumeBytes(data)
			if n < 0 {
				return
			}
			data = data[n:]
			r, err := parseRequest(string(b))
			if theirs := new(discovery.DeltaDiscoveryRequest); err == nil && proto.Unmarshal(b, theirs) == nil {
				sameRequest(t, &r, theirs)
			}
			if err != nil || st.handle(&r, now) != nil || st.flush(now) != nil {
				return
			}
			step(2)
		}
		srv.Apply([]Update{{Fleet: fleetName, Index: 3, Deleted: true}})
		_ = st.flush(time.Now().Add(time.Hour))
	})
}

func sameRequest(t *testing.T, ours *request, theirs *discovery.DeltaDiscoveryRequest) {
	t.Helper()
	if ours.typeURL != theirs.TypeUrl || ours.nonce != theirs.ResponseNonce ||
		ours.nack != (theirs.ErrorDetail != nil) ||
		len(ours.subscribe) != len(theirs.ResourceNamesSubscribe) ||
		len(ours.unsubscribe) != len(theirs.ResourceNamesUnsubscribe) {
		t.Errorf("read %+v, protobuf reads %v", ours, theirs)
	}
}
