package policytest

import (
	"log/slog"

	"github.com/fleetgate/fleetgate/cmd/internal/agent"
	"github.com/fleetgate/fleetgate/xds"
)

// withAgent is the option of a rig whose Envoy has an agent.
var withAgent = options{bootstrap: func(r *rig, c *xds.BootstrapConfig) { startAgent(r, c) }}

func startAgent(r *rig, c *xds.BootstrapConfig) *agent.Agent {
	a, err := agent.Start(agent.Config{Dir: r.t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	r.must(err)
	r.t.Cleanup(func() { _ = a.Close() })
	c.Agent, c.AgentCluster = a.Socket, agent.Cluster
	go a.Follow(r.t.Context(), *c)
	return a
}
