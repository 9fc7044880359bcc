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
	life    context.Context
	term    uint64
	wake    chan struct{}

	planning sync.Mutex      // planning guards the fields below.
	began    time.Time       // began is when the last plan began.
	missed   map[string]bool // missed has the clusters whose writers have not got their turn from it.
}

// rolloutInterval is the time between two plans while a rollout is unfinished. Otherwise none is made.
const rolloutInterval = time.Second

// LeadRollout orders the rollout of Envoys until ctx is done. It runs on the leader.
func (m *Manager) LeadRollout(ctx context.Context) {
	e := &envoyRollout{manager: m, life: ctx, term: m.Term(), wake: make(chan struct{}, 1)}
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

// replan returns after a plan that began after the call, and reports whether a cluster has got its turn from that.
func (e *envoyRollout) replan(cluster string) (granted bool) {
	asked := time.Now()
	e.planning.Lock()
	defer e.planning.Unlock()
	if !e.began.After(asked) {
		e.began, e.missed = time.Now(), map[string]bool{}
		if e.plan() || len(e.missed) > 0 {
			loop.Notify(e.wake)
		}
	}
	return !e.missed[cluster]
}

// plan grants each cluster its turn, and reports whether a rollout is unfinished. The caller holds planning.
func (e *envoyRollout) plan() (unfinished bool) {
	m := e.manager
	differ := replicasDiffer(m.Store.Replicas(), m.Reports(), m.Image)
	if differ == "" && !m.HasReports() { // The reports may show crashes.
		differ = "the leader waits for the replicas to report their proxies"
	}
	steps := fleet.PlanRollout(e.surveys(), m.RolloutOrder, differ != "")
	e.grant(steps)
	for _, c := range m.Registry.List() {
		if e.missed[c.Name] { // Its last state stays.
			continue
		}
		state := m.describeStep(c.Name, steps[c.Name], differ)
		if old := c.Rollout.Swap(state); state != nil && state.State != api.RolloutQueued &&
			(old == nil || *old != *state) {
			m.Log.Info("rollout of Envoys", "cluster", c.Name, "state", state.State, "detail", state.Message)
		}
		unfinished = unfinished || state != nil
	}
	return unfinished
}

// surveys returns the state of the rollout in each cluster where Fleetgate runs Envoys.
func (e *envoyRollout) surveys() (out []fleet.Survey) {
	m, open := e.manager, map[string]bool{}
	var clusters []string
	for _, c := range m.Registry.List() {
		open[c.Name] = true
		if c.Infrastructure != nil {
			clusters = append(clusters, c.Name)
		}
	}
	for _, entry := range m.Store.Clusters() { // Add the clusters that are being opened, or opened again.
		if !open[entry.Name] && entry.Registered() && !entry.Removing && !entry.Scope.ReadOnly {
			out = append(out, fleet.Survey{Cluster: entry.Name, Paused: entry.Paused, Unknown: true})
		}
	}
	ctx, cancel := context.WithTimeout(e.life, turnTimeout)
	defer cancel()
	for _, a := range relay.Gather(ctx, m.Relay, surveyCall, clusters, slices.Clone) {
		for _, cluster := range a.Clusters {
			s, answered := a.Value[cluster]
			if !answered {
				e.missed[cluster], s.Unknown = true, true
			}
			entry, _ := m.Store.Cluster(cluster)
			s.Cluster, s.Paused = cluster, entry.Paused
			out = append(out, s)
		}
	}
	return out
}

// grant sends the writers their turns.
func (e *envoyRollout) grant(steps map[string]fleet.Step) {
	ctx, cancel := context.WithTimeout(e.life, turnTimeout)
	defer cancel()
	clusters := slices.DeleteFunc(slices.Collect(maps.Keys(steps)), func(c string) bool { return e.missed[c] })
	request := func(clusters []string) grants {
		q := grants{Term: e.term}
		for _, c := range clusters {
			q.Turns = append(q.Turns, turn{c, slices.Collect(maps.Keys(steps[c].Fleets)), steps[c].Start})
		}
		return q
	}
	for _, a := range relay.Gather(ctx, e.manager.Relay, grantCall, clusters, request) {
		for i := 0; a.Err != nil && i < len(a.Clusters); i++ {
			e.missed[a.Clusters[i]] = true
		}
	}
}

// replicasDiffer returns why the replicas are not known to be upgraded, with the remedy, or "" if they are. New Envoys
// may connect to any of them, and any may become a writer, and roll out its own image.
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
