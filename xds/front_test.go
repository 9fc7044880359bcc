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

func TestPoolsOutlastTheRequestsAtTheirPickers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const known, stray = "home/models/InferencePool:a/0/auto", "home/models/InferencePool:b/0/auto"
		s := plainServer(Config{Gate: true})
		put(s, 5, clusterOf("a", "1"), clusterOf(known, "1"))
		p := openPipe(t, s)
		p.toServer <- reconnect(resource.Cluster, map[string]string{"b": "1", stray: "1"})
		p.expect(resource.Cluster, "a", known)
		p.expect(resource.Cluster, "-b")
		put(s, 6, gone(resource.Cluster, "a"), gone(resource.Cluster, known))
		p.expect(resource.Cluster, "-a")
		time.Sleep(longestDrain - 50*time.Second)
		p.silent()
		p.expect(resource.Cluster, "-"+stray)
		p.expect(resource.Cluster, "-"+known)
	})
}
