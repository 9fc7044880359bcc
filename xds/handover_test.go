package xds

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var elsewhere = Referral{Reason: "the disk is full", Patience: 4 * time.Second}

func (p *peerOf) referred() {
	p.t.Helper()
	<-p.ended
	if status.Code(p.err) != codes.Unavailable || len(p.toClient) > 0 {
		p.t.Fatalf("the stream ended with %v, after %d responses", p.err, len(p.toClient))
	}
}

// TestStartingProxyIsVetted: a proxy that has versions keeps them in any case, so only one without is checked.
func TestStartingProxyIsVetted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Refer: func(context.Context) Referral { return elsewhere }})
		full(s)
		running := openPipe(t, s)
		running.toServer <- reconnect(resource.Cluster, map[string]string{"a": "0"})
		running.expect(resource.Cluster, "a")
		for range 4 {
			starting := openPipe(t, s)
			starting.ask(resource.Cluster)
			starting.referred()
			time.Sleep(time.Second)
		}
		persistent := openPipe(t, s)
		persistent.ask(resource.Cluster)
		persistent.expect(resource.Cluster, "a")
	})
}

// A referral without patience says nothing about the replica's data. So a starting proxy is still vetted, and an
// admitted proxy still stays for a while.
func TestReferralWithoutPatienceDoesNotVet(t *testing.T) {
	for refusals, check := range map[int]Referral{1: {}, 4: elsewhere} {
		synctest.Test(t, func(t *testing.T) {
			unheard := Referral{Reason: "the leader cannot be called"}
			s := plainServer(Config{Refer: func(context.Context) Referral { return check }})
			full(s)
			s.HandOver(unheard)
			for i := range refusals {
				p := openPipe(t, s)
				if i > 0 {
					p.ask(resource.Cluster)
				}
				synctest.Wait()
				if s.Stats().Streams > 0 {
					t.Fatalf("attempt %d is admitted", i+1)
				}
				p.referred()
				time.Sleep(time.Second)
			}
			p := openPipe(t, s)
			p.ask(resource.Cluster)
			p.expect(resource.Cluster, "a")
			s.HandOver(unheard)
			synctest.Wait()
			if s.Stats().Streams != 1 {
				t.Error("the proxy is sent away again at once")
			}
		})
	}
}

// TestProxyVisitsBeforeItSearches also checks that a proxy visits only once, and that a starting proxy does not visit.
func TestProxyVisitsBeforeItSearches(t *testing.T) {
	for _, starts := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			unsure := Referral{Reason: "no leader", Patience: 4 * time.Second, Visit: true}
			s := plainServer(Config{Refer: func(context.Context) Referral { return unsure }})
			full(s)
			s.HandOver(unsure)
			p := openPipe(t, s)
			if starts {
				p.ask(resource.Cluster)
			} else {
				synctest.Wait()
				s.HandOver(unsure)
				p.toServer <- reconnect(resource.Cluster, map[string]string{"a": "0"})
				p.expect(resource.Cluster, "a")
				time.Sleep(visitDuration)
				s.HandOver(unsure)
			}
			p.referred()
			openPipe(t, s).referred()
		})
	}
}

func TestProxyWithoutAnotherReplicaStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Refer: func(context.Context) Referral { return elsewhere },
			Stays: func(Identity) bool { return true }})
		full(s)
		for range 2 {
			p := openPipe(t, s)
			p.ask(resource.Cluster)
			p.expect(resource.Cluster, "a")
			s.HandOver(elsewhere)
			p.silent()
		}
	})
}

func TestShedProxyIsSentNothingAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stays atomic.Bool
		s := plainServer(Config{Stays: func(Identity) bool { return stays.Load() }})
		full(s)
		p := openPipe(t, s)
		p.ask(resource.Cluster)
		version := p.expect(resource.Cluster, "a").Resources[0].Version
		stays.Store(true)
		if s.Shed(1) != 0 {
			t.Error("a proxy without another replica was sent away")
		}
		stays.Store(false)
		if s.Shed(0) != 0 || s.Shed(2) != 1 {
			t.Error("not exactly one proxy was sent away")
		}
		p.referred()
		sent, back := s.Stats().Resources, openPipe(t, s)
		back.toServer <- reconnect(resource.Cluster, map[string]string{"a": version})
		synctest.Wait()
		if s.Stats().Streams != 1 || s.Stats().Resources != sent {
			t.Errorf("after it came back: %+v", s.Stats())
		}
	})
}

// TestProxyThatFindsNoBetterReplicaSettles plays a day in which a proxy comes back after random pauses.
func TestProxyThatFindsNoBetterReplicaSettles(t *testing.T) {
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 0))
		referral := Referral{Reason: "behind", Patience: time.Duration(1+r.IntN(15)) * time.Second}
		var h handover
		key, now := proxyKey{"f", "p"}, time.Now()
		var back, left time.Time // zero back = it is connected
		var away time.Duration
		searches := 0
		for end := now.Add(24 * time.Hour); now.Before(end); now = now.Add(time.Second) {
			h.update(referral, now)
			switch pause := time.Duration(r.IntN(10)) * time.Second; {
			case back.IsZero() && h.shouldEndStream(key, referral, now):
				back, left = now.Add(pause), now
				searches++
			case back.IsZero() || now.Before(back):
			case h.shouldRefuse(key, referral, now):
				back = now.Add(pause)
			default:
				if took := now.Sub(left); took > referral.Patience+10*time.Second ||
					searches == 1 && took < referral.Patience {
					t.Fatalf("seed %d: search %d took %v, with a patience of %v", seed, searches, took, referral.Patience)
				}
				back, away = time.Time{}, away+now.Sub(left)
			}
		}
		if most := int(24*time.Hour/maxStayDuration) + 7; searches > most || searches < most*9/10 || away > time.Hour/2 {
			t.Fatalf("seed %d: %d searches, which took %v", seed, searches, away)
		}
	}
}

func TestSettledProxyLeavesOnceABetterReplicaIsKnown(t *testing.T) {
	var h handover
	key, now := proxyKey{"f", "p"}, time.Now()
	if !h.shouldEndStream(key, elsewhere, now) || h.shouldRefuse(key, elsewhere, now.Add(5*time.Second)) {
		t.Fatal("it did not settle")
	}
	now = now.Add(6 * time.Second)
	certain := Referral{Reason: "others are current", Patience: time.Minute}
	if h.shouldEndStream(key, elsewhere, now) || !h.shouldEndStream(key, certain, now) ||
		!h.shouldRefuse(key, certain, now.Add(5*time.Second)) {
		t.Error("a stronger referral must begin a whole search, and only that")
	}
}

// balance forwards each connection to the address that is in target at that time.
func balance(t *testing.T, target *atomic.Value) string {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = lis.Close() })
	pass := func(to, from net.Conn) { _, _ = io.Copy(to, from); _ = to.Close() }
	go func() {
		for {
			client, err := lis.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", target.Load().(string))
			if err != nil {
				_ = client.Close()
				continue
			}
			go pass(client, server)
			go pass(server, client)
		}
	}()
	return lis.Addr().String()
}

// TestRealEnvoyIsHandedOverBehindALoadBalancer: with one address, Envoy would open its next stream on the same
// connection. No request may fail meanwhile.
func TestRealEnvoyIsHandedOverBehindALoadBalancer(t *testing.T) {
	a := newAuthority(t)
	config, secure := Config{Gate: true, GateTimeout: time.Minute}, a.serverTLS()
	sick, well := newWorld(t, config, secure), newWorld(t, config, secure)
	one, two, port := backend(t, "one"), backend(t, "two"), uint32(freeport.Take(t))
	for _, w := range []*world{sick, well} {
		w.apply(7, clusterOf("a", "1"), endpointsOf("a", "1", one), listenerOf("l", "1", "rc", port),
			routeOf("rc", "1", "a"))
	}
	well.apply(8, endpointsOf("a", "2", two))
	var target atomic.Value
	target.Store(sick.addr)
	startEnvoy(t, &world{addr: balance(t, &target)}, a, Identity{Cluster: "c", Namespace: "ns", Gateway: "gw",
		Proxy: "pod-1"})
	sick.await("pod-1", "the first configuration", func(r Report) bool { return r.Acked == 7 })
	get(t, port)
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() { done <- load(port, stop) }()
	target.Store(well.addr)
	sick.srv.HandOver(Referral{Reason: "the disk is full", Patience: time.Hour})
	well.await("pod-1", "the newer endpoints", func(r Report) bool { return r.Acked == 8 })
	close(stop)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}
