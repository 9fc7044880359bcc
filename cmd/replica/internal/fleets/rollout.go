package fleets

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
)

// envoyRollout gives the fleets of all member clusters their turns, while this replica leads. It implements
// fleet.Rollout.
type envoyRollout struct {
	manager  *Manager
	wake     chan struct{}
	planning sync.Mutex
}

// rolloutInterval is the time between two plans while a rollout is unfinished. Otherwise none is made.
const rolloutInterval = time.Second

// Wake implements fleet.Rollout.
func (e *envoyRollout) Wake() { loop.Notify(e.wake) }

// Replan implements fleet.Rollout.
func (e *envoyRollout) Replan() {
	if e.plan() {
		e.Wake()
	}
}

// run plans until ctx is done.
func (e *envoyRollout) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-e.wake:
		}
		e.Replan()
		select {
		case <-ctx.Done():
		case <-time.After(rolloutInterval):
		}
	}
}

// plan grants each cluster its turn, and reports whether a rollout is unfinished.
func (e *envoyRollout) plan() (unfinished bool) {
	e.planning.Lock()
	defer e.planning.Unlock()
	m, now := e.manager, time.Now()
	differ := replicasDiffer(m.Store.Replicas(), m.Reports(), m.Image)
	if differ == "" && !m.HasReports() { // The reports may show crashes.
		differ = "the leader waits for the replicas to report their proxies"
	}
	steps := fleet.PlanRollout(m.surveys(now), m.RolloutOrder, differ != "")
	for _, c := range m.Registry.List() {
		step := steps[c.Name]
		if p := c.Provisioner.Load(); p != nil {
			p.Grant(step.Turn)
		}
		state := m.describeStep(c.Name, step, differ)
		if old := c.Rollout.Swap(state); state != nil && state.State != api.RolloutQueued &&
			(old == nil || *old != *state) {
			m.Log.Info("rollout of Envoys", "cluster", c.Name, "state", state.State, "detail", state.Message)
		}
		unfinished = unfinished || state != nil
	}
	return unfinished
}

// surveys returns the state of the rollout in each cluster where Fleetgate runs Envoys.
func (m *Manager) surveys(now time.Time) (out []fleet.Survey) {
	open := map[string]bool{}
	for _, c := range m.Registry.List() {
		if open[c.Name] = true; c.Infrastructure == nil {
			continue
		}
		s := fleet.Survey{Unknown: true}
		if p := c.Provisioner.Load(); p != nil {
			s = p.Survey(now)
		}
		entry, _ := m.Store.Cluster(c.Name)
		s.Cluster, s.Paused = c.Name, entry.Paused
		s.Unknown = s.Unknown || !m.Registry.IsFollowing(c.Name) || !m.Pipeline.IsComplete(c.Name)
		out = append(out, s)
	}
	for _, entry := range m.Store.Clusters() { // Add the clusters that are being opened, or opened again.
		if !open[entry.Name] && entry.Registered() && !entry.Removing && !entry.Scope.ReadOnly {
			out = append(out, fleet.Survey{Cluster: entry.Name, Paused: entry.Paused, Unknown: true})
		}
	}
	return out
}

// replicasDiffer returns why the replicas are not known to be upgraded, with the remedy, or "" if they are. New Envoys
// may connect to any of them, and any may become the leader, and roll out its own image.
func replicasDiffer(all []store.Replica, reported map[string]shard.Report, image string) string {
	const upgrade = ": upgrade all replicas, including voters"
	for _, rep := range all {
		report, live := reported[rep.ID]
		switch {
		case !live:
			return fmt.Sprintf("replica %s does not answer: start it, or remove it with fleetgate replica remove %[1]s",
				rep.ID)
		case rep.Version != all[0].Version:
			return fmt.Sprintf("replica %s has version %s, and %s has %s", all[0].ID, all[0].Version, rep.ID,
				rep.Version) + upgrade
		case report.FleetImage != image:
			return fmt.Sprintf("replica %s has another --fleet-image", rep.ID) + upgrade
		}
	}
	return ""
}

// describeStep describes the rollout in a cluster for users. It returns nil if there is none.
func (m *Manager) describeStep(cluster string, s fleet.Step, replicasDiffer string) *api.Rollout {
	out := &api.Rollout{State: string(s.Phase), Image: m.Image, Fleets: s.Pending}
	if s.Phase == fleet.Rolling || s.Phase == fleet.Stopped {
		out.Gateway = strings.Join(s.Fleet.Gateway[:], "/")
	}
	switch s.Phase {
	case fleet.Rolling:
		out.Message = "the Envoys of Gateway " + out.Gateway + " are being replaced"
	case fleet.Stopped:
		out.Message = fmt.Sprintf("the new Envoys of Gateway %s do not become ready (%s): fix that, or install the "+
			"previous image again", out.Gateway, kubeclient.SanitizeText(s.Fleet.Failure)) + howToSkip(cluster)
		if s.Fleet.Crashed {
			out.Message = fmt.Sprintf("in Gateway %s, %s with the new image: install the previous image again, or "+
				"delete the pod if the image is not to blame", out.Gateway, s.Fleet.Failure) + howToSkip(cluster)
		}
	case fleet.Queued:
		out.Message = "cluster " + s.For + " has its turn"
	case fleet.Paused:
		out.Message = "its Envoys are kept until you run fleetgate cluster resume " + cluster
	case fleet.Waiting:
		out.Message = replicasDiffer
		if s.For != "" {
			out.Message = fmt.Sprintf("the fleets of cluster %s cannot be read: see fleetgate cluster check %[1]s",
				s.For) + howToSkip(s.For)
		}
	default:
		return nil
	}
	return out
}

// howToSkip returns the end of a remedy for a cluster that holds up a rollout.
func howToSkip(cluster string) string {
	return ", or skip the cluster with fleetgate cluster pause " + cluster
}
