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
	const period = probeInterval + minUrgentRetryInterval
	const well = 10*period + time.Second
	for name, c := range map[string]struct {
		misses []time.Duration // when requests begin to wait for credentials
		want   time.Duration
	}{
		"no request waits":        {nil, 10*period + probeInterval + probeTimeout},
		"before the next probe":   {[]time.Duration{well + 1}, well + 1 + urgentProbeTimeout},
		"during a probe":          {[]time.Duration{11 * period}, 11*period + urgentProbeTimeout},
		"while the replica works": {[]time.Duration{probeInterval - 1}, 10*period + probeInterval + probeTimeout - 1},
	} {
		t.Run(name, func(t *testing.T) { leaveSilentReplica(t, well, c.misses, c.want) })
	}
}

func leaveSilentReplica(t *testing.T, well time.Duration, misses []time.Duration, want time.Duration) {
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
		var all Credentials
		for _, at := range misses {
			time.AfterFunc(at, func() { _, _ = all.await(t.Context(), "new") })
		}
		time.AfterFunc(well, func() { silent.Store(true) })
		began := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		cancelIfSilent(ctx, conn, all.missingCredentialsSignal(), new(atomic.Uint64), cancel)
		if took := time.Since(began); took != want || ctx.Err() == nil {
			t.Errorf("it left after %v, with %v", took, ctx.Err())
		}
	})
}

func TestSilentReplicasDoNotHoldUpTheSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var closed atomic.Int32
		var asked atomic.Int32
		open := func(address string) candidateConn {
			switch address {
			case "silent":
				time.Sleep(connectTimeout)
				return failedCandidate(context.DeadlineExceeded)
			case "wrong":
				return failedCandidate(status.Error(codes.Aborted, "elsewhere"))
			case "slow":
				time.Sleep(connectTimeout - 1)
			}
			return candidateConn{func() (*replicaStream,
				error) {
				asked.Add(1)
				return &replicaStream{address: address}, nil
			},
				func() { closed.Add(1) }}
		}
		began := time.Now()
		l, err := openFirstAcceptedStream([]string{"silent", "wrong", "slow", "silent", "right"}, open)
		if took := time.Since(began); err != nil || l.address != "right" || took != 3*dialStagger {
			t.Errorf("found %v after %v: %v", l, took, err)
		}
		if l, err = openFirstAcceptedStream([]string{"wrong", "silent"}, open); l != nil ||
			status.Code(err) != codes.Aborted {
			t.Errorf("without the right one: %v, %v", l, err)
		}
		if l, err = openFirstAcceptedStream([]string{"slow", "wrong"}, open); err != nil || l.address != "slow" {
			t.Errorf("with a slow one: %v, %v", l, err)
		}
		if closed.Load() != 1 || asked.Load() != 2 {
			t.Errorf("%d connections were closed and %d used, but the one that came too late must only be closed",
				closed.Load(), asked.Load())
		}
	})
}

func TestSilentDNSDoesNotHoldUpTheSearch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer, delay := []string{"192.0.2.1", "192.0.2.2"}, time.Duration(0)
		r := replicaResolver{lookup: func(ctx context.Context, _ string) ([]string, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(delay):
				return answer, nil
			}
		}}
		expect := func(want string, within time.Duration) {
			t.Helper()
			began := time.Now()
			got := r.resolve(t.Context(), []string{"replicas:1"}, "192.0.2.1:1")
			if took := time.Since(began); len(got) != 2 || got[0] != want || took != within {
				t.Errorf("got %v after %v, want %s first, after %v", got, took, want, within)
			}
		}
		expect("192.0.2.2:1", 0)
		answer, delay = []string{"192.0.2.1", "192.0.2.3"}, maxStreamSkew
		expect("192.0.2.2:1", repeatLookupTimeout)
		time.Sleep(maxStreamSkew)
		synctest.Wait() // The lookup has read delay.
		delay = time.Hour
		for range 3 {
			expect("192.0.2.3:1", repeatLookupTimeout)
		}
	})
}
