package xds

import (
	"crypto/tls"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// largeForms returns the other forms of a listener, and the one scope of the routes that have its name.
func largeForms(name, version string, initial bool) []resource.Resource {
	scope := resource.ScopeName(name, 0)
	scoped := listenerOf(name, version+resource.ScopedVersion, scope, 80)
	grown := listenerOf(name, version+resource.GrownVersion, scope, 80)
	scoped.Type, scoped.Initial, grown.Type = resource.ScopedListener, initial, resource.GrownListener
	return []resource.Resource{scoped, grown, routeOf(scope, "1"),
		{Type: resource.Scope, Name: scope, Version: "1", Bytes: [][]byte{{}}}}
}

func (p *peerOf) getsListener(name, version string) {
	p.t.Helper()
	if got := p.expect(resource.Listener, name).Resources[0].Version; got != version {
		p.t.Fatalf("got version %s, want %s", got, version)
	}
}

// TestClientsGrowWithTheirFleet also checks that clients keep their grown listeners on every replica until their turn
// comes.
func TestClientsGrowWithTheirFleet(t *testing.T) {
	s := plainServer(Config{Gate: true, GateTimeout: time.Nanosecond})
	connect := func(version string) *peerOf {
		p := openPipe(t, s)
		p.toServer <- reconnect(resource.Listener, map[string]string{"l": version})
		p.silent()
		return p
	}
	put(s, 1, listenerOf("l", "1", "l", 80))
	running, ahead := connect("1"), openPipe(t, s)
	put(s, 2, largeForms("l", "a", false)...)
	running.silent()
	connect("a-grown")

	put(s, 3, largeForms("l", "a", true)...)
	running.getsListener("l", "a-grown")
	ahead.toServer <- reconnect(resource.Listener, map[string]string{"l": "1"})
	ahead.getsListener("l", "a-grown")
	starting := openPipe(t, s)
	starting.ask(resource.Listener)
	starting.getsListener("l", "a-scoped")

	put(s, 4, largeForms("l", "b", false)...)
	running.getsListener("l", "b-grown")

	put(s, 5, gone(resource.ScopedListener, "l"), gone(resource.GrownListener, "l"))
	<-running.ended
	if status.Code(running.err) != codes.Unavailable {
		t.Fatalf("the stream ended with %v", running.err)
	}
}

// startPlain starts a proxy that has listeners with plain routes. It needs the clock of synctest.
func startPlain(t *testing.T, names ...string) (*Server, *peerOf) {
	s := plainServer(Config{Gate: true})
	for _, name := range names {
		put(s, 1, listenerOf(name, "1", name, 80), routeOf(name, "1"))
	}
	p := openPipe(t, s)
	p.ask(resource.Listener)
	p.expect(resource.Listener, names...)
	for _, name := range names {
		p.ask(resource.Route, name)
		p.expect(resource.Route, name)
	}
	time.Sleep(time.Minute)
	return s, p
}

// TestSecondListenerGrowsOnceItsRoutesAreLoaded: Envoy would put it into service at once. A listener without scoped
// routes need not wait, and does not count as the first.
func TestSecondListenerGrowsOnceItsRoutesAreLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := startPlain(t, "a", "b", "c")
		put(s, 2, append(append(largeForms("a", "1", true)[:2], largeForms("b", "x", true)...),
			largeForms("c", "x", true)...)...)
		first := p.next()
		if got := fmt.Sprint(said(first)); got != "[a b]" {
			t.Fatalf("got %s", got)
		}
		time.Sleep(time.Millisecond) // a subscription that is no later than the listeners would get the scopes twice
		p.ask(resource.Scope)
		p.ack(first)
		scopes := p.next()
		time.Sleep(5 * time.Second)
		p.ask(resource.Route, "b#0", "c#0")
		p.ack(scopes)
		routes := p.next()
		last := p.next()
		p.ack(routes)
		time.Sleep(5 * time.Second)
		for synctest.Wait(); len(p.toClient) > 0; synctest.Wait() {
			p.expect(resource.Scope, "b#0", "c#0") // see repeatScopes
		}
		p.ack(last)
		p.getsListener("c", "x-grown")
	})
}

// TestPlainRoutesOfAGrownClientGiveWay: they follow the scopes' routes, hold up none, and take a tenth of the time.
func TestPlainRoutesOfAGrownClientGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := startPlain(t, "l")
		put(s, 2, largeForms("l", "x", true)...)
		p.getsListener("l", "x-grown")
		p.ask(resource.Route, "l#0")
		p.expect(resource.Route, "l#0")
		change := func(index uint64) {
			put(s, index, routeOf("l", fmt.Sprint(index)), routeOf("l#0", fmt.Sprint(index)))
			p.expect(resource.Route, "l#0")
		}
		change(2)
		plain := p.next()
		time.Sleep(time.Minute) // one slow answer causes no pause
		p.ack(plain)
		synctest.Wait()
		start := time.Now()
		change(3)
		plain = p.next()
		change(4)
		if time.Since(start) > 0 {
			t.Errorf("two changes took %s", time.Since(start))
		}
		time.Sleep(time.Second)
		p.ack(plain)
		change(5)
		if r := settle(s); r.Acked != 3 || len(r.Waiting) != 1 || r.Waiting[0].Name != "l" {
			t.Errorf("reported %+v", r)
		}
		if r := p.expect(resource.Route, "l"); r.Resources[0].Version != "5" || time.Since(start) != 10*time.Second {
			t.Errorf("got version %s after %s", r.Resources[0].Version, time.Since(start))
		}
		if r := settle(s); r.Acked != 5 {
			t.Errorf("then reported %+v", r)
		}
	})
}

// TestGrownClientsGetScopedListenersOnce checks that clients switch only once, however often their fleet crosses the
// threshold, and wherever they reconnect.
func TestGrownClientsGetScopedListenersOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := startPlain(t, "l")
		put(s, 2, largeForms("l", "x", true)...)
		p.getsListener("l", "x-grown")
		p.ask(resource.Route, "l#0")
		p.expect(resource.Route, "l#0")
		put(s, 3, largeForms("l", "x", false)[:2]...)
		time.Sleep(5*time.Minute - time.Second)
		p.silent()
		if !settle(s).Grown {
			t.Error("the report does not say that the proxy has grown")
		}
		time.Sleep(10 * time.Minute)
		p.getsListener("l", "x-scoped")
		if r := settle(s); r.Grown || r.Acked != 3 {
			t.Errorf("then reported %+v", r)
		}

		put(s, 4, routeOf("l", "2"), routeOf("l#0", "2"))
		p.expect(resource.Route, "l#0")
		p.expect(resource.Route, "l") // Draining connections still get changes.

		moved := openPipe(t, s)
		moved.toServer <- reconnect(resource.Listener, map[string]string{"l": "x-scoped"})
		for i := range uint64(4) {
			put(s, 5+i, largeForms("l", "x", i%2 == 0)[:2]...)
			time.Sleep(time.Hour)
			p.silent()
			moved.silent()
		}
	})
}

// TestGrownClientsTakeTurns: proxies that arrive together, as from a replica of an earlier release, do not drain
// together.
func TestGrownClientsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const proxies = 40
		n := 0
		s := plainServer(Config{Identify: func(*tls.ConnectionState) (Identity, error) {
			n++
			return Identity{Cluster: "c", Namespace: "ns", Gateway: "gw", Proxy: fmt.Sprint("gw-", n)}, nil
		}})
		put(s, 1, append(largeForms("l", "x", true), listenerOf("l", "1", "l", 80))...)
		var waiting []*peerOf
		for range proxies {
			p := openPipe(t, s)
			p.toServer <- reconnect(resource.Listener, map[string]string{"l": "x-grown"})
			p.silent()
			waiting = append(waiting, p)
		}
		for minute := 1; minute <= 15; minute++ {
			time.Sleep(time.Minute)
			synctest.Wait()
			before := len(waiting)
			waiting = slices.DeleteFunc(waiting, func(p *peerOf) bool {
				if len(p.toClient) == 0 {
					return false
				}
				p.getsListener("l", "x-scoped")
				return true
			})
			if drained := before - len(waiting); drained > proxies/4 || drained > 0 && minute <= 5 {
				t.Errorf("%d proxies drain in minute %d", drained, minute)
			}
		}
		if len(waiting) > 0 {
			t.Errorf("%d proxies still have grown listeners", len(waiting))
		}
	})
}
