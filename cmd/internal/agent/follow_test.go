package agent

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

func TestAgentLeavesOnlyASilentReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silent atomic.Bool
		server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
			if silent.Load() {
				<-s.Context().Done()
			}
			return status.Error(codes.Unimplemented, "no such service")
		}))
		lis := bufconn.Listen(1 << 16)
		go func() { _ = server.Serve(lis) }()
		defer server.Stop()
		conn, err := grpc.NewClient("passthrough:///replica", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return lis.DialContext(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		const well = 10*probeInterval + time.Second
		time.AfterFunc(well, func() { silent.Store(true) })
		began := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		cancelIfSilent(ctx, conn, cancel)
		if took := time.Since(began); took != 11*probeInterval+probeTimeout || ctx.Err() == nil {
			t.Errorf("it left after %v, with %v", took, ctx.Err())
		}
	})
}
