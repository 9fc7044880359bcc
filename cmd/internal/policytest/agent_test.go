package policytest

import (
	"log/slog"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/agent"
	"github.com/fleetgate/fleetgate/xds"
)

// withAgent is the option of a rig whose Envoy has an agent.
var withAgent = options{bootstrap: func(r *rig, c *xds.BootstrapConfig) { startAgent(r, c) }}

func startAgent(r *rig, c *xds.BootstrapConfig) *agent.Agent {
	a, err := agent.Start(agent.Config{Dir: r.t.TempDir(), Log: slog.New(slog.DiscardHandler)})
	r.must(err)
	r.t.Cleanup(func() { _ = a.Close() })
	c.Agent, c.AgentCluster, r.env = a.Socket, agent.Cluster, a.Environment()
	go a.Follow(r.t.Context(), *c)
	return a
}

// andAgent adds an agent to the options of a rig that leave the bootstrap alone.
func andAgent(o options) options {
	o.bootstrap = withAgent.bootstrap
	return o
}

// withAndWithoutAgent runs a test for an Envoy that has the shortcut, and for one that asks the limiter.
func withAndWithoutAgent(t *testing.T, test func(*testing.T, options)) {
	t.Parallel()
	for name, o := range map[string]options{"shortcut": withAgent, "limiter": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, o)
		})
	}
}
