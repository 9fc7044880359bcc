// SPDX-License-Identifier: Apache-2.0

// Package distribution contains the kinds of study steps that measure how configuration reaches large fleets. They use
// simulated proxies, and replicas of Fleetgate on loopback that serve a directory of manifests, so they need no
// installation.
package distribution

import "github.com/fleetgate/fleetgate/loadtest/study"

// Kinds maps the names that study files use to the kinds of steps.
var Kinds = study.Kinds{
	"fanout": {
		About: "Sends `changes` among `routes` to each number of simulated `proxies`, beside other xDS servers.",
		New:   func() study.Step { return &fanout{Proxies: []int{1, 10, 100, 1000}, Routes: 100, Changes: 10} },
	},
	"scaling": {
		About: "Sends `changes` among `routes` in `namespaces` and `clusters` from `replicas` to each number of " +
			"simulated `proxies`, with `scopedRoutes` or without. `leaderKills` and `kills` count the leaders and " +
			"replicas to kill.",
		New: func() study.Step {
			return &scaling{Proxies: []int{100}, Routes: 1000, Replicas: 3, Clusters: 1, Changes: 10}
		},
	},
	"reconnect-storm": {
		About: "Kills one of the `replicas` in each of the `rounds`, under each number of simulated `proxies` with " +
			"`routes`.",
		New: func() study.Step {
			return &reconnectStorm{Proxies: []int{100, 1000}, Routes: 100, Replicas: 3, Rounds: 3}
		},
	},
	"nack": {
		About: "Sends `changes` among `routes` to simulated `proxies`, of which each percentage in `rejecting` " +
			"rejects a route.",
		New: func() study.Step {
			return &nack{Proxies: 1000, Routes: 100, Rejecting: []int{0, 1, 10, 50}, Changes: 10}
		},
	},
}
