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

// The leader orders a rollout, and the writers of the clusters carry it out.
const (
	// surveyCall asks a writer how far its clusters are.
	surveyCall call.Call[[]string, map[string]fleet.Survey] = "rollout-survey"
	// grantCall gives a writer the turns of its clusters.
	grantCall call.Call[grants, call.Empty] = "rollout-grant"
	// replanCall asks the leader for a plan. If it names a cluster, it returns once that has got its turn.
	replanCall call.Call[string, call.Empty] = "rollout-plan"
)

const (
	// turnTimeout limits the wait for a writer, so that it cannot hold up the fleets of other clusters for long.
	turnTimeout = 2 * time.Second
	// askPause is the least time between two requests of a writer for a plan.
	askPause = 100 * time.Millisecond
)

type grants struct {
	Term  uint64
	Turns []turn
}

// turn is the fleet.Turn of a cluster.
type turn struct {
	Cluster string
	Fleets  [][2]string
	Start   fleet.Release
}

// Handle registers the handlers for the calls about rollouts.
func (m *Manager) Handle(mux call.Mux) {
	surveyCall.Handle(mux, m.survey)
	grantCall.Handle(mux, m.takeTurns)
	replanCall.Handle(mux, m.replan)
}

func (m *Manager) survey(_ context.Context, clusters []string) (map[string]fleet.Survey, error) {
	out, now := map[string]fleet.Survey{}, time.Now()
	for _, cluster := range clusters {
		s := fleet.Survey{Unknown: true}
		if p := m.Registry.Get(cluster).Provisioning(); p != nil {
			s = p.Survey(now)
		}
		s.Unknown = s.Unknown || !m.Registry.IsFollowing(cluster) || !m.Pipeline.IsComplete(cluster)
		out[cluster] = s
	}
	return out, nil
}

func (m *Manager) takeTurns(_ context.Context, q grants) (none call.Empty, _ error) {
	if q.Term < m.Term() {
		return none, errors.New("the stages of the rollout come from a former leader")
	}
	for _, t := range q.Turns {
		granted := fleet.Turn{Fleets: map[[2]string]bool{}, Start: t.Start}
		for _, gateway := range t.Fleets {
			granted.Fleets[gateway] = true
		}
		if p := m.Registry.Get(t.Cluster).Provisioning(); p != nil {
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

// leadersRollout implements fleet.Rollout for one cluster.
type leadersRollout struct {
	wake   chan struct{}
	replan func()
}

// Wake implements fleet.Rollout.
func (r leadersRollout) Wake() { loop.Notify(r.wake) }

// Replan implements fleet.Rollout.
func (r leadersRollout) Replan() { r.replan() }

// askForTurn sends a replanCall until it succeeds, or ctx is done.
func (m *Manager) askForTurn(ctx context.Context, cluster string) {
	for again := true; again; {
		limited, cancel := context.WithTimeout(ctx, 5*turnTimeout)
		_, err := replanCall.AskLeader(limited, m.Relay.Group, cluster)
		cancel()
		again = err != nil && loop.Pause(ctx, askPause)
	}
}

// wakeLeader asks the leader for a plan whenever wake has a token, until ctx is done.
func (m *Manager) wakeLeader(ctx context.Context, wake <-chan struct{}) {
	for again := true; again; again = loop.Pause(ctx, askPause) {
		select {
		case <-ctx.Done():
		case <-wake:
			m.askForTurn(ctx, "")
		}
	}
}
