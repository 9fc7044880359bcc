// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestFrontsOutlastTheirStreams deletes one front, and has the proxy bring another from an earlier stream.
func TestFrontsOutlastTheirStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, known, stray := plainServer(Config{Gate: true}), resource.FrontName("a"), resource.FrontName("b")
		put(s, 5, clusterOf("a", "1"), clusterOf(known, "1"))
		p := openPipe(t, s)
		p.toServer <- reconnect(resource.Cluster, map[string]string{"b": "1", stray: "1"})
		p.expect(resource.Cluster, known, "a")
		p.expect(resource.Cluster, "-b")
		put(s, 6, gone(resource.Cluster, "a"), gone(resource.Cluster, known))
		p.expect(resource.Cluster, "-a")
		time.Sleep(longestDrain - 50*time.Second)
		p.silent()
		p.expect(resource.Cluster, "-"+stray)
		p.expect(resource.Cluster, "-"+known)
	})
}

func TestAClusterLingersUntilItIsRemovedAgainOrItsTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lingering := func(name string) resource.Resource {
			return resource.Resource{Type: resource.Cluster, Name: name, Lingers: true}
		}
		s := plainServer(Config{Gate: true, Linger: time.Hour})
		put(s, 5, clusterOf("a", "1"), clusterOf("b", "1"), clusterOf("c", "1"))
		p := openPipe(t, s)
		p.toServer <- reconnect(resource.Cluster, nil)
		p.expect(resource.Cluster, "a", "b", "c")
		put(s, 6, lingering("a"))
		time.Sleep(time.Hour - time.Second)
		p.silent()
		p.expect(resource.Cluster, "-a")

		put(s, 7, lingering("b"), lingering("c"))
		p.silent()
		put(s, 8, gone(resource.Cluster, "b"))
		p.expect(resource.Cluster, "-b")
		s.Apply([]Update{{Fleet: fleetName, Index: 9, Full: true}})
		p.expect(resource.Cluster, "-c")
	})
}

func TestRoutesWaitForALingeringClusterThatReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true})
		full(s)
		p := openPipe(t, s)
		p.ask(resource.Cluster)
		p.expect(resource.Cluster, "a")
		p.ask(resource.Listener)
		p.expect(resource.Listener, "l")
		p.ask(resource.Route, "rc")
		p.expect(resource.Route, "rc")
		put(s, 6, routeOf("rc", "2"), resource.Resource{Type: resource.Cluster, Name: "a", Lingers: true})
		p.expect(resource.Route, "rc")
		p.silent()
		put(s, 7, clusterOf("a", "with TLS"), routeOf("rc", "3", "a"))
		cluster := p.next()
		p.silent()
		p.ack(cluster)
		p.expect(resource.Route, "rc")
	})
}
