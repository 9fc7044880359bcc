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
	"routes":        {Needs: study.Gateway, New: func() study.Step { return &routes{Count: 1000, Namespaces: 1} }},
	"remove-routes": {Needs: study.Gateway, New: func() study.Step { return &removeRoutes{} }},
	"new-routes": {Needs: study.Gateway,
		New: func() study.Step { return &newRoutes{Count: 1000, Every: 5 * time.Millisecond} }},
	"change-route": {Needs: study.Gateway,
		New: func() study.Step { return &changeRoute{Count: 20, Every: 200 * time.Millisecond} }},
	"change-policy": {Needs: study.Gateway,
		New: func() study.Step { return &changePolicy{Count: 20, Every: 500 * time.Millisecond} }},
	"requests": {Needs: study.Gateway,
		New: func() study.Step { return &requests{For: 30 * time.Second, Every: time.Millisecond} }},
	"request-cost": {Needs: study.Gateway,
		New: func() study.Step { return &requestCost{Rounds: 5, Turn: time.Second, Connections: 16} }},
	"rest":  {Needs: study.Gateway, New: func() study.Step { return &rest{For: time.Minute} }},
	"churn": {Needs: study.Gateway, New: func() study.Step { return &churn{Rate: 1.5, For: 5 * time.Minute} }},
	"roll-endpoints": {Needs: study.Gateway,
		New: func() study.Step { return &rollEndpoints{Services: 100, Pods: 100, Rate: 50} }},
	"listener-sets":  {Needs: study.Gateway, New: func() study.Step { return &listenerSets{Count: 50, Routes: 16} }},
	"kill-leader":    {Needs: study.Local, New: func() study.Step { return &killLeader{Times: 5} }},
	"cold-restart":   {Needs: study.Local, New: func() study.Step { return &coldRestart{Times: 5} }},
	"api-outage":     {Needs: study.Local, New: func() study.Step { return &apiOutage{For: 30 * time.Second} }},
	"scale-replicas": {Needs: study.Local, New: func() study.Step { return &scaleReplicas{To: 5, For: time.Minute} }},
	"kill-pod":       {Needs: study.Local, New: func() study.Step { return &killPod{Times: 100, Listed: time.Second} }},
	"faults":         {New: func() study.Step { return &faults.Step{Count: 100, Rigs: 1} }},
	"long-run": {New: func() study.Step {
		return &longRun{Clusters: 3, Tenants: 2000, For: 2 * time.Hour, Rate: 6, Restart: 3 * time.Minute}
	}},
	"completions": {Needs: study.Fresh,
		New: func() study.Step { return &completions{Servers: 4, Load: 0.8, Requests: 500, Rounds: 3} }},
	"saas": {Needs: study.Fresh, New: func() study.Step {
		return &saas{Tenants: []int{200}, Rounds: 3, Changes: 10, Additions: 5, Round: 5 * time.Second,
			Patience: 5 * time.Minute}
	}},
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
