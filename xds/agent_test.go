package xds

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/xds/resource"
)

const users, apiKeys = "c/ns/AccessPolicy:a:users", "c/ns/AccessPolicy:b:keys"

func secretOf(name, version string) resource.Resource {
	return resource.Resource{Type: resource.Secret, Name: name, Version: version, Bytes: [][]byte{{1}}}
}

// openWithAgent opens the stream of a proxy that has an agent.
func openWithAgent(t *testing.T, s *Server) *peerOf {
	p := &peerOf{t, newPipe()}
	p.ctx = metadata.NewIncomingContext(p.ctx, metadata.Pairs(agentHeader, "true"))
	ours(s)(p.pipe)
	t.Cleanup(func() { p.cancel(); <-p.ended })
	synctest.Wait()
	return p
}

func openAgent(t *testing.T, s *Server, versions map[string]string) *peerOf {
	p := &peerOf{t, newPipe()}
	go func() { defer close(p.ended); p.err = sds{server: s}.DeltaSecrets(p.pipe) }()
	t.Cleanup(func() { p.cancel(); <-p.ended })
	p.toServer <- reconnect(resource.Secret, versions)
	synctest.Wait()
	return p
}

// settledReport returns the report on the only proxy, once no timer holds it back.
func settledReport(t *testing.T, s *Server) Report {
	t.Helper()
	time.Sleep(3 * time.Second)
	all := s.Proxies()
	if len(all) != 1 || len(s.Credentials()) != 1 || s.Stats().Streams != 1 {
		t.Fatalf("want one proxy, got %+v and %+v", all, s.Credentials())
	}
	return all[0]
}

// TestAckWaitsForTheAgent: the agent gets credentials and no certificates, and counts as a part of its proxy.
func TestAckWaitsForTheAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true, MaxProxies: 1, MaxStreams: 1})
		put(s, 5, listenerOf("l", "1", "rc", 80), secretOf("c/ns/certificate", "1"), secretOf(users, "1"))
		envoy := openWithAgent(t, s)
		envoy.ask(resource.Listener)
		envoy.silent() // it must not become ready yet
		agent := openAgent(t, s, nil)
		agent.expect(resource.Secret, users)
		envoy.expect(resource.Listener, "l")
		acked := func(want uint64, waiting int) {
			t.Helper()
			if r := settledReport(t, s); r.Acked != want || len(r.Waiting) != waiting {
				t.Fatalf("want %d and %d exceptions, got %+v", want, waiting, r)
			}
		}
		acked(5, 0)

		put(s, 6, secretOf("c/ns/certificate", "2"))
		acked(6, 0)
		put(s, 7, secretOf(users, "2"))
		put(s, 8)
		rotated := agent.next()
		acked(6, 1)
		agent.ack(rotated)
		acked(8, 0)

		agent.cancel()
		<-agent.ended
		put(s, 9)
		acked(9, 0)
		put(s, 10, gone(resource.Secret, users), secretOf(apiKeys, "1"))
		time.Sleep(time.Second)
		if r := s.Proxies()[0]; r.Acked != 9 {
			t.Fatalf("without its agent, the proxy has acknowledged %d, want 9", r.Acked)
		}
		agent = openAgent(t, s, map[string]string{users: "2"})
		agent.expect(resource.Secret, apiKeys)
		agent.expect(resource.Secret, "-"+users)
		acked(10, 0)
	})
}

// routeWithCredentials returns a server whose Envoy has the route "rc", and whose agent has the credentials of users.
func routeWithCredentials(t *testing.T) (*Server, *peerOf, *peerOf) {
	t.Helper()
	s := plainServer(Config{Gate: true})
	put(s, 5, routeOf("rc", "1"), secretOf(users, "0"))
	envoy := openWithAgent(t, s)
	agent := openAgent(t, s, nil)
	agent.expect(resource.Secret, users)
	envoy.ask(resource.Route, "rc")
	envoy.expect(resource.Route, "rc")
	return s, envoy, agent
}

// TestRoutesWaitForTheAgent: Envoy never runs a route whose credentials a working agent lacks.
func TestRoutesWaitForTheAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, envoy, agent := routeWithCredentials(t)

		began := time.Now()
		put(s, 6, routeOf("rc", "2"), secretOf(users, "1"))
		credentials := agent.next()
		synctest.Wait()
		if len(envoy.toClient) > 0 {
			t.Fatalf("before the agent's ACK, Envoy got %v", envoy.next())
		}
		agent.ack(credentials)
		envoy.expect(resource.Route, "rc")
		if waited := time.Since(began); waited >= time.Second {
			t.Errorf("the route has waited %v for an agent that answers", waited)
		}

		began = time.Now()
		put(s, 7, routeOf("rc", "3"), secretOf(apiKeys, "1"))
		envoy.expect(resource.Route, "rc")
		put(s, 8, routeOf("rc", "4"), secretOf(users, "2"))
		envoy.expect(resource.Route, "rc")
		if waited := time.Since(began); waited < 2*time.Second || waited >= 3*time.Second {
			t.Errorf("two routes have waited %v for an agent that hangs", waited)
		}
	})
}

// TestProxyFollowsAnAgentThatCannotReturn: Envoy is sent away once, in place of a route that its agent cannot serve.
func TestProxyFollowsAnAgentThatCannotReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, envoy, agent := routeWithCredentials(t)
		synctest.Wait()
		agent.cancel()
		<-agent.ended

		put(s, 6, routeOf("rc", "2"), secretOf(apiKeys, "1"))
		<-envoy.ended
		synctest.Wait()
		if status.Code(envoy.err) != codes.Unavailable || len(envoy.toClient) > 0 {
			t.Fatalf("the stream has ended with %v, after %d responses", envoy.err, len(envoy.toClient))
		}
		envoy.cancel()
		envoy = openWithAgent(t, s)
		envoy.ask(resource.Route, "rc")
		envoy.expect(resource.Route, "rc")
		if r := settledReport(t, s); len(r.Waiting) != 1 || s.Stats().Referrals != 1 {
			t.Errorf("after %d referrals, the report is %+v; want one, and a late agent", s.Stats().Referrals, r)
		}
	})
}

// TestProxyFollowsAnAgentThatLeavesLate: a dead stream can end long after the change that the agent has missed.
func TestProxyFollowsAnAgentThatLeavesLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _, agent := routeWithCredentials(t)

		put(s, 6, secretOf(users, "1"))
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := s.Stats().Referrals; n != 0 {
			t.Fatalf("%d referrals while the agent's stream is open", n)
		}
		agent.cancel()
		<-agent.ended
		synctest.Wait()
		if n := s.Stats().Referrals; n != 1 {
			t.Errorf("%d referrals after the agent has left, want 1", n)
		}
	})
}

// TestCredentialsOutlastTheirRoutes: the agent keeps deleted credentials until Envoy has the routes without them, or
// for 2 s.
func TestCredentialsOutlastTheirRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true})
		put(s, 5, listenerOf("l", "1", "rc", 80), routeOf("rc", "1"), secretOf(users, "1"), secretOf(apiKeys, "1"))
		envoy := openWithAgent(t, s)
		agent := openAgent(t, s, nil)
		agent.expect(resource.Secret, users, apiKeys)
		envoy.ask(resource.Listener)
		envoy.expect(resource.Listener, "l")
		envoy.ask(resource.Route, "rc")
		envoy.expect(resource.Route, "rc")
		synctest.Wait()

		began := time.Now()
		put(s, 6, routeOf("rc", "2"), gone(resource.Secret, users))
		routes := envoy.next()
		synctest.Wait()
		if len(agent.toClient) > 0 {
			t.Fatalf("before Envoy's ACK, the agent got %v", agent.next())
		}
		envoy.ack(routes)
		agent.expect(resource.Secret, "-"+users)
		if waited := time.Since(began); waited >= time.Second {
			t.Errorf("the deletion has taken %v", waited)
		}

		synctest.Wait()
		began = time.Now()
		put(s, 7, routeOf("rc", "3"), gone(resource.Secret, apiKeys))
		routes = envoy.next()
		deletion := agent.next()
		if waited := time.Since(began); waited != 2*time.Second || !slices.Equal(said(deletion), []string{"-" + apiKeys}) {
			t.Errorf("while Envoy does not answer, the agent gets %v after %v", deletion, waited)
		}
		envoy.ack(routes)
		if r := settledReport(t, s); r.Acked != 6 {
			t.Errorf("before the agent's ACK: %+v", r)
		}
		agent.ack(deletion)
		if r := settledReport(t, s); r.Acked != 7 {
			t.Errorf("after the agent's ACK: %+v", r)
		}
	})
}

// TestReconnectedStreamsKeepTheirOrder: after a long election, the agent may learn last that its replica is current.
// If the quorum is lost again, the agent may wait a long time.
func TestReconnectedStreamsKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		current := make(chan struct{})
		s := plainServer(Config{Gate: true, WaitCaughtUp: func(context.Context, string) error { <-current; return nil }})
		put(s, 5, routeOf("rc", "2"), secretOf(apiKeys, "1"))
		envoy := openWithAgent(t, s)
		envoy.toServer <- reconnect(resource.Route, map[string]string{"rc": "1"}, "rc")
		synctest.Wait()
		agent := openAgent(t, s, map[string]string{users: "1"})
		time.Sleep(5 * time.Second)
		current <- struct{}{}
		time.Sleep(time.Minute)
		if len(envoy.toClient) > 0 {
			t.Fatalf("before the agent had the credentials, Envoy got %v", envoy.next())
		}
		current <- struct{}{}
		agent.expect(resource.Secret, apiKeys)
		routes := envoy.next()
		synctest.Wait()
		if len(agent.toClient) > 0 {
			t.Fatalf("before Envoy's ACK, the agent got %v", agent.next())
		}
		envoy.ack(routes)
		agent.expect(resource.Secret, "-"+users)
	})
}

// TestProxiesWaitForNoAgentInVain: not without one, not without credentials, and not for ever to start.
func TestProxiesWaitForNoAgentInVain(t *testing.T) {
	for _, c := range []struct {
		secret string
		agent  bool
		acked  uint64
	}{{users, false, 5}, {"c/ns/certificate", true, 5}, {users, true, 0}} {
		synctest.Test(t, func(t *testing.T) {
			s := plainServer(Config{})
			put(s, 5, listenerOf("l", "1", "rc", 80), secretOf(c.secret, "1"))
			open := func(t *testing.T, s *Server) *peerOf { return openPipe(t, s) }
			if c.agent {
				open = openWithAgent
			}
			envoy, began := open(t, s), time.Now()
			envoy.ask(resource.Listener)
			envoy.expect(resource.Listener, "l")
			if waited, r := time.Since(began), settledReport(t, s); r.Acked != c.acked ||
				(waited > 0) != (c.acked == 0) {
				t.Errorf("%+v: waited %v for %+v", c, waited, r)
			}
		})
	}
}

// TestAgentFollowsItsProxy: whenever this replica's stream is not the proxy's current one, the agent must look again.
func TestAgentFollowsItsProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{})
		sentAway := func(agent *peerOf) {
			t.Helper()
			<-agent.ended
			if status.Code(agent.err) != codes.Aborted {
				t.Fatal(agent.err)
			}
		}
		sentAway(openAgent(t, s, nil))
		openWithAgent(t, s)
		first, second := openAgent(t, s, nil), openAgent(t, s, nil)
		sentAway(first)
		envoy := openWithAgent(t, s)
		sentAway(second)
		third := openAgent(t, s, nil)
		third.silent()
		envoy.cancel()
		sentAway(third)
	})
}

// TestAgentNeverGoesBack: a replica that is behind neither replaces credentials nor brings back deleted ones.
func TestAgentNeverGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLagging()
		close(l.progress)
		put(l.Server, 5, secretOf(users, "old"), secretOf(apiKeys, "deleted since"))
		openWithAgent(t, l.Server)
		agent := openAgent(t, l.Server, map[string]string{users: "new"})
		put(l.Server, 6, secretOf(users, "newest"), gone(resource.Secret, apiKeys))
		synctest.Wait()
		if len(agent.toClient) > 0 {
			t.Fatalf("got %v", agent.next())
		}
		close(l.caughtUp)
		if r := agent.next(); !slices.Equal(said(r), []string{users}) || r.Resources[0].Version != "newest" {
			t.Errorf("got %v", r)
		}
	})
}
