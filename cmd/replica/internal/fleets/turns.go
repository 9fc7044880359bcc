// SPDX-License-Identifier: Apache-2.0

package fleets

import (
	"context"
	"errors"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// The leader plans a rollout. Each cluster's writer, the replica that writes to that cluster, updates the fleets.
const (
	// rolloutProgressCall asks a writer for the rollout progress of its clusters.
	rolloutProgressCall call.Call[[]string, map[string]fleet.Survey] = "rollout-survey"
	// grantUpdatesCall tells a writer which fleets its clusters may update.
	grantUpdatesCall call.Call[grantRequest, call.Empty] = "rollout-grant"
	// replanCall asks the leader for a new rollout plan. If the request names a cluster, the leader answers only after
	// it has delivered the plan to that cluster's writer.
	replanCall call.Call[string, call.Empty] = "rollout-plan"
)

const (
	// writerCallTimeout limits how long the leader waits for a writer to answer rolloutProgressCall or grantUpdatesCall,
	// so that one slow writer cannot block the fleets of other clusters for long.
	writerCallTimeout = 2 * time.Second
	// minReplanInterval is the minimum time between two replanCalls from one writer.
	minReplanInterval = 100 * time.Millisecond
)

type grantRequest struct {
	Term  uint64
	Turns []clusterUpdateGrant
}

// clusterUpdateGrant is the wire form of one cluster's fleet.Turn: the fleets that the cluster may update.
type clusterUpdateGrant struct {
	Cluster string
	Fleets  [][2]string
	Start   fleet.Release
}

// Handle registers the handlers for the calls about rollouts.
func (m *Manager) Handle(mux call.Mux) {
	rolloutProgressCall.Handle(mux, m.reportProgress)
	grantUpdatesCall.Handle(mux, m.handleGrant)
	replanCall.Handle(mux, m.replan)
}

func (m *Manager) reportProgress(_ context.Context, clusters []string) (map[string]fleet.Survey, error) {
	out, now := map[string]fleet.Survey{}, time.Now()
	for _, cluster := range clusters {
		s := fleet.Survey{Unknown: true}
		if p := m.Registry.Get(cluster).ActiveProvisioner(); p != nil {
			s = p.Survey(now)
		}
		s.Unknown = s.Unknown || !m.Registry.IsFollowing(cluster) || !m.Pipeline.IsComplete(cluster)
		out[cluster] = s
	}
	return out, nil
}

func (m *Manager) handleGrant(_ context.Context, q grantRequest) (none call.Empty, _ error) {
	if q.Term < m.Term() {
		return none, errors.New("the stages of the rollout come from a former leader")
	}
	for _, t := range q.Turns {
		granted := fleet.Turn{Fleets: map[[2]string]bool{}, Start: t.Start}
		for _, gateway := range t.Fleets {
			granted.Fleets[gateway] = true
		}
		if p := m.Registry.Get(t.Cluster).ActiveProvisioner(); p != nil {
			p.Grant(granted)
		}
	}
	return none, nil
}

func (m *Manager) replan(_ context.Context, cluster string) (none call.Empty, _ error) {
	switch e := m.rollout.Load(); {
	case e == nil:
		return none, group.ErrNoLeader
	case cluster == "":
		loop.Notify(e.wake)
	case !e.replan(cluster):
		return none, errors.New("the writer has not got its turn")
	}
	return none, nil
}

// rolloutClient implements fleet.Rollout for one cluster, by calling the leader.
type rolloutClient struct {
	wake   chan struct{}
	replan func()
}

// Wake implements fleet.Rollout.
func (r rolloutClient) Wake() { loop.Notify(r.wake) }

// Replan implements fleet.Rollout.
func (r rolloutClient) Replan() { r.replan() }

// requestReplan sends a replanCall until it succeeds, or ctx is done.
func (m *Manager) requestReplan(ctx context.Context, cluster string) {
	for again := true; again; {
		limited, cancel := context.WithTimeout(ctx, 5*writerCallTimeout)
		_, err := replanCall.AskLeader(limited, m.Relay.Group, cluster)
		cancel()
		again = err != nil && loop.Pause(ctx, minReplanInterval)
	}
}

// requestReplanOnWake asks the leader for a plan whenever wake is signaled, until ctx is done.
func (m *Manager) requestReplanOnWake(ctx context.Context, wake <-chan struct{}) {
	for again := true; again; again = loop.Pause(ctx, minReplanInterval) {
		select {
		case <-ctx.Done():
		case <-wake:
			m.requestReplan(ctx, "")
		}
	}
}
