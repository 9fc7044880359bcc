package fleets

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
	"github.com/fleetgate/fleetgate/shard"
)

// envoyRollout decides in which order the fleets of all member clusters are updated. It lasts for one leader term.
type envoyRollout struct {
	manager *Manager
	ctx     context.Context
	term    uint64
	wake    chan struct{}

	planMu              sync.Mutex      // planMu guards the fields below.
	planStart           time.Time       // when the last plan started
	unreachableClusters map[string]bool // the clusters whose writers the last plan could not reach
}

// rolloutInterval is how often the leader plans again while a rollout is unfinished. Without a rollout, it plans only
// on request.
const rolloutInterval = time.Second

// LeadRollout coordinates the rollout of Envoys until ctx is done. It runs on the leader.
func (m *Manager) LeadRollout(ctx context.Context) {
	e := &envoyRollout{manager: m, ctx: ctx, term: m.Term(), wake: make(chan struct{}, 1)}
	m.rollout.Store(e)
	defer m.rollout.Store(nil)
	for e.replan(""); loop.Pause(ctx, rolloutInterval); e.replan("") {
		select {
		case <-ctx.Done():
			return
		case <-e.wake:
		}
	}
}

// replan makes a new rollout plan, unless a concurrent call has started one since this call began. It reports whether
// the plan was delivered to the replica that writes to the given cluster.
func (e *envoyRollout) replan(cluster string) (granted bool) {
	asked := time.Now()
	e.planMu.Lock()
	defer e.planMu.Unlock()
	if !e.planStart.After(asked) {
		e.planStart, e.unreachableClusters = time.Now(), map[string]bool{}
		if e.plan() || len(e.unreachableClusters) > 0 {
			loop.Notify(e.wake)
		}
	}
	return !e.unreachableClusters[cluster]
}

// plan tells each cluster which fleets it may update, and reports whether a rollout is unfinished. The caller must hold
// planMu.
func (e *envoyRollout) plan() (unfinished bool) {
	m := e.manager
	differ := describeReplicaMismatch(m.Store.Replicas(), m.Reports(), m.Image)
	if differ == "" && !m.HasReports() { // Wait, since the missing reports may show crashes of new Envoys.
		differ = "the leader waits for the replicas to report their proxies"
	}
	steps := fleet.PlanRollout(e.gatherProgress(), m.RolloutOrder, differ != "")
	e.grantUpdatePermissions(steps)
	for _, c := range m.Registry.List() {
		if e.unreachableClusters[c.Name] { // Keep the cluster's last known state.
			continue
		}
		state := m.describeClusterRollout(c.Name, steps[c.Name], differ)
		if old := c.Rollout.Swap(state); state != nil && state.State != api.RolloutQueued &&
			(old == nil || *old != *state) {
			m.Log.Info("rollout of Envoys", "cluster", c.Name, "state", state.State, "detail", state.Message)
		}
		unfinished = unfinished || state != nil
	}
	return unfinished
}

// gatherProgress returns the state of the rollout in each cluster where Fleetgate runs Envoys.
func (e *envoyRollout) gatherProgress() (out []fleet.Survey) {
	m, open := e.manager, map[string]bool{}
	var clusters []string
	for _, c := range m.Registry.List() {
		open[c.Name] = true
		if c.Infrastructure != nil {
			clusters = append(clusters, c.Name)
		}
	}
	// Add the clusters to which this replica is still connecting, or reconnecting.
	for _, entry := range m.Store.Clusters() {
		if !open[entry.Name] && entry.Registered() && !entry.Removing && !entry.Scope.ReadOnly {
			out = append(out, fleet.Survey{Cluster: entry.Name, Paused: entry.Paused, Unknown: true})
		}
	}
	ctx, cancel := context.WithTimeout(e.ctx, writerCallTimeout)
	defer cancel()
	for _, a := range relay.Gather(ctx, m.Relay, rolloutProgressCall, clusters, slices.Clone) {
		for _, cluster := range a.Clusters {
			s, answered := a.Value[cluster]
			if !answered {
				e.unreachableClusters[cluster], s.Unknown = true, true
			}
			entry, _ := m.Store.Cluster(cluster)
			s.Cluster, s.Paused = cluster, entry.Paused
			out = append(out, s)
		}
	}
	return out
}

// grantUpdatePermissions tells the replica that writes to each cluster which of that cluster's fleets may be updated.
func (e *envoyRollout) grantUpdatePermissions(steps map[string]fleet.Step) {
	ctx, cancel := context.WithTimeout(e.ctx, writerCallTimeout)
	defer cancel()
	clusters := slices.DeleteFunc(slices.Collect(maps.Keys(steps)),
		func(c string) bool { return e.unreachableClusters[c] })
	request := func(clusters []string) grantRequest {
		q := grantRequest{Term: e.term}
		for _, c := range clusters {
			q.Turns = append(q.Turns, clusterUpdateGrant{c, slices.Collect(maps.Keys(steps[c].Fleets)), steps[c].Start})
		}
		return q
	}
	for _, a := range relay.Gather(ctx, e.manager.Relay, grantUpdatesCall, clusters, request) {
		for i := 0; a.Err != nil && i < len(a.Clusters); i++ {
			e.unreachableClusters[a.Clusters[i]] = true
		}
	}
}

// describeReplicaMismatch returns why the replicas may differ in version or fleet image, with advice, or "" if they all
// agree. A rollout of Envoys waits until the replicas agree, for two reasons. New Envoys may connect to any replica.
// And any replica may be assigned to write to a cluster, where it would roll out the image that it is configured with.
func describeReplicaMismatch(all []store.Replica, reported map[string]shard.Report, image string) string {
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

// describeClusterRollout describes the rollout in a cluster for users. It returns nil if there is none.
func (m *Manager) describeClusterRollout(cluster string, s fleet.Step, mismatch string) *api.Rollout {
	out := &api.Rollout{State: string(s.Phase), Image: m.Image, Fleets: s.Pending}
	if s.Phase == fleet.Rolling || s.Phase == fleet.Stopped {
		out.Gateway = strings.Join(s.Fleet.Gateway[:], "/")
	}
	switch s.Phase {
	case fleet.Rolling:
		out.Message = "the Envoys of Gateway " + out.Gateway + " are being replaced"
	case fleet.Stopped:
		out.Message = fmt.Sprintf("the new Envoys of Gateway %s do not become ready (%s): fix that, or install the "+
			"previous image again", out.Gateway, kubeclient.SanitizeText(s.Fleet.Failure)) + skipClusterHint(cluster)
		if s.Fleet.Crashed {
			out.Message = fmt.Sprintf("in Gateway %s, %s with the new image: install the previous image again, or "+
				"delete the pod if the image is not to blame", out.Gateway, s.Fleet.Failure) + skipClusterHint(cluster)
		}
	case fleet.Queued:
		out.Message = "cluster " + s.For + " has its turn"
	case fleet.Paused:
		out.Message = "its Envoys are kept until you run fleetgate cluster resume " + cluster
	case fleet.Waiting:
		out.Message = mismatch
		if s.For != "" {
			out.Message = fmt.Sprintf("the fleets of cluster %s cannot be read: see fleetgate cluster check %[1]s",
				s.For) + skipClusterHint(s.For)
		}
	default:
		return nil
	}
	return out
}

// skipClusterHint returns the advice, to append to a message, on how to skip a cluster that blocks a rollout.
func skipClusterHint(cluster string) string {
	return ", or skip the cluster with fleetgate cluster pause " + cluster
}
