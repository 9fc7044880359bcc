// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/xds/resource"
)

func TestRoutesStillWaitForTheirFilterInARenumberedFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, routes := plainServer(Config{Gate: true}), routeOf("rc", "1")
		routes.After = &resource.After{Extension: "filter"}
		put(s, 5, routes, extensionOf("filter"))
		s.fleets[fleetName] = s.fleet(fleetName).renumbered()
		p := openCurrent(t, s)
		p.ask(resource.Extension, "filter")
		filter := p.next()
		p.ask(resource.Route, "rc")
		p.silent()
		p.ack(filter)
		p.expect(resource.Route, "rc")
	})
}
