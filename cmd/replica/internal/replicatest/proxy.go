package replicatest

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"testing"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Identify implements xds.Config.Identify. It identifies every client as a proxy of the Gateway default/gw.
func Identify(*tls.ConnectionState) (xds.Identity, error) {
	return xds.Identity{Cluster: Cluster, Namespace: "default", Gateway: "gw", Proxy: "p"}, nil
}

// WatchListeners connects a fake proxy that subscribes to listeners. The returned function ACKs the next xDS response,
// and returns the listener names in it. The names of removed listeners have the prefix "-".
func WatchListeners(t *testing.T, s *xds.Server) (next func() []string) {
	t.Helper()
	answer := Asks(t, s, resource.Listener)
	return func() (out []string) {
		t.Helper()
		r := answer()
		for _, l := range r.Resources {
			out = append(out, l.Name)
		}
		for _, name := range r.RemovedResources {
			out = append(out, "-"+name)
		}
		slices.Sort(out)
		return out
	}
}

// Asks connects a fake proxy that subscribes to one resource type. The returned function waits for the next xDS
// response, ACKs it, and returns it.
func Asks(t *testing.T, s *xds.Server, ty resource.Type,
	names ...string) (next func() *discovery.DeltaDiscoveryResponse) {
	t.Helper()
	return Begins(t, s, ty, &discovery.DeltaDiscoveryRequest{ResourceNamesSubscribe: names})
}

// Begins is like Asks, for any first request.
func Begins(t *testing.T, s *xds.Server, ty resource.Type,
	first *discovery.DeltaDiscoveryRequest) (next func() *discovery.DeltaDiscoveryResponse) {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { _ = s.Serve(ctx, lis, nil); close(done) }()
	conn, err := grpc.NewClient(lis.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(); cancel(); <-done })
	stream, err := discovery.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		t.Fatal(err)
	}
	say := func(r *discovery.DeltaDiscoveryRequest) {
		r.TypeUrl = resource.URLs[ty]
		if err := stream.Send(r); err != nil {
			t.Fatal(err)
		}
	}
	say(first)
	return func() *discovery.DeltaDiscoveryResponse {
		t.Helper()
		r, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		say(&discovery.DeltaDiscoveryRequest{ResponseNonce: r.Nonce})
		return r
	}
}
