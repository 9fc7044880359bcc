// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/xds"
)

// serveTrafficQueries answers a replica's queries about Envoy's traffic until ctx ends. It returns early if the replica
// refuses the stream, as earlier Fleetgate releases do.
func (a *Agent) serveTrafficQueries(ctx context.Context, conn *grpc.ClientConn) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, xds.QuestionsMethod)
	if err != nil {
		return
	}
	for in := new(wrapperspb.BytesValue); stream.RecvMsg(in) == nil; {
		var q traffic.Query
		var answer traffic.Answer
		switch err := json.Unmarshal(in.Value, &q); {
		case err != nil:
		case q.Providers:
			if q.Fresh {
				a.recentTraffic.Refresh(time.Now())
			}
			if q.Reconnect && a.reconnect != nil {
				a.reconnect()
			}
			answer.Providers = append(a.providers.failures(), a.recentTraffic.Overloads(time.Now())...)
		default:
			answer = a.recentTraffic.Answer(q)
		}
		body, _ := json.Marshal(answer)            // cannot fail: only strings and finite numbers
		_ = stream.SendMsg(wrapperspb.Bytes(body)) // If this fails, the next RecvMsg fails too.
	}
}

// adminTransport returns a transport that connects to Envoy's admin socket.
func adminTransport(socket string) http.RoundTripper {
	connect := func(ctx context.Context, _, _ string) (net.Conn, error) { return dialSocket(ctx, socket) }
	return &http.Transport{DisableKeepAlives: true, DialContext: connect}
}

// dialSocket connects to a Unix socket. If the path is too long, it connects through a temporary symlink.
func dialSocket(ctx context.Context, path string) (net.Conn, error) {
	if len(path) <= maxSocketPathLength {
		return (&net.Dialer{}).DialContext(ctx, "unix", path)
	}
	target, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "fleetgate")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	link := filepath.Join(dir, "admin.sock")
	if err := atomicfile.Symlink(target, link); err != nil {
		return nil, err
	}
	return (&net.Dialer{}).DialContext(ctx, "unix", link)
}
