package xds

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// lagging is a server that cannot tell whether it is up to date, until the test says so.
type lagging struct {
	*Server
	caughtUp chan struct{}
	progress chan Confirmed // closed = everything is confirmed
}

func newLagging() lagging {
	l := lagging{caughtUp: make(chan struct{}), progress: make(chan Confirmed)}
	l.Server = plainServer(Config{Gate: true,
		WaitCaughtUp: func(ctx context.Context, _ string) error {
			select {
			case <-l.caughtUp:
			case <-ctx.Done():
			}
			return ctx.Err()
		},
		Confirm: func(_ context.Context, _ string, progress func(Confirmed)) {
			for c := range l.progress {
				progress(c)
			}
		}})
	return l
}

// TestReplayedLogReachesNoProxy: a proxy has the same versions as a replica, whose log then passes through older ones.
func TestReplayedLogReachesNoProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLagging()
		secret := func(version string) resource.Resource {
			return resource.Resource{Type: resource.Secret, Name: "s", Version: version, Bytes: [][]byte{{1}}}
		}
		full(l.Server)
		put(l.Server, 6, secret("1"))
		p := openPipe(t, l.Server)
		p.toServer <- reconnect(resource.Cluster, map[string]string{"a": "1"})
		p.toServer <- reconnect(resource.Endpoints, map[string]string{"a": "1"}, "a")
		p.toServer <- reconnect(resource.Listener, map[string]string{"l": "1"})
		p.toServer <- reconnect(resource.Route, map[string]string{"rc": "1"}, "rc")
		p.toServer <- reconnect(resource.Secret, map[string]string{"s": "1"}, "s")
		synctest.Wait()
		put(l.Server, 7, secret("old"), endpointsOf("a", "old", 81), routeOf("rc", "old", "a"),
			listenerOf("deleted since", "1", "rc", 81))
		synctest.Wait()
		p.silent()
		l.Endpoints(fleetName, []resource.Resource{endpointsOf("a", "current", 82)})
		p.expect(resource.Endpoints, "a")
		put(l.Server, 8, secret("new"), gone(resource.Listener, "deleted since"))
		synctest.Wait() // The secret would wait for an ACK that the server has not read yet.
		close(l.caughtUp)
		p.expect(resource.Secret, "s")
		p.expect(resource.Route, "rc")
	})
}

// TestUnknownVersionsWaitForConfirmation: a proxy may have endpoints that the log lacks, and routes that it has lost.
func TestUnknownVersionsWaitForConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLagging()
		close(l.caughtUp)
		full(l.Server)
		put(l.Server, 6, endpointsOf("b", "1", 80), endpointsOf("c", "1", 80))
		p := openPipe(t, l.Server)
		p.toServer <- reconnect(resource.Endpoints, map[string]string{"a": "2", "b": "2", "c": "2"}, "a", "b", "c")
		p.toServer <- reconnect(resource.Route, map[string]string{"rc": "2"}, "rc")
		synctest.Wait()
		p.silent()
		onlyA := func(parts resource.Parts) bool { return parts.Hash("a") != "" }
		l.progress <- Confirmed{Endpoints: onlyA}
		p.expect(resource.Endpoints, "a")
		synctest.Wait()
		l.Endpoints(fleetName, []resource.Resource{endpointsOf("a", "3", 81), endpointsOf("b", "held up", 81)})
		p.expect(resource.Endpoints, "a")
		l.progress <- Confirmed{Endpoints: onlyA, Others: true}
		p.expect(resource.Route, "rc")
		l.progress <- Confirmed{Endpoints: onlyA, Others: true, Overdue: true}
		p.expect(resource.Endpoints, "b")
		close(l.progress)
		p.expect(resource.Endpoints, "c")
	})
}
