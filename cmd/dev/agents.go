package dev

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cmd/internal/agent"
	"github.com/fleetgate/fleetgate/xds"
)

// startAgent starts the authorization agent for the Envoy that runs in dir, as `fleetgate proxy run` does in a pod, and
// adds the agent to the Envoy's bootstrap. It returns the environment variables for that Envoy, and a function that
// stops the agent.
func startAgent(ctx context.Context, dir string, c *xds.BootstrapConfig) (env []string, stop func(), _ error) {
	log, err := os.OpenFile(filepath.Join(dir, "agent.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, nil, err
	}
	a, err := agent.Start(agent.Config{Dir: dir, Log: slog.New(slog.NewTextHandler(log, nil)), Loopback: true,
		Admin: filepath.Join(dir, c.AdminPath)})
	if err != nil {
		return nil, nil, errors.Join(err, log.Close())
	}
	c.Agent, c.AgentCluster = a.Socket, agent.Cluster
	// The agent needs its own copy of the config, because the certificate paths are relative to Envoy's directory.
	own := *c
	own.CertFile, own.KeyFile = filepath.Join(dir, c.CertFile), filepath.Join(dir, c.KeyFile)
	ctx, cancel := context.WithCancel(ctx)
	go a.Follow(ctx, own)
	return a.Environment(), func() {
		cancel()
		_ = errors.Join(a.Close(), log.Close())
	}, nil
}

// stopAgents stops the fleet's agents. It must be called after the fleet's Envoys have stopped.
func (f *fleet) stopAgents() {
	for _, stop := range f.agents {
		stop()
	}
	f.agents = nil
}
