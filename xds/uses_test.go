package xds

import (
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestRemovingAClusterLooksOnlyAtOutdatedRoutes, however many routes the proxy has.
func TestRemovingAClusterLooksOnlyAtOutdatedRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true})
		put(s, 1, clusterOf("a", "1"), clusterOf("b", "1"), routeOf("rc", "1", "a"))
		names := []string{"rc"}
		for n := range 1000 {
			names = append(names, tenantName(n))
			put(s, 1, routeOf(tenantName(n), "1", "b"))
		}
		p := openCurrent(t, s)
		p.ask(resource.Cluster)
		p.expect(resource.Cluster, "a", "b")
		p.ask(resource.Listener)
		p.expect(resource.Listener)
		p.ask(resource.Route, names...)
		p.ack(p.next())
		synctest.Wait()

		put(s, 2, routeOf("rc", "2", "b"), gone(resource.Cluster, "a"))
		changed := p.next()
		p.silent()
		synctest.Wait()
		s.eachStream(func(st *stream) {
			if n := st.types[resource.Route].outdated.count(); n != 1 || st.table(resource.Route).isClusterReferenced(0) {
				t.Errorf("%d routes are looked at, or all of them", n)
			}
		})
		p.ack(changed)
		p.expect(resource.Cluster, "-a")
	})
}
