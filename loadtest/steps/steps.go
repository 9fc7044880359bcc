// SPDX-License-Identifier: Apache-2.0

// Package steps implements the steps that create routes for a Gateway, send requests to it, and inject faults into its
// control plane.
package steps

import (
	"context"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// Kinds maps the names that study files use to the kinds of steps.
var Kinds = study.Kinds{
	"routes": {
		About: "Creates `count` routes at once, spread over `namespaces`, and waits until the Gateway has them.",
		Needs: study.Gateway,
		New:   func() study.Step { return &routes{Count: 1000, Namespaces: 1} },
	},
	"remove-routes": {
		About: "Deletes the routes of earlier steps, and waits until the Gateway has none of them.",
		Needs: study.Gateway,
		New:   func() study.Step { return &removeRoutes{} },
	},
	"new-routes": {
		About: "Creates `count` routes one by one, and requests each at the interval `every` until it answers.",
		Needs: study.Gateway,
		New:   func() study.Step { return &newRoutes{Count: 1000, Every: 5 * time.Millisecond} },
	},
	"change-route": {
		About: "Changes a route `count` times, at the interval `every`, and times each change.",
		Needs: study.Gateway,
		New:   func() study.Step { return &changeRoute{Count: 20, Every: 200 * time.Millisecond} },
	},
	"change-policy": {
		About: "Opens a connection, adds `routes`, and gives each route a JWT policy and a limit. It changes one " +
			"policy `count` times, at the interval `every`, and times that on a new connection and on the old one. On a " +
			"local installation, it then replaces the proxies, and measures their CPU time for a change.",
		Needs: study.Gateway,
		New:   func() study.Step { return &changePolicy{Count: 20, Every: 500 * time.Millisecond} },
	},
	"requests": {
		About: "Sends a request at the interval `every`, during `for`.",
		Needs: study.Gateway,
		New:   func() study.Step { return &requests{For: 30 * time.Second, Every: time.Millisecond} },
	},
	"request-cost": {
		About: "Measures the CPU time of each kind of request, in `rounds` turns of the length `turn`, over " +
			"`connections`.",
		Needs: study.Gateway,
		New:   func() study.Step { return &requestCost{Rounds: 5, Turn: time.Second, Connections: 16} },
	},
	"rest": {
		About: "Measures CPU and memory during `for`, without changes.",
		Needs: study.Gateway,
		New:   func() study.Step { return &rest{For: time.Minute} },
	},
	"churn": {
		About: "Makes `rate` changes a second during `for`.",
		Needs: study.Gateway,
		New:   func() study.Step { return &churn{Rate: 1.5, For: 5 * time.Minute} },
	},
	"roll-endpoints": {
		About: "Replaces `rate` endpoints a second, of `services` with `pods` each.",
		Needs: study.Gateway,
		New:   func() study.Step { return &rollEndpoints{Services: 100, Pods: 100, Rate: 50} },
	},
	"listener-sets": {
		About: "Creates `count` ListenerSets with `routes` each.",
		Needs: study.Gateway,
		New:   func() study.Step { return &listenerSets{Count: 50, Routes: 16} },
	},
	"kill-leader": {
		About: "Kills the leader as often as `times` says, and measures the recovery.",
		Needs: study.Local,
		New:   func() study.Step { return &killLeader{Times: 5} },
	},
	"cold-restart": {
		About: "Restarts all processes while the API server is down, as often as `times` says.",
		Needs: study.Local,
		New:   func() study.Step { return &coldRestart{Times: 5} },
	},
	"api-outage": {
		About: "Takes the API server away during `for`, and measures the recovery.",
		Needs: study.Local,
		New:   func() study.Step { return &apiOutage{For: 30 * time.Second} },
	},
	"scale-replicas": {
		About: "Changes the number of replicas to `to`, during `for`.",
		Needs: study.Local,
		New:   func() study.Step { return &scaleReplicas{To: 5, For: time.Minute} },
	},
	"kill-pod": {
		About: "Kills a backend's pod as often as `times` says, and keeps it among the endpoints for `listed`. Then " +
			"`nodes` pods drop all packets, each for `silence`.",
		Needs: study.Local,
		New:   func() study.Step { return &killPod{Times: 100, Listed: time.Second} },
	},
	"faults": {
		About: "Injects `count` faults of `kinds` (empty: all) into `rigs` concurrent installations, or only the " +
			"`trials` with these numbers. `program` and `previous` name the binaries to test and to upgrade from. " +
			"With `optional`, a machine that cannot inject faults is no error.",
		New: func() study.Step { return &faults.Step{Count: 100, Rigs: 1} },
	},
	"long-run": {
		About: "Makes `rate` changes a second to `tenants` in `clusters` during `for`, and restarts something at the " +
			"interval `restart`. Resources may grow by the share `growth` in the second half (0: any).",
		New: func() study.Step {
			return &longRun{Clusters: 3, Tenants: 2000, For: 2 * time.Hour, Rate: 6, Restart: 3 * time.Minute}
		},
	},
	"completions": {
		About: "Sends `rounds` of `requests` to simulated model `servers`, at the share `load` of their capacity.",
		Needs: study.Fresh,
		New:   func() study.Step { return &completions{Servers: 4, Load: 0.8, Requests: 500, Rounds: 3} },
	},
	"saas": {
		About: "Grows to each number of HTTPS `tenants`, and measures `rounds` of up to `changes`, each a multiple " +
			"of `round` long. It adds `early` tenants soon after growing, and `additions` later. `patience` is " +
			"the longest wait for a change. With `faults`, it finally kills each replica.",
		Needs: study.Fresh,
		New: func() study.Step {
			return &saas{Tenants: []int{200}, Rounds: 3, Changes: 10, Additions: 5, Round: 5 * time.Second,
				Patience: 5 * time.Minute}
		},
	},
}

// stepTimeout is how long a step waits for an expected event before it fails.
const stepTimeout = time.Minute

// sizeOf returns the number of routes that the run has created so far, which is an axis of reports.
func sizeOf(b *study.Bench) map[string]int {
	return map[string]int{"routes": len(b.Subject.Load.Routes())}
}

// sleep waits for d. It returns false if ctx is cancelled first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
